import { describe, expect, test } from "@jest/globals";
import { parseIp } from "../../../../lib/address/ip.ts";
import type { EndpointSlice } from "../../../../lib/model/endpoint-slice.ts";
import { matchesGlob } from "../../../../lib/model/selector.ts";
import { serializeInterfaces } from "../../../../lib/model/speaker-interface.ts";
import { parseSpeakerLease } from "../../../../lib/model/speaker-lease.ts";
import type { VirtualIP } from "../../../../lib/model/virtual-ip.ts";
import { mergeServiceSlices, summariseSlice } from "../../../../speaker/eligibility/endpoints.ts";
import {
  interfacesForAddress,
  usableInterfaces,
  withParsedSubnets,
} from "../../../../speaker/layer2/candidates/interfaces.ts";
import { type ClusterNode, orderCandidates } from "../../../../speaker/layer2/candidates/order.ts";
import { type ClusterSnapshot, listClusterNodes } from "../../../../speaker/layer2/candidates/placement.ts";
import { Placer } from "../../../../speaker/layer2/candidates/placer.ts";
import type { Link, LinkAddress } from "../../../../speaker/sockets/link.ts";
import { meta, nodeObject } from "../../../sim/world/objects.ts";

function link(name: string, index: number, changes: Partial<Link> = {}): Link {
  const addresses = [{ address: `10.0.${index}.7`, prefixLength: 24, metric: 100 }];
  const mac = `02:00:00:00:00:0${index}`;
  return { index, name, mac, carrier: true, master: "", kind: "", broadcast: true, addresses, ...changes };
}

describe("the interfaces that a node publishes", () => {
  test.each<[string, readonly Link[], readonly string[]]>([
    [
      "sorts by metric, then by index",
      [link("c", 3), link("b", 2), link("a", 5, { addresses: [{ address: "10.0.5.7", prefixLength: 24, metric: 1 }] })],
      ["a", "b", "c"],
    ],
    [
      "ignores link-local addresses for the metric",
      [
        link("a", 1, {
          addresses: [
            { address: "10.0.1.7", prefixLength: 24, metric: 200 },
            { address: "fe80::1", prefixLength: 64, metric: 0 },
          ],
        }),
        link("b", 2),
      ],
      ["b", "a"],
    ],
    [
      "ports of a bridge are not used, the bridge is",
      [link("br0", 2, { kind: "bridge" }), link("eth0", 1, { master: "br0" })],
      ["br0"],
    ],
    [
      "skips interfaces without broadcast",
      [link("lo", 1, { broadcast: false }), link("tun0", 2, { broadcast: false })],
      [],
    ],
    [
      "skips the host ends of pod veths, but keeps a node's own veth",
      [
        link("cali1", 1, { kind: "veth", addresses: [{ address: "fe80::ecee", prefixLength: 64, metric: 0 }] }),
        link("vethd2", 2, { kind: "veth", addresses: [{ address: "10.244.0.1", prefixLength: 32, metric: 0 }] }),
        link("lxc3", 3, { kind: "veth", addresses: [] }),
        link("eth0", 4, { kind: "veth" }),
        link("eth1", 5, { kind: "veth", addresses: [] }),
      ],
      ["eth0", "eth1"],
    ],
    ["puts interfaces without addresses last", [link("x", 1, { addresses: [] }), link("y", 2)], ["y", "x"]],
  ])("%s", (_name, links, names) => {
    expect(usableInterfaces(links).map((one) => one.name)).toEqual(names);
  });

  test("lists subnets sorted and without host bits, and the link-local address separately", () => {
    const addresses = [
      { address: "fd99::7", prefixLength: 64, metric: 0 },
      { address: "fe80::1", prefixLength: 64, metric: 0 },
      { address: "10.0.1.7", prefixLength: 24, metric: 0 },
      { address: "10.0.1.8", prefixLength: 24, metric: 0 },
      { address: "169.254.1.1", prefixLength: 16, metric: 0 },
    ];
    expect(usableInterfaces([link("eth0", 1, { addresses })])).toMatchObject([
      { subnets: ["10.0.1.0/24", "fd99::/64"], linkLocal: "fe80::1" },
    ]);
  });

  test("lists up to 64 permanent addresses, sorted and unique, except those of kube-ipvs0 and lo", () => {
    const own = (address: string, prefixLength: number, more: Partial<LinkAddress> = {}): LinkAddress => ({
      ...{ address, prefixLength, metric: 0 },
      ...more,
    });
    const addresses = [
      own("10.0.1.7", 24),
      own("10.0.1.50", 32),
      own("10.0.1.50", 24),
      own("fd99::7", 64),
      own("fd99::8", 128, { tentative: true }),
      own("fd99::5eed", 64, { temporary: true }),
      own("fe80::1", 64),
      own("169.254.1.1", 16),
    ];
    const virtual = { broadcast: false, addresses: [own("10.0.1.200", 32)] };
    const published = (links: readonly Link[]) => usableInterfaces(links).map((one) => one.addresses);
    const links = [link("lo", 1, virtual), link("eth0", 2, { addresses }), link("kube-ipvs0", 3, virtual)];
    expect(published(links)).toEqual([["10.0.1.50", "10.0.1.7", "fd99::7", "fd99::8"]]);
    const many = Array.from({ length: 100 }, (_, index) => own(`10.0.1.${index + 100}`, 32));
    expect(published([link("eth0", 1, { addresses: many })])).toEqual([many.slice(0, 64).map((one) => one.address)]);
  });
});

