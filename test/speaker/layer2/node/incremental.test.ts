/** A step recomputes what an input affects, and nothing else. Unaffected state keeps its identity. */
import { describe, expect, test } from "@jest/globals";
import { changedKeys } from "../../../../lib/collections/sharded-map.ts";
import type { L2Rules } from "../../../../lib/model/selector.ts";
import type { VirtualIP } from "../../../../lib/model/virtual-ip.ts";
import { initialSpeakerState } from "../../../../speaker/layer2/node/initial-state.ts";
import type { SpeakerInput, SpeakerState, SpeakerStep } from "../../../../speaker/layer2/node/state.ts";
import { stepSpeaker } from "../../../../speaker/layer2/node/step.ts";
import { endpointsOn, nodeObject, virtualIP } from "../../../sim/world/objects.ts";
import { ADDRESS, lease, nodeInfo, record, STARTUP_INPUTS, worker } from "./startup-inputs.ts";

const ADDRESSES = Array.from({ length: 150 }, (_, index) => `10.0.0.${100 + index}`);
const LAST = ADDRESSES.at(-1) as string;

/** n3 holds the last address, and n2 all others. */
function held(address: string, changes: Partial<VirtualIP> = {}): SpeakerInput {
  const { holder } = record(address === LAST ? "n3" : "n2", 1);
  return { type: "virtual-ip", name: address, vip: { ...virtualIP(address, 11), holder, ...changes } };
}
const labelled = (name: string, labels: Record<string, string>): SpeakerInput => ({
  type: "node",
  name,
  node: nodeObject({ labels }),
});
const step = (state: SpeakerState, ...inputs: readonly SpeakerInput[]) => stepSpeaker(state, inputs, 2_000).state;
const candidatesOf = (state: SpeakerState, name: string) => [...(state.placements.get(name)?.candidates.keys() ?? [])];

const STARTED = stepSpeaker(
  initialSpeakerState("n1", "i-n1", 0),
  [...STARTUP_INPUTS, labelled("n3", {}), lease("n3", 3, nodeInfo("n3")), ...ADDRESSES.map((address) => held(address))],
  0,
).state;
const SETTLED = step(STARTED, { type: "tick" });

test.each([
  ["a Lease renewal", lease("n2", 20, nodeInfo("n2"))],
  ["a label that no selector uses", labelled("n2", { zone: "a" })],
])("%s recomputes no peer, placement or election", (_name, input) => {
  const state = step(SETTLED, input);
  for (const field of ["peers", "placements", "addresses"] as const) expect(state[field]).toBe(SETTLED[field]);
});

test("a VirtualIP event affects only that address, and evaluates no nodes", () => {
  const warm = step(SETTLED, held(LAST));
  const state = step(warm, held(ADDRESS));
  expect(changedKeys(warm.placements, state.placements)).toEqual([ADDRESS]);
  expect(changedKeys(warm.addresses, state.addresses)).toEqual([ADDRESS]);
  expect(state.placements.get(ADDRESS)?.candidates).toBe(warm.placements.get(LAST)?.candidates);
});

test("with over a hundred addresses, changes within 4 ms share one probe plan", () => {
  const remove = (name: string): SpeakerInput[] => [{ type: "virtual-ip", name, vip: undefined }];
  const monitoredCounts = ({ effects }: SpeakerStep) =>
    effects
      .flatMap((effect) =>
        effect.type === "worker" && effect.message.type === "probe-plan" ? [effect.message.plan] : [],
      )
      .map(({ segments }) => segments[0]?.targets.map(({ vips }) => vips.length));
  const first = stepSpeaker(SETTLED, remove(ADDRESS), 2_100);
  const second = stepSpeaker(first.state, remove(LAST), 2_103);
  expect(second.wakeAt).toBe(2_104);
  const third = stepSpeaker(second.state, [{ type: "tick" }], 2_104);
  expect([first, second, third].map(monitoredCounts)).toEqual([[], [], [[148]]]);
});

test("a verdict runs only the elections of that node's addresses", () => {
  const witnesses = { reachableVoters: 2, voters: 3, reachableNonVoters: 0, sinceLastReplyMs: 300 };
  const verdict = worker({ type: "verdict", node: "n3", interface: "eth0", kind: "gone", addresses: [], ...witnesses });
  expect(changedKeys(SETTLED.addresses, step(SETTLED, verdict).addresses)).toEqual([LAST]);
});

test("endpoints affect only the addresses that their Service has now", () => {
  const services = virtualIP(ADDRESS, 1).services.map((service) => ({ ...service, name: "other" }));
  const moved = step(SETTLED, held(ADDRESS, { services }));
  expect(candidatesOf(moved, ADDRESS)).toEqual([]);
  const endpoints: SpeakerInput = { type: "endpoints", service: "default/other", endpoints: endpointsOn(["n2"]) };
  const served = step(moved, endpoints);
  expect(changedKeys(moved.placements, served.placements)).toEqual([ADDRESS]);
  expect(candidatesOf(served, ADDRESS)).toEqual(["n1", "n2", "n3"]);
  const back = step(served, held(ADDRESS));
  expect(step(back, endpoints).placements).toBe(back.placements);
  expect([...back.vipsByService.keys()]).toEqual(["default/web"]);
});

describe("a selector that starts to use a label", () => {
  const zoneA = { matchLabels: { zone: "a" }, matchExpressions: [] };
  const hasZone = { matchLabels: {}, matchExpressions: [{ key: "zone", operator: "Exists", values: [] }] } as const;
  const rules = (changes: Partial<L2Rules>): L2Rules => ({
    interfaces: [],
    nodeSelector: undefined,
    preferred: [],
    ...changes,
  });
  const before = step(SETTLED, labelled("n2", { zone: "a" }));

  test.each([zoneA, hasZone])("sees the earlier value and later changes: %j", (nodeSelector) => {
    const selecting = step(before, held(ADDRESS, { l2: rules({ nodeSelector }) }));
    expect(candidatesOf(selecting, ADDRESS)).toEqual(["n2"]);
    expect(candidatesOf(step(selecting, labelled("n2", {}), labelled("n3", { zone: "a" })), ADDRESS)).toEqual(["n3"]);
  });

  test("may be a preference", () => {
    const state = step(before, held(ADDRESS, { l2: rules({ preferred: [{ weight: 7, selector: zoneA }] }) }));
    expect(state.placements.get(ADDRESS)?.candidates.get("n2")?.preference).toBe(7);
  });

  test("may belong to a pool that has no VirtualIP yet", () => {
    const state = step(before, {
      type: "next-addresses",
      next: [{ pool: "new", l2: rules({ nodeSelector: zoneA }), ranges: [] }],
    });
    expect(state.peers.get("n2")?.node?.labels).toEqual({ zone: "a" });
  });

  test("stops mattering once it is removed", () => {
    const removed = step(step(before, held(ADDRESS, { l2: rules({ nodeSelector: zoneA }) })), held(ADDRESS));
    const relabelled = step(removed, labelled("n2", { zone: "b" }));
    expect(step(relabelled, labelled("n2", { zone: "c" })).placements).toBe(relabelled.placements);
  });
});
