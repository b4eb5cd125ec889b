/** Which peers a node's failure detector monitors, derived from the state of a complete speaker. */
import { describe, expect, test } from "@jest/globals";
import { initialSpeakerState } from "../../../../speaker/layer2/node/initial-state.ts";
import {
  MAX_MONITORED_NON_VOTERS,
  MONITORS_PER_NODE,
  nodesMonitoredBy,
} from "../../../../speaker/layer2/node/probe-plan.ts";
import type { SpeakerInput } from "../../../../speaker/layer2/node/state.ts";
import { stepSpeaker } from "../../../../speaker/layer2/node/step.ts";
import { Cluster } from "../../../sim/world/cluster.ts";
import {
  endpointsOn,
  link,
  linkLocalOf,
  macOf,
  nodeObject,
  SERVICE,
  speakerLease,
  virtualIP,
} from "../../../sim/world/objects.ts";

describe("the ring of monitors", () => {
  test.each([2, 3, 4, 30, 300])(
    "with %i nodes, each monitors and is monitored by three, or by all others if there are fewer",
    (count) => {
      const names = Array.from({ length: count }, (_, index) => `node-${index}`);
      const monitors = new Map<string, number>(names.map((name) => [name, 0]));
      for (const name of names) {
        const monitored = nodesMonitoredBy(
          name,
          names.filter((other) => other !== name),
        );
        expect(monitored.size).toBe(Math.min(MONITORS_PER_NODE, count - 1));
        expect(monitored.has(name)).toBe(false);
        for (const one of monitored) monitors.set(one, (monitors.get(one) ?? 0) + 1);
      }
      expect(new Set(monitors.values())).toEqual(new Set([Math.min(MONITORS_PER_NODE, count - 1)]));
    },
  );
});

describe("the ring with non-members", () => {
  const names = Array.from({ length: 30 }, (_, index) => `node-${index}`);
  const [living, idle] = [names.slice(0, 12), names.slice(12)];
  const monitoredOf = (name: string, beside: readonly string[]) =>
    nodesMonitoredBy(
      name,
      living.filter((other) => other !== name),
      beside,
    );

  test.each(idle)("%s is monitored by three members", (one) => {
    expect(living.filter((name) => monitoredOf(name, [one]).has(one))).toHaveLength(MONITORS_PER_NODE);
  });

  test("members monitor each other as if the non-members did not exist", () => {
    for (const name of living) {
      const alone = monitoredOf(name, []);
      const both = monitoredOf(name, idle);
      expect([...both].filter((one) => living.includes(one))).toEqual([...alone]);
      expect(both.size).toBeLessThanOrEqual(MONITORS_PER_NODE + MAX_MONITORED_NON_VOTERS);
    }
  });

  test("a sole member monitors three of many non-members", () => {
    expect(nodesMonitoredBy("node-0", [], idle).size).toBe(MAX_MONITORED_NON_VOTERS);
  });
});

describe("a speaker's plan when some nodes are down", () => {
  const NAMES = ["n1", "n2", "n3", "n4", "n5"];

  function planAfter(end: (cluster: Cluster, node: string) => void) {
    const cluster = new Cluster({ nodes: 5, addresses: 5 });
    cluster.run(8_000);
    end(cluster, "n5");
    cluster.run(20_000);
    const { text } = cluster.processes.get("n1")?.[0]?.state.sentProbePlan ?? {};
    const { targets } = JSON.parse(text ?? "").segments[0];
    return (targets as readonly { node: string; isVoter: boolean; monitored: boolean }[]).filter(
      (one) => one.node !== "",
    );
  }

  test.each([
    ["off", (cluster: Cluster, node: string) => cluster.retire(node)],
    ["a node without a speaker", (cluster: Cluster, node: string) => cluster.kill(node)],
    ["a node without carrier on this segment", (cluster: Cluster, node: string) => cluster.unplug(node)],
  ])("%s is still a target, but does not count and is not in the ring", (_, end) => {
    const targets = planAfter(end);
    expect(targets.map((one) => [one.node, one.isVoter, one.monitored])).toEqual(
      NAMES.slice(1).map((node) => [node, node !== "n5", node !== "n5"]),
    );
  });

  test("every node counts when all are alive", () => {
    const targets = planAfter(() => {});
    expect(targets.map((one) => one.isVoter)).toEqual([true, true, true, true]);
  });
});

