/** Which subnets the Announced condition suggests for a pool in the wrong subnet, and when it does. */
import { expect, test } from "@jest/globals";
import { byteLength, NOTE_MAX_BYTES } from "../../../../lib/model/text.ts";
import type { VirtualIP } from "../../../../lib/model/virtual-ip.ts";
import { type InterfaceInfo, withParsedSubnets } from "../../../../speaker/layer2/candidates/interfaces.ts";
import type { ClusterNode, SpeakerStatus } from "../../../../speaker/layer2/candidates/order.ts";
import { Placer } from "../../../../speaker/layer2/candidates/placer.ts";
import { TIMES } from "../../../../speaker/layer2/times.ts";
import { endpointsOn, nodeObject, SERVICE, virtualIP } from "../../../sim/world/objects.ts";
import { next, runSteps } from "../election/fixtures.ts";

function iface(name: string, subnet: string, address: string, changes: Partial<InterfaceInfo> = {}): InterfaceInfo {
  const unused = { mac: "02:00:00:00:00:01", linkLocal: "", address4: "" };
  return { ...unused, name, subnets: [subnet], addresses: [address], carrier: true, ...changes };
}

const GATEWAY = { gateways: ["10.9.0.1"] };
const lan = (host: number) => iface("eth0", "10.9.0.0/24", `10.9.0.${host}`, GATEWAY);

function speaker(interfaces: readonly InterfaceInfo[], expired = false): SpeakerStatus {
  return {
    ...{ instance: "i", expired, leaving: false, proxyReady: true, announcesDespiteExcludeLabel: true },
    ...{ kernelOwnedAddresses: new Set(), uplinkLost: new Set(), connectivity: {} },
    interfaces: withParsedSubnets(interfaces),
  };
}

interface Options {
  readonly address?: string;
  readonly policy?: "Cluster" | "Local";
  readonly vip?: Partial<VirtualIP>;
  readonly isSecondDown?: boolean;
}

/** The message of the node that reports the address. Only the first node has a pod. */
function report(interfacesOf: (host: number) => readonly InterfaceInfo[], count: number, options: Options = {}) {
  const { address = "192.168.1.200", policy = "Cluster", isSecondDown = false } = options;
  const vip = { ...virtualIP(address, 1, policy), pool: "default", ...options.vip };
  const nodes = Array.from({ length: count }, (_, index) => ({
    name: `node-${index + 1}.rack-1.cluster.example.com`,
    node: nodeObject({ labels: { number: String(index + 1) } }),
    speaker: speaker(interfacesOf(index + 1), isSecondDown && index === 1),
  })) satisfies ClusterNode[];
  const pods = nodes.slice(0, 1).map(({ name }) => name);
  const placements = nodes.flatMap(({ name, node, speaker }) => {
    const own = { ...speaker, node: name, nodes: new Map([[name, node]]) };
    const others = nodes.filter((other) => other.name !== name);
    const placer = new Placer({ ...own, sameSegmentPairs: new Set(), reversePathDrops: {} }, others);
    return speaker.expired ? [] : (placer.place(vip, new Map([[SERVICE, endpointsOn(pods, pods)]])) ?? []);
  });
  const place = placements.find(({ isReporter }) => isReporter);
  if (place === undefined) throw new Error("no node reports");
  // A node that only lacks a pod waits before it reports.
  const first = runSteps(vip, { place });
  const effects = [...first.effects, ...next(first, { place, afterMs: TIMES.noEndpointReportMs }).effects];
  const effect = effects.find((effect) => effect.type === "condition");
  return effect?.condition.message ?? "";
}

test("names the subnet, each way to change the pool, and both ways to renumber", () => {
  expect(report((host) => [lan(host)], 1).split(". ")).toEqual([
    "No node can announce 192.168.1.200: no interface is in the address's subnet",
    "The nodes are in 10.9.0.0/24, so give the pool unused addresses from there",
    "If you used make install, run `make install POOL=RANGE`",
    expect.stringMatching(/^If the pool is in your Helm values, run `helm get values .* -f current.yaml`$/),
    "Otherwise run `kubectl edit ippool default`",
    expect.stringMatching(/^Then run `kubectl berth renumber default` or, .*renumber=only-IPv4:/),
    expect.stringMatching(/^Only if your router routes .* spec.l2.interfaces or use BGP instead$/),
  ]);
});

test("omits the subnets of pods and containers, host addresses, links without carrier and the other family", () => {
  const interfacesOf = (host: number) => [
    iface("cni0", `10.42.${host}.0/24`, `10.42.${host}.1`),
    iface("docker0", "172.17.0.0/16", "172.17.0.1"),
    iface("weave", "10.32.0.0/12", `10.32.0.${host}`),
    iface("eth1", "10.1.0.0/24", `10.1.0.${host}`),
    iface("eth2", "10.2.0.0/24", `10.2.0.${host}`, { carrier: false }),
    { ...lan(host), subnets: ["10.9.0.0/24", "10.9.0.250/32", "fd09::/64"] },
  ];
  expect(report(interfacesOf, 3)).toContain("The nodes are in 10.9.0.0/24, 10.1.0.0/24, so");
});

test("names only the subnets of the nodes that the pool selects", () => {
  const l2 = { interfaces: [], nodeSelector: { matchLabels: { number: "2" }, matchExpressions: [] }, preferred: [] };
  const interfacesOf = (host: number) => [iface("eth0", `10.${host}.0.0/24`, `10.${host}.0.2`, GATEWAY)];
  expect(report(interfacesOf, 3, { vip: { l2 } })).toContain("The nodes are in 10.2.0.0/24, so");
});

test("fits into an event with many IPv6 subnets and long names", () => {
  const interfacesOf = (host: number) => [iface("eth0", `2001:db8:aaaa:bbb${host}::/64`, "", GATEWAY)];
  const address = "2001:db8:1111:2222:3333:4444:5555:6666";
  const message = report(interfacesOf, 9, { address, vip: { pool: "p".repeat(63) } });
  expect(message).toMatch(/are in 2001:db8:aaaa:bbb1::\/64, \S+ \S+ and 6 more, .*only-IPv6:/);
  expect(message).not.toContain("make install");
  expect(byteLength(message)).toBeLessThanOrEqual(NOTE_MAX_BYTES);
});

test("says so if the nodes have no subnet in the address's family", () => {
  expect(report((host) => [lan(host)], 2, { address: "fd00::1" })).toContain("Berth found no IPv6 subnet");
});

test.each<[string, Options]>([
  ["has no pod", { policy: "Local" }],
  ["is down", { isSecondDown: true }],
])("if a node %s, advises changing the pool unless that node is in the subnet", (_, options) => {
  expect(report((host) => [lan(host)], 2, options)).toMatch(/node-2.* The nodes are in 10.9.0.0\/24/);
  const interfacesOf = (host: number) => [host === 2 ? iface("eth0", "192.168.1.0/24", "192.168.1.2") : lan(host)];
  expect(report(interfacesOf, 2, options)).toMatch(/node-1\S+ no interface is in the address's subnet; node-2[^`]*$/);
});