describe("interfacesFor", () => {
  const altNames = ["enp2s0", "enx020000000002"];
  const facts = withParsedSubnets(usableInterfaces([link("eth1", 1), link("eth2", 2, { altNames }), link("wlan0", 3)]));
  test.each([
    ["10.0.2.100", [], ["eth2"]],
    ["10.9.9.9", [], []],
    ["10.0.2.100", ["eth*"], ["eth2", "eth1"]],
    ["10.9.9.9", ["eth*"], ["eth1", "eth2"]],
    ["10.0.2.100", ["wlan0"], ["wlan0"]],
    ["10.9.9.9", ["enp2s0"], ["eth2"]],
    ["10.9.9.9", ["enx*", "eth1"], ["eth1", "eth2"]],
    ["10.9.9.9", ["enp1s0"], []],
    ["fd99::1", [], []],
  ])("%s with %j is carried by %j", (address, globs, names) => {
    const ip = parseIp(address);
    if (!ip.ok) throw new Error(ip.reason);
    expect(interfacesForAddress(facts, globs, ip.value).map((one) => one.name)).toEqual(names);
  });

  test.each([
    ["eth0", "eth0", true],
    ["eth0", "eth01", false],
    ["eth?", "eth1", true],
    ["en*s0", "enp3s0", true],
    ["eth0.7", "eth0x7", false],
    ["*", "anything", true],
  ])("glob %s on %s: %s", (glob, name, matches) => {
    expect(matchesGlob(glob, name)).toBe(matches);
  });
});

describe("endpoints", () => {
  const slice = (
    addressType: EndpointSlice["addressType"],
    endpoints: readonly [node: string, ready: boolean, serving: boolean, terminating: boolean][],
  ) =>
    summariseSlice({
      meta: { ...meta("web-1", 1), namespace: "default" },
      service: "web",
      isPlaceholder: false,
      addressType,
      endpoints: endpoints.map(([nodeName, ready, serving, terminating]) => ({
        nodeName,
        ready,
        serving,
        terminating,
      })),
    });

  test.each<[string, [string, boolean, boolean, boolean][], [boolean, string[], string[]]]>([
    ["ready", [["n1", true, true, false]], [true, ["n1"], ["n1"]]],
    ["terminating, still serving", [["n1", false, true, true]], [true, [], ["n1"]]],
    ["terminating, but published as ready", [["n1", true, true, true]], [true, [], ["n1"]]],
    ["starting", [["n1", false, false, false]], [false, [], []]],
    ["outside the cluster", [["", true, true, false]], [true, [], []]],
  ])("%s", (_name, endpoints, [anywhere, ready, serving]) => {
    const sum = mergeServiceSlices([slice("IPv4", endpoints)]);
    expect(sum[4]).toEqual({ hasAny: anywhere, ready: new Set(ready), serving: new Set(serving) });
    expect(sum[6].hasAny).toBe(false);
  });
});

