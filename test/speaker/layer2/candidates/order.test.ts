import { describe, expect, test } from "@jest/globals";
import { parseIp } from "../../../../lib/address/ip.ts";
import type { AddressEndpoints } from "../../../../speaker/eligibility/endpoints.ts";
import type { NodeObjectInfo } from "../../../../speaker/eligibility/node.ts";
import { withParsedSubnets } from "../../../../speaker/layer2/candidates/interfaces.ts";
import {
  type AddressInfo,
  type ClusterNode,
  rankCandidates,
  type SpeakerStatus,
} from "../../../../speaker/layer2/candidates/order.ts";
import { rendezvousOrder, rendezvousWeight } from "../../../../speaker/layer2/candidates/rendezvous.ts";

const CLUSTER: AddressEndpoints = { hasServices: true, hasAny: true, readyNodes: undefined, servingNodes: undefined };

function address(changes: Partial<AddressInfo> = {}, text = "10.0.0.100"): AddressInfo {
  const ip = parseIp(text);
  if (!ip.ok) throw new Error(ip.reason);
  return {
    address: text,
    ip: ip.value,
    l2: { interfaces: [], nodeSelector: undefined, preferred: [] },
    endpoints: CLUSTER,
    ...changes,
  };
}

const eth0 = {
  name: "eth0",
  mac: "02:00:00:00:00:01",
  subnets: ["10.0.0.0/24"],
  carrier: true,
  linkLocal: "",
  address4: "10.0.0.1",
  addresses: ["10.0.0.1"],
};

interface Changes {
  readonly node?: Partial<NodeObjectInfo> | null;
  readonly speaker?: Partial<SpeakerStatus> | null;
  readonly interfaces?: readonly (typeof eth0)[];
}

function node(name: string, changes: Changes = {}): ClusterNode {
  const object: NodeObjectInfo = {
    labels: {},
    ready: true,
    networkUnavailable: false,
    agentNotReady: false,
    excluded: false,
    drained: false,
    outOfService: false,
    internalIps: [],
    kubeletPort: 10_250,
  };
  const interfaces = withParsedSubnets(changes.interfaces ?? [eth0]);
  const speaker: SpeakerStatus = {
    instance: `i-${name}`,
    expired: false,
    leaving: false,
    interfaces,
    proxyReady: true,
    kernelOwnedAddresses: new Set(),
    uplinkLost: new Set(),
    connectivity: {},
    announcesDespiteExcludeLabel: true,
  };
  return {
    name,
    node: changes.node === null ? undefined : { ...object, ...changes.node },
    speaker: changes.speaker === null ? undefined : { ...speaker, ...changes.speaker },
  };
}

const local = (ready: readonly string[], serving: readonly string[] = ready): AddressEndpoints => ({
  hasServices: true,
  hasAny: serving.length > 0,
  readyNodes: new Set(ready),
  servingNodes: new Set(serving),
});
const selector = { matchLabels: { zone: "a" }, matchExpressions: [] };

describe("hard rules report the reason for each exclusion", () => {
  test.each<[string, Changes, Partial<AddressInfo>, string]>([
    ["a plain node", {}, {}, "candidate"],
    ["no Service", {}, { endpoints: { ...CLUSTER, hasServices: false } }, "no-service"],
    ["no endpoint anywhere", {}, { endpoints: { ...CLUSTER, hasAny: false } }, "no-endpoint"],
    ["no Node object", { node: null }, {}, "node-unknown"],
    ["out of service", { node: { outOfService: true } }, {}, "out-of-service"],
    [
      "exclude label, strictly applied",
      { node: { excluded: true }, speaker: { announcesDespiteExcludeLabel: false } },
      {},
      "exclude-label",
    ],
    ["exclude label, with no other eligible node", { node: { excluded: true } }, {}, "candidate"],
    ["exclude label, without a speaker", { node: { excluded: true }, speaker: null }, {}, "no-speaker"],
    ["not selected", {}, { l2: { interfaces: [], nodeSelector: selector, preferred: [] } }, "node-selector"],
    [
      "selected",
      { node: { labels: { zone: "a" } } },
      { l2: { interfaces: [], nodeSelector: selector, preferred: [] } },
      "candidate",
    ],
    ["no speaker", { speaker: null }, {}, "no-speaker"],
    ["Lease expired", { speaker: { expired: true } }, {}, "speaker-lease-expired"],
    ["leaving", { speaker: { leaving: true } }, {}, "speaker-leaving"],
    [
      "its kernel replies for the address",
      { speaker: { kernelOwnedAddresses: new Set(["10.0.0.100"]) } },
      {},
      "answered-by-kernel",
    ],
    [
      "its kernel replies for a different address",
      { speaker: { kernelOwnedAddresses: new Set(["10.0.0.101"]) } },
      {},
      "candidate",
    ],
    ["no interface in the subnet", { interfaces: [{ ...eth0, subnets: ["10.9.0.0/24"] }] }, {}, "no-interface"],
    [
      "no interface of that name",
      {},
      { l2: { interfaces: ["bond*"], nodeSelector: undefined, preferred: [] } },
      "no-such-interface",
    ],
    [
      "the named interface has no address in the subnet",
      { interfaces: [{ ...eth0, subnets: [] }] },
      { l2: { interfaces: ["eth?"], nodeSelector: undefined, preferred: [] } },
      "candidate",
    ],
    ["no carrier", { interfaces: [{ ...eth0, carrier: false }] }, {}, "no-carrier"],
    ["ETP Local, ready here", {}, { endpoints: local(["n1"]) }, "candidate"],
    ["ETP Local, ready elsewhere", {}, { endpoints: local(["n2"]) }, "no-local-endpoint"],
    ["ETP Local, terminating here", {}, { endpoints: local(["n2"], ["n1", "n2"]) }, "local-endpoint-terminating"],
    ["not ready", { node: { ready: false } }, {}, "demoted"],
    ["kube-proxy not ready", { speaker: { proxyReady: false } }, {}, "demoted"],
    ["its gateway is unresponsive", { speaker: { uplinkLost: new Set(["eth0"]) } }, {}, "demoted"],
    ["another interface's gateway is unresponsive", { speaker: { uplinkLost: new Set(["eth1"]) } }, {}, "candidate"],
    ["network unavailable", { node: { networkUnavailable: true } }, {}, "demoted"],
  ])("%s", (_name, changes, facts, verdict) => {
    const { ordered, excluded } = rankCandidates(address(facts), [node("n1", changes)]);
    const found = ordered[0] === undefined ? excluded[0]?.reason : ordered[0].demoted ? "demoted" : "candidate";
    expect(found).toBe(verdict);
    expect(ordered.length + excluded.length).toBe(1);
  });
});

