/**
 * Which hosts are probed as witnesses and which of them count. Witnesses show whether this node is isolated or on the
 * minority side of a partition.
 */
import { describe, expect, test } from "@jest/globals";
import { createDetector, stepDetector } from "../../../../speaker/layer2/detector/detector.ts";
import type { Target } from "../../../../speaker/layer2/detector/target.ts";
import type { TargetPlan } from "../../../../speaker/layer2/detector/types.ts";
import {
  ASSUME_OFF_AFTER_MS,
  countWitnessReplies,
  MAX_WITNESSES,
  selectWitnesses,
} from "../../../../speaker/layer2/detector/witnesses.ts";
import { longTest } from "../../../long-test.ts";
import { GATEWAY, planOf, targetPlan } from "./simulated-segment.ts";

const NOW = 1_000_000;
/** When the suspect target last replied, and when the first probe was lost. */
const LAST_REPLY_MS = NOW - 350;
const SINCE = NOW - 250;

/** Builds targets with the time of each one's last reply (undefined: never). */
function known(heard: readonly (readonly [TargetPlan, number | undefined])[]): ReadonlyMap<string, Target> {
  const plan = planOf(...heard.map(([one]) => one));
  const { state } = stepDetector(createDetector(), { type: "plan", plan }, 0);
  const at = new Map(heard.map(([one, heardMs]) => [one.node, heardMs]));
  return new Map([...state.targets].map(([key, one]) => [key, { ...one, lastReplyMs: at.get(one.plan.node) }]));
}

function count(heard: readonly (readonly [TargetPlan, number | undefined])[]) {
  const targets = known([[targetPlan("a"), LAST_REPLY_MS], ...heard]);
  const suspect = [...targets.values()].find((one) => one.plan.node === "a") as Target;
  return countWitnessReplies(targets, suspect, selectWitnesses(targets, suspect), SINCE);
}

const off = { isVoter: false };

describe("counting witnesses", () => {
  test.each([
    ["nobody else", [], { reachableVoters: 1, voters: 2, reachableNonVoters: 0 }],
    ["a peer that replies", [[targetPlan("b"), NOW]], { reachableVoters: 2, voters: 3, reachableNonVoters: 0 }],
    [
      "an unresponsive peer with a fresh Lease",
      [[targetPlan("b"), LAST_REPLY_MS]],
      { reachableVoters: 1, voters: 3, reachableNonVoters: 0 },
    ],
    [
      "a peer that never replied",
      [[targetPlan("b"), undefined]],
      { reachableVoters: 1, voters: 2, reachableNonVoters: 0 },
    ],
    [
      "a peer that is down",
      [[targetPlan("b", off), LAST_REPLY_MS - 60_000]],
      { reachableVoters: 1, voters: 2, reachableNonVoters: 0 },
    ],
    [
      "a peer without a Lease that replies",
      [[targetPlan("b", off), NOW]],
      { reachableVoters: 1, voters: 2, reachableNonVoters: 1 },
    ],
    ["a gateway that replies", [[GATEWAY, NOW]], { reachableVoters: 2, voters: 3, reachableNonVoters: 0 }],
    [
      "a gateway that stopped replying together with the suspect",
      [[GATEWAY, LAST_REPLY_MS]],
      { reachableVoters: 1, voters: 3, reachableNonVoters: 0 },
    ],
    [
      "a gateway that was already down",
      [[GATEWAY, LAST_REPLY_MS - ASSUME_OFF_AFTER_MS]],
      { reachableVoters: 1, voters: 2, reachableNonVoters: 0 },
    ],
    [
      "a gateway that was down for just under the limit",
      [[GATEWAY, LAST_REPLY_MS + 1 - ASSUME_OFF_AFTER_MS]],
      { reachableVoters: 1, voters: 3, reachableNonVoters: 0 },
    ],
  ] as const)("%s", (_, heard, expected) => {
    expect(count(heard)).toEqual(expected);
  });

  test("a gateway that stopped replying together with the suspect counts indefinitely", () => {
    const targets = known([
      [targetPlan("a"), LAST_REPLY_MS - 10 * ASSUME_OFF_AFTER_MS],
      [GATEWAY, LAST_REPLY_MS - 10 * ASSUME_OFF_AFTER_MS - 3_000],
    ]);
    const suspect = [...targets.values()].find((one) => one.plan.node === "a") as Target;
    expect(countWitnessReplies(targets, suspect, selectWitnesses(targets, suspect), SINCE).voters).toBe(3);
  });

  test("probes the gateway first, then voting peers", () => {
    const many = Array.from({ length: 80 }, (_, index) => {
      const node = `n${String(index).padStart(2, "0")}`;
      return [targetPlan("b", { node, mac: node, address4: `10.0.1.${index}`, isVoter: index >= 67 }), NOW] as const;
    });
    const targets = known([[targetPlan("a"), LAST_REPLY_MS], ...many, [GATEWAY, NOW]]);
    const suspect = [...targets.values()].find((one) => one.plan.node === "a") as Target;
    const nodes = selectWitnesses(targets, suspect).map((key) => targets.get(key)?.plan);
    expect(nodes).toHaveLength(MAX_WITNESSES);
    expect(nodes[0]?.node).toBe("");
    expect(nodes.filter((one) => one?.isVoter === true)).toHaveLength(14);
  });
});