describe("the plan of a speaker", () => {
  const cluster = new Cluster({ nodes: 3, addresses: 4 });
  cluster.run(8_000);
  const planOf = (node: string) => JSON.parse(cluster.processes.get(node)?.[0]?.state.sentProbePlan.text ?? "{}");

  test("the two other nodes probe each address of a node at the record's MAC, and no node monitors itself", () => {
    for (const node of cluster.names) {
      const [segment] = planOf(node).segments;
      const held = cluster.names
        .filter((other) => other !== node)
        .map((other) =>
          [...cluster.api.vips.values()].filter((vip) => vip.holder?.node === other).map((vip) => vip.address),
        );
      const peers = segment.targets.filter((one: { node: string }) => one.node !== "");
      expect(peers.map((one: { node: string }) => one.node)).toEqual(cluster.names.filter((other) => other !== node));
      expect(peers.map((one: { vips: string[] }) => one.vips)).toEqual(held);
      expect(peers.every((one: { monitored: boolean }) => one.monitored)).toBe(true);
    }
  });

  test("the gateway is a target without VIPs", () => {
    const gateway = planOf("n1").segments[0].targets.at(-1);
    expect(gateway).toMatchObject({ node: "", address4: "10.0.0.254", vips: [], monitored: false });
  });
});

describe("the plan for an interface without an IPv4 address or subnet", () => {
  const NODES = ["n1", "n2", "n3", "n4", "n5", "n6"];
  const vip = virtualIP("10.0.0.100", 10);
  const held = {
    ...vip,
    l2: { ...vip.l2, interfaces: ["eth0"] },
    holder: {
      node: "n1",
      instance: "i-n1",
      epoch: 3,
      since: "",
      interface: "eth0",
      mac: macOf("n1"),
      from: "",
      reason: "",
    },
  };
  const bondMacs = ["02:00:00:00:00:b0"];
  const bare = { name: "eth0", bondMacs, subnets: [], carrier: true, address4: "", addresses: [] };

  interface Planned {
    readonly node: string;
    readonly monitored: boolean;
    readonly bondMacs: readonly string[];
  }

  function targetsOf(
    node: string,
    namesOf: (other: string) => string,
    altNames: readonly string[] = [],
  ): readonly Planned[] {
    const leases = NODES.map((other, revision): SpeakerInput => {
      const lease = speakerLease(other, `i-${other}`, revision + 1);
      const interfaces = [
        { ...bare, altNames, name: namesOf(other), mac: macOf(other), linkLocal: linkLocalOf(other) },
      ];
      return {
        type: "lease",
        input: { type: "lease", lease: { ...lease, nodeInfo: { ...lease.nodeInfo, interfaces } } },
      };
    });
    const own = link(node, true);
    const addresses = own.addresses.filter((one) => one.address === linkLocalOf(node));
    const inputs: readonly SpeakerInput[] = [
      { type: "worker", message: { type: "links", links: [{ ...own, addresses }] } },
      ...NODES.map((name): SpeakerInput => ({ type: "node", name, node: nodeObject() })),
      { type: "endpoints", service: SERVICE, endpoints: endpointsOn(NODES) },
      ...leases,
      { type: "virtual-ip", name: held.address, vip: held },
      { type: "synced" },
      { type: "own-lease", phase: "acting", adopted: false },
    ];
    const first = stepSpeaker(initialSpeakerState(node, `i-${node}`, 0), inputs, 10);
    const { state } = stepSpeaker(first.state, [{ type: "tick" }], 2_000);
    return JSON.parse(state.sentProbePlan.text).segments.flatMap((one: { targets: readonly unknown[] }) => one.targets);
  }

  test("the ring has every node with the same interface name, and three of them monitor the holder", () => {
    const others = NODES.filter((node) => node !== "n1");
    for (const node of NODES) {
      const targets = targetsOf(node, () => "eth0").map((one) => one.node);
      expect(targets).toEqual(NODES.filter((other) => other !== node));
    }
    const monitors = others.filter((node) => targetsOf(node, () => "eth0").find((one) => one.node === "n1")?.monitored);
    expect(monitors).toHaveLength(MONITORS_PER_NODE);
  });

  test("an alternative interface name matches too", () => {
    const targets = targetsOf("n2", () => "enp1s0", ["eth0"]).map((one) => one.node);
    expect(targets).toEqual(NODES.filter((other) => other !== "n2"));
  });

  test("each target also has the bond MACs from its Lease", () => {
    expect(targetsOf("n2", () => "eth0").map((one) => one.bondMacs)).toEqual(NODES.slice(1).map(() => bondMacs));
  });

  test("a different name does not match, but the holder is a target whatever its interface is called", () => {
    const names = (other: string) => (other === "n1" || other === "n3" ? "eth9" : "eth0");
    expect(targetsOf("n2", names).map((one) => one.node)).toEqual(["n1", "n4", "n5", "n6"]);
  });
});