describe("the placement of an address", () => {
  const vip = (policy: "Cluster" | "Local", services = ["web"]): VirtualIP => ({
    meta: meta("10.0.1.100", 1),
    address: "10.0.1.100",
    pool: "pool",
    services: services.map((name) => ({
      namespace: "default",
      name,
      uid: "u",
      externalTrafficPolicy: policy,
      ports: [],
    })),
    l2: { interfaces: [], nodeSelector: undefined, preferred: [] },
    holder: undefined,
    conditions: [],
  });
  const endpoints = (ready: readonly string[]) =>
    mergeServiceSlices([{ service: "", addressType: "IPv4", hasAny: ready.length > 0, ready, serving: ready }]);
  const cluster = (changes: Partial<ClusterSnapshot> = {}): ClusterSnapshot => ({
    node: "n1",
    instance: "i1",
    nodes: new Map([["n1", nodeObject()]]),
    interfaces: withParsedSubnets(usableInterfaces([link("eth0", 1)])),
    proxyReady: true,
    kernelOwnedAddresses: new Set(),
    uplinkLost: new Set(),
    reversePathDrops: {},
    connectivity: {},
    announcesDespiteExcludeLabel: true,
    sameSegmentPairs: new Set(),
    ...changes,
  });
  const byService = new Map([
    ["default/web", endpoints(["n1"])],
    ["default/api", endpoints(["n2"])],
  ]);
  const at = (one: VirtualIP, changes: Partial<ClusterSnapshot> = {}, others: readonly ClusterNode[] = []) => {
    const placement = new Placer(cluster(changes), others).place(one, byService);
    return placement && { ...placement, ordered: orderCandidates(placement), excluded: placement.excluded() };
  };

  test.each([
    ["answered-by-kernel", "Cluster", false],
    ["no-local-endpoint", "Local", false],
    ["out-of-service", "Cluster", true],
  ] as const)(
    "a node whose kernel has the address is reported as a conflict when it is excluded as %s",
    (reason, policy, outOfService) => {
      const nodes = new Map([["n2", { ...nodeObject(), outOfService }]]);
      const others = listClusterNodes(
        cluster({ node: "n2", nodes, kernelOwnedAddresses: new Set(["10.0.1.100"]) }),
        [],
      );
      expect(at(vip(policy), {}, others)).toMatchObject({
        excluded: [{ node: "n2", reason }],
        kernelAnsweringNodes: ["n2"],
      });
    },
  );

  test("uses local information for this node", () => {
    expect(at(vip("Local"))).toMatchObject({
      ordered: [{ node: "n1", instance: "i1", interface: "eth0" }],
      eligibility: { exclusion: undefined, usable: [{ interface: "eth0" }], unusable: undefined },
      isReporter: false,
    });
  });

  test("every node derives from a peer's Lease the interface that the peer itself chooses", () => {
    const here = link("zeta", 1, { addresses: [{ address: "10.0.1.7", prefixLength: 24, metric: 0 }] });
    const spare = link("alpha", 2, { addresses: [{ address: "10.0.1.8", prefixLength: 24, metric: 0 }] });
    const own = usableInterfaces([spare, here]);
    const lease = parseSpeakerLease({
      metadata: {
        name: "berth-speaker-n1",
        annotations: { "berth.dev/interfaces": serializeInterfaces({ interfaces: own }) },
      },
    });
    const seen = {
      instance: "i1",
      expired: false,
      leaving: false,
      proxyReady: true,
      kernelOwnedAddresses: new Set<string>(),
      uplinkLost: new Set<string>(),
      connectivity: {},
      announcesDespiteExcludeLabel: true,
      interfaces: withParsedSubnets(lease?.nodeInfo.interfaces ?? []),
    };
    const chosen = at(vip("Cluster"), { interfaces: withParsedSubnets(own) })?.ordered[0]?.interface;
    const n1 = { name: "n1", node: nodeObject(), speaker: seen };
    const there = at(vip("Cluster"), { node: "n2", interfaces: [] }, [n1]);
    expect([chosen, there?.ordered[0]?.interface]).toEqual(["zeta", "zeta"]);
  });

  test("a shared address needs every Local Service on the node, and some endpoint under Cluster", () => {
    expect(at(vip("Local", ["web", "api"]))?.eligibility.exclusion).toBe("no-local-endpoint");
    expect(at(vip("Cluster", ["web", "api"]))?.eligibility.exclusion).toBeUndefined();
    expect(at(vip("Cluster", ["web", "none"]))?.eligibility.exclusion).toBeUndefined();
    expect(at(vip("Cluster", ["none"]))?.eligibility.exclusion).toBe("no-endpoint");
    expect(at(vip("Cluster", []))?.eligibility.exclusion).toBe("no-service");
  });

  test("an IPv6 address needs IPv6 endpoints", () => {
    expect(at({ ...vip("Cluster"), address: "fd99::100" })?.eligibility.exclusion).toBe("no-endpoint");
  });

  test("the only speaker reports an address without candidates, and an invalid address has no placement", () => {
    const unplugged = withParsedSubnets(usableInterfaces([link("eth0", 1, { carrier: false })]));
    expect(at(vip("Cluster"), { interfaces: unplugged })).toMatchObject({
      ordered: [],
      excluded: [{ node: "n1", reason: "no-carrier" }],
      eligibility: { usable: [], unusable: "no-carrier" },
      isReporter: true,
    });
    expect(at({ ...vip("Cluster"), address: "nonsense" })).toBeUndefined();
  });
});
