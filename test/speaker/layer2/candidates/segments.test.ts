/**
 * Which of a node's interfaces share an L2 segment, which of them reply for an address, and what is announced when that
 * changes.
 */
import { describe, expect, test } from "@jest/globals";
import { parseIp } from "../../../../lib/address/ip.ts";
import { type InterfaceInfo, withParsedSubnets } from "../../../../speaker/layer2/candidates/interfaces.ts";
import {
  addSameSegmentPair,
  groupBySegment,
  NO_SAME_SEGMENT_PAIRS,
  retainValidPairs,
} from "../../../../speaker/layer2/candidates/segments.ts";
import { initialSpeakerState } from "../../../../speaker/layer2/node/initial-state.ts";
import type { SpeakerInput, SpeakerState, SpeakerStep } from "../../../../speaker/layer2/node/state.ts";
import { stepSpeaker } from "../../../../speaker/layer2/node/step.ts";
import { reachedPathsWithCarrier, segmentNames } from "../../../../speaker/layer2/peers/segment-names.ts";
import type { FromWorker, ToWorker } from "../../../../speaker/layer2/worker/messages.ts";
import type { Link } from "../../../../speaker/sockets/link.ts";
import { endpointsOn, link, nodeObject, SERVICE, speakerLease, virtualIP } from "../../../sim/world/objects.ts";

function iface(name: string, subnets: readonly string[], changes: Partial<InterfaceInfo> = {}): InterfaceInfo {
  const mac = `02:00:00:00:01:0${name.slice(-1)}`;
  return { name, mac, subnets, carrier: true, linkLocal: "", address4: "", addresses: [], ...changes };
}

function segments(facts: readonly InterfaceInfo[], address: string, pairs: readonly (readonly [string, string])[]) {
  const ip = parseIp(address);
  if (!ip.ok) throw new Error(ip.reason);
  return groupBySegment(withParsedSubnets(facts), ip.value, pairs.reduce(addSameSegmentPair, NO_SAME_SEGMENT_PAIRS));
}

describe("segments", () => {
  const apart = [iface("eth0", ["10.0.0.0/24"]), iface("eth1", ["10.1.0.0/24"]), iface("eth2", [])];

  test.each<[string, readonly InterfaceInfo[], string, readonly (readonly [string, string])[], readonly string[]]>([
    ["different subnets and no frames seen between them", apart, "192.0.2.9", [], ["eth0", "eth1", "eth2"]],
    ["one interface received another's frame", apart, "192.0.2.9", [["eth0", "eth2"]], ["eth0 eth2", "eth1"]],
    [
      "two pairs are one segment",
      apart,
      "192.0.2.9",
      [
        ["eth0", "eth2"],
        ["eth1", "eth2"],
      ],
      ["eth0 eth1 eth2"],
    ],
    ["one subnet", [iface("eth0", ["10.0.0.0/24"]), iface("eth1", ["10.0.0.0/24"])], "192.0.2.9", [], ["eth0 eth1"]],
    [
      "both subnets contain the address, with different masks",
      [iface("eth0", ["10.0.0.0/24"]), iface("eth1", ["10.0.0.0/16"])],
      "10.0.0.9",
      [],
      ["eth0 eth1"],
    ],
    ["a pair with an unrelated interface", apart.slice(0, 2), "192.0.2.9", [["eth1", "eth2"]], ["eth0", "eth1"]],
  ])("%s", (_, facts, address, pairs, expected) => {
    expect(
      segments(facts, address, pairs)
        .map((names) => [...names].sort().join(" "))
        .sort(),
    ).toEqual([...expected].sort());
  });

  test("the best interface of a segment stays first", () => {
    expect(segments(apart, "192.0.2.9", [["eth1", "eth2"]])).toEqual([["eth0"], ["eth1", "eth2"]]);
  });

  test.each<[string, Partial<InterfaceInfo> | undefined, number]>([
    ["nothing has changed", {}, 1],
    ["another subnet", { subnets: ["10.9.0.0/24"] }, 1],
    ["without carrier", { carrier: false }, 0],
    ["another MAC", { mac: "02:00:00:00:99:99" }, 0],
    ["gone", undefined, 0],
  ])("observed pairs last until carrier, MAC or interface is lost: %s", (_, changes, left) => {
    const joined = addSameSegmentPair(NO_SAME_SEGMENT_PAIRS, ["eth0", "eth1"]);
    const before = [iface("eth0", []), iface("eth1", [])];
    const after = changes === undefined ? [iface("eth0", [])] : [iface("eth0", []), iface("eth1", [], changes)];
    expect(retainValidPairs(joined, before, after).size).toBe(left);
  });
});

