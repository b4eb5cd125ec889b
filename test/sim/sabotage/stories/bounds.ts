/**
 * Mutations that show only as an exceeded time bound or a premature start, and scenarios that detect them through the
 * invariants alone.
 */
import type { SpeakerEffect, SpeakerState } from "../../../../speaker/node/state.ts";
import { begin } from "../../random/faults.ts";
import { ADDRESS, FOR_LONG_MS, settled, unsound } from "../../stories/story.ts";
import { interfaceFor, nodeObject } from "../../world/objects.ts";
import type { Broken } from "../table/table.ts";
import { pausedWithoutApi, type SabotageStory } from "./common.ts";

/** No faults. */
const quiet: SabotageStory = (sabotage) => {
  const { cluster } = settled({ sabotage });
  cluster.run(30_000);
  return unsound(cluster);
};

/** The holder dies while the API server is slow, so only announcements keep the second candidate from starting. */
const holderDies: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, addresses: 12 });
  cluster.api.slowMs = 2_000;
  begin(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(4_000);
  return cluster.invariants.violations;
};

/** The holder's speaker freezes and resumes within its two-second grace period. */
const backInTime: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage });
  begin(cluster, "freeze", holder, 2_000);
  cluster.run(6_000);
  return cluster.invariants.violations;
};

/** The holder's speaker dies, and its replacement finds the Lease of a pod that no longer exists. */
const newPod: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage });
  cluster.run(5_000);
  cluster.kill(holder);
  cluster.heal();
  cluster.run(30_000);
  return unsound(cluster);
};

/** The holder hands over. The mutation keeps it from seeing the new holder's announcement. */
const handedOver: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage });
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  cluster.run(4_000);
  return cluster.invariants.violations;
};

/** The only node's speaker freezes for so long that it must read its records before it announces again. */
const readsFirst: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, nodes: 1 });
  begin(cluster, "freeze", holder, FOR_LONG_MS);
  cluster.run(6_000);
  cluster.heal();
  cluster.run(4_000);
  return cluster.invariants.violations;
};

/** A node without API access takes over from an unresponsive holder, and dies shortly afterwards. */
const takerEnds: SabotageStory = (sabotage) =>
  [0, 1].flatMap((index) => {
    const { cluster, holder, others } = settled({ sabotage });
    const taker = others[index] ?? "";
    cluster.api.cut.add(taker);
    cluster.kill(holder);
    cluster.run(3_000);
    cluster.kill(taker);
    cluster.heal();
    cluster.run(9_000);
    return cluster.invariants.violations;
  });

/** For 900 ms in every ten seconds, a node announces an address that another node holds. */
function answersBeside(effects: readonly SpeakerEffect[], state: SpeakerState, now: number): readonly SpeakerEffect[] {
  const isOther = state.addresses.get(ADDRESS)?.record?.node !== state.node;
  const more = isOther && now % 10_000 < 900 ? [{ address: ADDRESS, interface: interfaceFor(ADDRESS) }] : [];
  const table = { type: "table", generation: state.generation, entries: [...state.table, ...more] } as const;
  return [...effects, { type: "worker", message: table }];
}

export const BROKEN_BOUNDS: readonly Broken[] = [
  {
    rule: "in a healthy network only the holder ever announces",
    sabotage: { effects: answersBeside },
    story: quiet,
  },
  {
    rule: "the overlap after a pause is at most 1.2 s without the API server",
    sabotage: { times: { confirmReadMs: 1_400 } },
    story: pausedWithoutApi,
  },
  {
    rule: "a candidate that saw another candidate announce does not start",
    sabotage: {
      input: (input) => (input.type === "worker" && input.message.type === "announced" ? undefined : input),
    },
    story: holderDies,
  },
  {
    rule: "a speaker that withdrew after a conflict probes before it resumes",
    sabotage: {
      input: (input) =>
        input.type === "worker" && input.message.type === "probed"
          ? { ...input, message: { ...input.message, answers: [] } }
          : input,
    },
    story: pausedWithoutApi,
  },
  {
    rule: "the first reply ends a verdict",
    sabotage: {
      state: (state, now) => {
        const verdicts = [...state.verdicts].map(([key, one]) => [key, { ...one, reportedMs: now + 1 }] as const);
        return { ...state, verdicts: new Map(verdicts) };
      },
      input: (input) => (input.type === "worker" && input.message.type === "back" ? undefined : input),
    },
    story: backInTime,
  },
  {
    rule: "the overlap in a hand-over lasts one second",
    sabotage: { deaf: true, times: { handOverTimeoutMs: 1_300 } },
    story: handedOver,
  },
  {
    rule: "the recorded process announces again within 2.3 s",
    sabotage: { input: (input) => (input.type === "read" ? undefined : input) },
    story: readsFirst,
  },
  {
    rule: "an announcement is trusted for at most 5 s",
    sabotage: { times: { trustAnnouncementMs: 9_000 } },
    story: takerEnds,
  },
  {
    rule: "the address of an unresponsive speaker is announced again within 3 s",
    sabotage: { times: { speakerRestartGraceMs: 9_000 } },
    story: newPod,
  },
];
