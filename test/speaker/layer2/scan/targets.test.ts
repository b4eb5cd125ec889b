/**
 * Which node probes the free addresses that will be allocated next, on which interface and from which source address.
 */
import { describe, expect, test } from "@jest/globals";
import { type NextAddresses, parseNextAddresses } from "../../../../lib/model/next-addresses.ts";
import type { NodeObjectInfo } from "../../../../speaker/eligibility/node.ts";
import { type InterfaceInfo, withParsedSubnets } from "../../../../speaker/layer2/candidates/interfaces.ts";
import type { ClusterNode } from "../../../../speaker/layer2/candidates/order.ts";
import { MAX_SCAN_TARGETS, type ScanTarget, selectScanTargets } from "../../../../speaker/layer2/scan/targets.ts";

const NAMES = ["a", "b", "c"] as const;
type Name = (typeof NAMES)[number];

const next = (...pools: readonly object[]): readonly NextAddresses[] => parseNextAddresses(JSON.stringify(pools));
const LAN = next({ pool: "lan", ranges: ["10.0.0.20-10.0.0.22", "fd00::20-fd00::20"] });

const eth0 = (host: number, changes: Partial<InterfaceInfo> = {}): InterfaceInfo => ({
  name: "eth0",
  mac: `02:00:00:00:00:0${host}`,
  subnets: ["10.0.0.0/24", "172.16.0.0/24", "fd00::/64"],
  carrier: true,
  linkLocal: `fe80::${host}`,
  address4: `172.16.0.${host}`,
  addresses: [`10.0.0.${host}`, `172.16.0.${host}`, `fd00::${host}`],
  ...changes,
});

interface Cluster {
  readonly interfaces?: Partial<Record<Name, readonly InterfaceInfo[]>>;
  readonly objects?: Partial<Record<Name, Partial<NodeObjectInfo>>>;
  /** The segment of each node's eth0. */
  readonly segments?: Partial<Record<Name, string>>;
}

/** The addresses that each node probes. */
function targetsByNode(
  pools: readonly NextAddresses[],
  cluster: Cluster = {},
): Readonly<Record<Name, readonly ScanTarget[]>> {
  const interfacesOf = (name: Name) => withParsedSubnets(cluster.interfaces?.[name] ?? [eth0(NAMES.indexOf(name) + 1)]);
  const nodes = NAMES.map((name): ClusterNode => {
    const speaker = {
      ...{ instance: name, expired: false, leaving: false, interfaces: interfacesOf(name), proxyReady: true },
      ...{
        kernelOwnedAddresses: new Set<string>(),
        uplinkLost: new Set<string>(),
        connectivity: {},
        announcesDespiteExcludeLabel: true,
      },
    };
    const defaults = {
      labels: { rack: name },
      ready: true,
      networkUnavailable: false,
      agentNotReady: false,
      excluded: false,
      drained: false,
    };
    return {
      name,
      node: { ...defaults, outOfService: false, internalIps: [], kubeletPort: 10_250, ...cluster.objects?.[name] },
      speaker,
    };
  });
  const segmentOf = (node: string) => cluster.segments?.[node as Name];
  const of = (node: Name) => selectScanTargets(pools, { node, interfaces: interfacesOf(node), segmentOf }, nodes);
  return { a: of("a"), b: of("b"), c: of("c") };
}

const scanners = (pools: readonly NextAddresses[], cluster?: Cluster): readonly Name[] => {
  const all = targetsByNode(pools, cluster);
  return NAMES.filter((name) => all[name].length > 0);
};

describe("choosing the scanning node", () => {
  test("one node probes all addresses in order, each from its own address in that subnet", () => {
    const all = targetsByNode(LAN);
    const [only, ...others] = scanners(LAN);
    expect(others).toEqual([]);
    const host = NAMES.indexOf(only as Name) + 1;
    expect(all[only as Name]).toEqual([
      ...["10.0.0.20", "10.0.0.21", "10.0.0.22"].map((address) => ({
        ...{ address, name: address, poolFamily: "lan/IPv4", interface: "eth0", from: `10.0.0.${host}` },
      })),
      {
        address: "fd00::20",
        name: "fd00-0000-0000-0000-0000-0000-0000-0020",
        poolFamily: "lan/IPv6",
        interface: "eth0",
        from: `fe80::${host}`,
      },
    ]);
  });

  test("the node stays the same as addresses are allocated, and pools are spread over the nodes", () => {
    const later = next({ pool: "lan", ranges: ["10.0.0.77-10.0.0.99"] });
    expect(scanners(later)).toEqual(scanners(LAN));
    const pools = Array.from({ length: 20 }, (_, at) => next({ pool: `p${at}`, ranges: ["10.0.0.20-10.0.0.22"] }));
    expect(new Set(pools.flatMap((pool) => scanners(pool)))).toEqual(new Set(NAMES));
  });

  test("one node probes on each segment", () => {
    expect(scanners(LAN, { segments: { a: "a", b: "b", c: "b" } })).toHaveLength(2);
    expect(scanners(LAN, { segments: { a: "a", b: "b", c: "c" } })).toEqual(NAMES);
  });

  test("probes only on the pool's nodes, interfaces and subnet, and only with carrier", () => {
    const nodeSelector = { matchLabels: { rack: "b" } };
    expect(scanners(next({ pool: "lan", l2: { nodeSelector }, ranges: ["10.0.0.20-10.0.0.22"] }))).toEqual(["b"]);
    expect(scanners(next({ pool: "lan", l2: { interfaces: ["eth1"] }, ranges: ["10.0.0.20-10.0.0.22"] }))).toEqual([]);
    expect(scanners(next({ pool: "far", ranges: ["10.9.0.20-10.9.0.22"] }))).toEqual([]);
    const cut = { a: [eth0(1, { carrier: false })], b: [eth0(2, { carrier: false })] };
    expect(scanners(LAN, { interfaces: cut })).toEqual(["c"]);
    expect(scanners(LAN, { objects: { a: { outOfService: true }, b: { outOfService: true } } })).toEqual(["c"]);
  });

  test("the probe has no source address if the node has none in that subnet", () => {
    const named = next({ pool: "lan", l2: { interfaces: ["eth*"] }, ranges: ["10.9.0.20-10.9.0.20"] });
    expect(Object.values(targetsByNode(named)).flat()).toMatchObject([{ address: "10.9.0.20", from: undefined }]);
  });

  test("limits the targets to what can be probed in time, however long the list", () => {
    const wide = Array.from({ length: 9 }, (_, at) => `fd00::${at + 1}:0-fd00::${at + 1}:ffff`);
    const all = Object.values(targetsByNode(next({ pool: "lan", ranges: wide }))).flat();
    expect(all).toHaveLength(MAX_SCAN_TARGETS);
    expect(new Set(all.map((one) => one.address)).size).toBe(MAX_SCAN_TARGETS);
  });
});