describe("the name of a segment", () => {
  const all = () => true;

  test("is the lowest name among this node and the peers that replied there", () => {
    const met = new Set(["n5 eth0", "n2 eth0", "n1 eth1", "n9 eth2"]);
    expect(segmentNames("n3", ["eth0", "eth1", "eth2"], met, all)).toEqual({ eth0: "n2", eth1: "n1", eth2: "n3" });
  });

  test("is the node's own name if no peer replied, and absent for an unused interface", () => {
    expect(segmentNames("n3", ["eth0"], new Set(["n1 eth1"]), all)).toEqual({ eth0: "n3" });
  });

  test("ignores a node whose Lease is gone", () => {
    const met = new Set(["n1 eth0", "n2 eth0"]);
    expect(segmentNames("n3", ["eth0"], met, (node) => node !== "n1")).toEqual({ eth0: "n2" });
  });

  test("forgets a removed node after an hour, and detects it again when it returns", () => {
    const lease = (node: string, resourceVersion: number): SpeakerInput => ({
      type: "lease",
      input: { type: "lease", lease: speakerLease(node, `i-${node}`, resourceVersion) },
    });
    const heard: SpeakerInput = { type: "worker", message: { type: "peer-reached", node: "n0", interface: "eth0" } };
    const links: SpeakerInput = { type: "worker", message: { type: "links", links: [link("n1", true)] } };
    const gone: SpeakerInput = { type: "lease", input: { type: "gone", node: "n0" } };
    const on = (state: SpeakerState, now: number, ...inputs: readonly SpeakerInput[]) =>
      stepSpeaker(state, inputs, now).state;
    const met = on(initialSpeakerState("n1", "i-n1", 0), 10, links, lease("n1", 1), lease("n0", 2), heard);
    expect([...met.reachedPaths]).toEqual(["n0 eth0"]);
    expect(met.segments).toEqual({ eth0: "n0" });
    const before = on(on(met, 20, gone), 3_600_000, lease("n1", 3));
    expect([...before.reachedPaths]).toEqual(["n0 eth0"]);
    const after = on(before, 3_603_000, lease("n1", 4));
    expect([...after.reachedPaths]).toEqual([]);
    expect(after.segments).toEqual({ eth0: "n1" });
    expect([...on(on(after, 3_603_010, lease("n0", 5)), 3_603_020, heard).reachedPaths]).toEqual(["n0 eth0"]);
  });

  test("forgets the peers when carrier is lost", () => {
    const met = new Set(["n1 eth0", "n1 eth1"]);
    const after = [iface("eth0", []), iface("eth1", [], { carrier: false })];
    expect([...reachedPathsWithCarrier(met, after)]).toEqual(["n1 eth0"]);
    expect(reachedPathsWithCarrier(met, [iface("eth0", []), iface("eth1", [])])).toBe(met);
  });
});