describe("choosing witnesses in a large cluster", () => {
  /** The witnesses chosen among `others` responsive peers by the node with the address `by`. */
  function witnessesChosenBy(others: number, by: string): readonly string[] {
    const many = Array.from({ length: others }, (_, index) => {
      const node = `n${index}`;
      return [targetPlan("b", { node, mac: node, address4: `10.0.${1 + (index >> 7)}.${index & 127}` }), NOW] as const;
    });
    const targets = known([[targetPlan("a"), LAST_REPLY_MS], ...many]);
    const suspect = [...targets.values()].find((one) => one.plan.node === "a") as Target;
    return selectWitnesses(targets, { ...suspect, segment: { ...suspect.segment, address4: by } });
  }

  test("up to 45 peers: probes all, so that no partition has two majorities", () => {
    expect(witnessesChosenBy(45, "10.0.0.9")).toHaveLength(45);
    expect(new Set(witnessesChosenBy(45, "10.0.0.9")).size).toBe(45);
  });

  test("fewer than 120 peers: every node probes the same 45", () => {
    const [first, ...rest] = Array.from({ length: 50 }, (_, index) => witnessesChosenBy(119, `10.0.1.${index}`));
    expect(first).toHaveLength(45);
    for (const one of rest) expect(one).toEqual(first);
  });

  longTest("300 peers: five groups of nodes probe disjoint sets of 45", () => {
    const proberCounts = new Map<string, number>();
    for (let index = 0; index < 300; index++) {
      const sample = witnessesChosenBy(300, `10.0.${1 + (index >> 7)}.${index & 127}`).join("\n");
      proberCounts.set(sample, (proberCounts.get(sample) ?? 0) + 1);
    }
    expect(proberCounts.size).toBe(5);
    expect(new Set([...proberCounts.keys()].flatMap((sample) => sample.split("\n"))).size).toBe(5 * 45);
    expect(Math.max(...proberCounts.values())).toBeLessThanOrEqual(90);
  });
});

/**
 * Tries every cluster of up to five nodes and a gateway: which Leases are fresh, which side of a partition each host is
 * on, and for each side whether the gateway was already down. The first node of each side evaluates the first node of
 * the other.
 */
longTest("the two sides of a partition never both see a majority, whichever nodes are down", () => {
  let majorities = 0;
  for (let nodes = 2; nodes <= 5; nodes++) {
    const names = Array.from({ length: nodes }, (_, index) => "abcde".charAt(index));
    for (let bits = 0; bits < 2 ** (2 * nodes + 3); bits++) {
      const bit = (at: number): boolean => ((bits >> at) & 1) === 1;
      const sideOf = (index: number): boolean => bit(index);
      const isFresh = (index: number): boolean => bit(nodes + index);
      const gatewaySide = bit(2 * nodes);
      const shares = [false, true].map((side) => {
        const self = names.findIndex((_, index) => sideOf(index) === side);
        const suspect = names.findIndex((_, index) => sideOf(index) !== side);
        if (self < 0 || suspect < 0 || !isFresh(self) || !isFresh(suspect)) return 0;
        const wasOff = bit(2 * nodes + (side ? 2 : 1)) && gatewaySide !== side;
        const others = names.flatMap((name, index) => {
          if (index === self) return [];
          const plan = targetPlan(name, { isVoter: isFresh(index) });
          return [[plan, sideOf(index) === side ? NOW : LAST_REPLY_MS] as const];
        });
        const gateway = [
          GATEWAY,
          gatewaySide === side ? NOW : wasOff ? LAST_REPLY_MS - ASSUME_OFF_AFTER_MS : LAST_REPLY_MS,
        ] as const;
        const targets = known([...others, gateway]);
        const about = [...targets.values()].find((one) => one.plan.node === names[suspect]) as Target;
        const heard = countWitnessReplies(targets, about, selectWitnesses(targets, about), SINCE);
        return heard.reachableVoters / heard.voters;
      });
      if (shares.some((share) => share > 0.5)) majorities++;
      expect([bits, shares.every((share) => share > 0.5)]).toEqual([bits, false]);
    }
  }
  expect(majorities).toBeGreaterThan(1_000);
});