describe("an isolated node", () => {
  const withConnectivity = (name: string, eth: boolean | undefined, changes: Changes = {}) =>
    node(name, { ...changes, speaker: { connectivity: eth === undefined ? {} : { eth0: eth } } });
  const order = (...nodes: readonly ClusterNode[]) => rankCandidates(address(), nodes).ordered.map((one) => one.node);
  const [first = "", second = "", third = ""] = rendezvousOrder("10.0.0.100", ["n1", "n2", "n3"]);

  test("comes last if another node is connected, behind nodes demoted for other reasons", () => {
    const notReady = { node: { ready: false } };
    const nodes = [
      withConnectivity(first, false),
      withConnectivity(second, true, notReady),
      withConnectivity(third, undefined),
    ];
    expect(order(...nodes)).toEqual([third, second, first]);
    const { ordered } = rankCandidates(address(), nodes);
    expect(ordered.map(({ isolated, demoted }) => [isolated, demoted])).toEqual([
      [false, false],
      [false, true],
      [true, true],
    ]);
  });

  test.each<[string, readonly (boolean | undefined)[]]>([
    ["all nodes are isolated", [false, false, false]],
    ["the others' connectivity is unknown, as with older speakers", [false, undefined, undefined]],
    ["all hear", [true, true, true]],
  ])("keeps its normal position when %s", (_, peers) => {
    const nodes = [first, second, third].map((name, at) => withConnectivity(name, peers[at]));
    expect(order(...nodes)).toEqual([first, second, third]);
    expect(rankCandidates(address(), nodes).ordered.filter(({ demoted }) => demoted)).toEqual([]);
  });

  test("is not demoted in favour of a connected node that is ineligible", () => {
    const excluded = { node: { outOfService: true } };
    expect(
      order(
        withConnectivity(first, false),
        withConnectivity(second, true, excluded),
        withConnectivity(third, undefined),
      ),
    ).toEqual([first, third]);
  });

  test("is judged only by the interface that would carry the address", () => {
    const other = node(first, { speaker: { connectivity: { eth1: false } } });
    expect(order(other, withConnectivity(second, true))).toEqual([first, second]);
  });
});

describe("two rules at once", () => {
  const zone = { node: { labels: { zone: "a" } } };
  const eth1 = { ...eth0, name: "eth1" };

  test("selector and interface must both match, and the named interface is used", () => {
    const facts = address({ l2: { interfaces: ["eth1"], nodeSelector: selector, preferred: [] } });
    const { ordered, excluded } = rankCandidates(facts, [
      node("n1", { ...zone, interfaces: [eth0, eth1] }),
      node("n2", { interfaces: [eth0, eth1] }),
      node("n3", zone),
    ]);
    expect(ordered).toMatchObject([{ node: "n1", interface: "eth1" }]);
    expect(excluded).toMatchObject([
      { node: "n2", reason: "node-selector" },
      { node: "n3", reason: "no-such-interface" },
    ]);
  });

  test("with a selector and ETP Local, only the selected node with an endpoint is a candidate", () => {
    const facts = address({
      l2: { interfaces: [], nodeSelector: selector, preferred: [] },
      endpoints: local(["n2", "n3"]),
    });
    const { ordered, excluded } = rankCandidates(facts, [node("n1", zone), node("n2", zone), node("n3")]);
    expect(ordered).toMatchObject([{ node: "n2" }]);
    expect(excluded.map((one) => one.node)).toEqual(["n1", "n3"]);
  });
});