describe("an address whose pool names two interfaces", () => {
  const ADDRESS = "10.0.0.100";
  const links = (carrier = true): readonly Link[] => [
    link("n1", true),
    {
      ...link("n1", carrier),
      index: 3,
      name: "eth1",
      mac: "02:00:00:00:01:01",
      addresses: [{ address: "10.99.0.1", prefixLength: 24, metric: 0 }],
    },
  ];
  const worker = (message: FromWorker): SpeakerInput => ({ type: "worker", message });
  const vip = {
    ...virtualIP(ADDRESS, 10),
    l2: { interfaces: ["eth*"], nodeSelector: undefined, preferred: [] },
    holder: {
      node: "n1",
      instance: "i-n1",
      epoch: 3,
      since: "",
      interface: "eth0",
      mac: "02:00:00:00:00:01",
      from: "",
      reason: "first-holder",
    },
  };
  const KNOWN: readonly SpeakerInput[] = [
    worker({ type: "links", links: links() }),
    { type: "node", name: "n1", node: nodeObject() },
    { type: "endpoints", service: SERVICE, endpoints: endpointsOn(["n1"]) },
    { type: "lease", input: { type: "lease", lease: speakerLease("n1", "i-n1", 1) } },
    { type: "synced" },
    { type: "own-lease", phase: "acting", adopted: false },
    { type: "virtual-ip", name: ADDRESS, vip },
  ];

  let now = 1_000;
  function on(before: SpeakerStep | undefined, ...inputs: readonly SpeakerInput[]): SpeakerStep {
    now += 10;
    return stepSpeaker(before?.state ?? initialSpeakerState("n1", "i-n1", now), inputs, now);
  }

  /** The tables and announcements sent to the worker, in order. */
  function sentToWorker({ effects }: SpeakerStep): readonly string[] {
    const messages = effects.flatMap((effect): readonly ToWorker[] =>
      effect.type === "worker" ? [effect.message] : [],
    );
    return messages.flatMap((message) => {
      if (message.type === "table") return [`table ${message.entries.map((entry) => entry.interface).join(" ")}`];
      return message.type === "announce" ? [`announce ${message.interface}`] : [];
    });
  }

  const both = on(undefined, ...KNOWN);
  const oneSegment = worker({ type: "same-segment", interfaces: ["eth0", "eth1"] });

  test("gets replies and announcements on both", () => {
    expect(sentToWorker(both)).toEqual(["table eth0 eth1", "announce eth0", "announce eth1"]);
  });

  test("when the pool switches interface, stops on the old one at once, records the new one and its MAC, then announces there", () => {
    const only = { ...vip, l2: { ...vip.l2, interfaces: ["eth0"] } };
    const moved = { ...vip, meta: { ...vip.meta, resourceVersion: "11" }, l2: { ...vip.l2, interfaces: ["eth1"] } };
    const before = on(undefined, ...KNOWN.slice(0, -1), { type: "virtual-ip", name: ADDRESS, vip: only });
    expect(sentToWorker(before)).toEqual(["table eth0", "announce eth0"]);
    const after = on(before, { type: "virtual-ip", name: ADDRESS, vip: moved });
    expect(sentToWorker(after)).toEqual(["table "]);
    expect(after.effects).toContainEqual({ type: "read", name: ADDRESS, id: 1 });
    const silent = on(after, worker({ type: "applied", generation: 2 }));
    const read = on(silent, { type: "read", name: ADDRESS, id: 1, result: { kind: "found", vip: moved } });
    const holder = { node: "n1", epoch: 4, interface: "eth1", mac: "02:00:00:00:01:01", reason: "interface-changed" };
    expect(read.effects).toContainEqual(
      expect.objectContaining({ name: ADDRESS, holder: expect.objectContaining(holder) }),
    );
    expect(sentToWorker(read)).toEqual([]);
    const won = { ...moved, meta: { ...moved.meta, resourceVersion: "12" }, holder: { ...vip.holder, ...holder } };
    const announcing = on(read, { type: "written", name: ADDRESS, epoch: 4, result: { kind: "ok", vip: won } });
    expect(sentToWorker(announcing)).toEqual(["table eth1", "announce eth1"]);
  });

  test("is announced again, on the recorded interface only, when both turn out to share a segment", () => {
    const merged = on(both, oneSegment);
    expect(sentToWorker(merged)).toEqual(["table eth0", "announce eth0"]);
    expect(merged.state.addresses.get(ADDRESS)?.record?.epoch).toBe(3);
    expect(sentToWorker(on(merged, oneSegment))).toEqual([]);
  });

  test("is announced only on an interface that is added, and not when one is removed", () => {
    const alone = on(both, worker({ type: "links", links: links(false) }));
    expect(sentToWorker(alone)).toEqual(["table eth0"]);
    expect(sentToWorker(on(alone, worker({ type: "links", links: links() })))).toEqual([
      "table eth0 eth1",
      "announce eth1",
    ]);
  });

  test("treats both as one segment until carrier is lost", () => {
    const merged = on(both, oneSegment);
    const out = on(merged, worker({ type: "links", links: links(false) }));
    expect(sentToWorker(on(out, worker({ type: "links", links: links() })))).toEqual([
      "table eth0 eth1",
      "announce eth1",
    ]);
  });

  test("is defended and re-announced on both", () => {
    const foreignAnnouncement = worker({
      type: "heard",
      address: ADDRESS,
      interface: "eth1",
      mac: "de:ad:00:00:00:01",
      kind: "announcement",
    });
    const heard = on(both, foreignAnnouncement);
    now += 2_500;
    expect(sentToWorker(on(heard))).toEqual(["announce eth0", "announce eth1"]);
  });
});