describe("order", () => {
  const names = ["n1", "n2", "n3", "n4"];

  test("soft rules move a node to the end but never exclude it", () => {
    const all = names.map((name) => node(name, { node: { ready: name === "n3" } }));
    expect(rankCandidates(address(), all).ordered.map((one) => one.node)[0]).toBe("n3");
    const none = names.map((name) => node(name, { node: { ready: false } }));
    const order = rankCandidates(address(), none).ordered.map((one) => one.node);
    expect(order).toEqual(rendezvousOrder("10.0.0.100", names));
  });

  test("the exclude label puts a node behind all unlabelled nodes except isolated ones", () => {
    const [first = "", second = "", third = "", fourth = ""] = rendezvousOrder("10.0.0.100", names);
    const excluded = { excluded: true };
    const all = [
      node(first, { node: excluded, speaker: { connectivity: { eth0: true } } }),
      node(second, { node: { ...excluded, ready: false } }),
      node(third, { speaker: { connectivity: { eth0: false } } }),
      node(fourth, { node: { ready: false, networkUnavailable: true }, speaker: { proxyReady: false } }),
    ];
    expect(rankCandidates(address(), all).ordered.map((one) => one.node)).toEqual([fourth, first, second, third]);
  });

  test("the order is unchanged when all nodes have the exclude label", () => {
    const preferred = [{ weight: 9, selector: { matchLabels: { edge: "yes" }, matchExpressions: [] } }];
    const facts = address({ l2: { interfaces: [], nodeSelector: undefined, preferred } });
    const order = rendezvousOrder("10.0.0.100", names);
    const last = order.at(-1) ?? "";
    const all = names.map((name) =>
      node(name, { node: { excluded: true, labels: name === last ? { edge: "yes" } : {} } }),
    );
    expect(rankCandidates(facts, all).ordered.map((one) => one.node)).toEqual([last, ...order.slice(0, -1)]);
  });

  test("the pool's summed preference weights rank above the hash and below the soft rules", () => {
    const labels: Record<string, Readonly<Record<string, string>>> = {
      n1: { edge: "yes" },
      n2: { rack: "a" },
      n3: { edge: "yes", rack: "a" },
      n4: {},
    };
    const preferred = [
      { weight: 50, selector: { matchLabels: { edge: "yes" }, matchExpressions: [] } },
      { weight: 40, selector: { matchLabels: { rack: "a" }, matchExpressions: [] } },
    ];
    const facts = address({ l2: { interfaces: [], nodeSelector: undefined, preferred } });
    const order = (down: string) => {
      const all = names.map((name) => node(name, { node: { labels: labels[name] ?? {}, ready: name !== down } }));
      return rankCandidates(facts, all).ordered.map((one) => `${one.node} ${one.preference}`);
    };
    expect(order("")).toEqual(["n3 90", "n1 50", "n2 40", "n4 0"]);
    expect(order("n3")).toEqual(["n1 50", "n2 40", "n4 0", "n3 90"]);
  });

  test("the order is unchanged when no preferred node is present", () => {
    const preferred = [{ weight: 9, selector: { matchLabels: { edge: "no" }, matchExpressions: [] } }];
    const facts = address({ l2: { interfaces: [], nodeSelector: undefined, preferred } });
    const all = names.map((name) => node(name));
    expect(rankCandidates(facts, all).ordered.map((one) => one.node)).toEqual(rendezvousOrder("10.0.0.100", names));
  });

  test("is the same on every node, whatever the input order", () => {
    const forward = rankCandidates(
      address(),
      names.map((name) => node(name)),
    );
    const backward = rankCandidates(address(), names.map((name) => node(name)).reverse());
    expect(backward).toEqual(forward);
  });

  test("removing a node moves only its own addresses", () => {
    const left = names.filter((name) => name !== "n2");
    for (let index = 0; index < 200; index++) {
      const order = rendezvousOrder(`10.0.1.${index}`, names);
      expect(rendezvousOrder(`10.0.1.${index}`, left)).toEqual(order.filter((name) => name !== "n2"));
    }
  });

  test("addresses are spread: each of ten nodes is first for 5 to 15 % of a thousand, of both families", () => {
    const nodes = Array.from({ length: 10 }, (_, index) => `worker-${index}.example.internal`);
    for (const text of ["10.1.", "fd99::"]) {
      const firsts = new Map<string, number>();
      for (let index = 0; index < 1_000; index++) {
        const at = text === "10.1." ? `10.1.${index >> 8}.${index & 255}` : `fd99::${index.toString(16)}`;
        const first = rendezvousOrder(at, nodes)[0] ?? "";
        firsts.set(first, (firsts.get(first) ?? 0) + 1);
      }
      expect(firsts.size).toBe(10);
      for (const count of firsts.values()) {
        expect(count).toBeGreaterThan(50);
        expect(count).toBeLessThan(150);
      }
    }
  });

  test("the hash keeps the address and the node name separate", () => {
    expect(rendezvousWeight("10.0.0.1", "1n")).not.toBe(rendezvousWeight("10.0.0.11", "n"));
  });
});
