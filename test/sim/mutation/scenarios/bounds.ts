/**
 * Mutations that show only as an exceeded time bound or a premature start, and scenarios that detect them through the
 * invariants alone.
 */
import type { SpeakerEffect, SpeakerState } from "../../../../speaker/layer2/node/state.ts";
import { injectFault } from "../../random/faults.ts";
import { ADDRESS, allViolations, FOR_LONG_MS, settledCluster } from "../../scenarios/fixtures.ts";
import { interfaceFor, nodeObject } from "../../world/objects.ts";
import type { MutationCase } from "../table/table.ts";
import { type MutationScenario, pausedWithoutApi } from "./common.ts";

/** No faults. */
const noFaults: MutationScenario = (mutation) => {
  const { cluster } = settledCluster({ mutation });
  cluster.run(30_000);
  return allViolations(cluster);
};

/** The holder dies while the API server is slow, so only announcements keep the second candidate from starting. */
const holderDies: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, addresses: 12 });
  cluster.api.slowMs = 2_000;
  injectFault(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(4_000);
  return cluster.invariants.violations;
};

/** The holder's speaker freezes and resumes within its two-second grace period. */
const resumesWithinGrace: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  injectFault(cluster, "freeze", holder, 2_000);
  cluster.run(6_000);
  return cluster.invariants.violations;
};

/** The holder's speaker dies, and its replacement finds the Lease of a pod that no longer exists. */
const newPod: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  cluster.run(5_000);
  cluster.kill(holder);
  cluster.heal();
  cluster.run(30_000);
  return allViolations(cluster);
};

/** The holder hands over. The mutation keeps it from seeing the new holder's announcement. */
const handedOver: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  cluster.run(4_000);
  return cluster.invariants.violations;
};

/** The only node's speaker freezes for so long that it must read its records before it announces again. */
const longFreeze: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, nodes: 1 });
  injectFault(cluster, "freeze", holder, FOR_LONG_MS);
  cluster.run(6_000);
  cluster.heal();
  cluster.run(4_000);
  return cluster.invariants.violations;
};

/** A node without API access takes over from an unresponsive holder, and dies shortly afterwards. */
const newHolderDies: MutationScenario = (mutation) =>
  [0, 1].flatMap((index) => {
    const { cluster, holder, others } = settledCluster({ mutation });
    const newHolder = others[index] ?? "";
    cluster.api.cutOff.add(newHolder);
    cluster.kill(holder);
    cluster.run(3_000);
    cluster.kill(newHolder);
    cluster.heal();
    cluster.run(9_000);
    return cluster.invariants.violations;
  });

/** For 900 ms in every ten seconds, a node announces an address that another node holds. */
function announceWithoutHolding(
  effects: readonly SpeakerEffect[],
  state: SpeakerState,
  now: number,
): readonly SpeakerEffect[] {
  const isOther = state.addresses.get(ADDRESS)?.record?.node !== state.node;
  const more = isOther && now % 10_000 < 900 ? [{ address: ADDRESS, interface: interfaceFor(ADDRESS) }] : [];
  const table = { type: "table", generation: state.generation, entries: [...state.table, ...more] } as const;
  return [...effects, { type: "worker", message: table }];
}

export const BOUND_MUTATIONS: readonly MutationCase[] = [
  {
    rule: "in a healthy network only the holder ever announces",
    mutation: { effects: announceWithoutHolding },
    scenario: noFaults,
  },
  {
    rule: "the overlap after a pause is at most 1.2 s without the API server",
    mutation: { times: { confirmReadMs: 1_400 } },
    scenario: pausedWithoutApi,
  },
  {
    rule: "a candidate that saw another candidate announce does not start",
    mutation: {
      input: (input) => (input.type === "worker" && input.message.type === "announced" ? undefined : input),
    },
    scenario: holderDies,
  },
  {
    rule: "a speaker that withdrew after a conflict probes before it resumes",
    mutation: {
      input: (input) =>
        input.type === "worker" && input.message.type === "probed"
          ? { ...input, message: { ...input.message, answers: [] } }
          : input,
    },
    scenario: pausedWithoutApi,
  },
  {
    rule: "the first reply ends a verdict",
    mutation: {
      state: (state, now) => {
        const verdicts = [...state.verdicts].map(
          ([key, verdict]) => [key, { ...verdict, reportedMs: now + 1 }] as const,
        );
        return { ...state, verdicts: new Map(verdicts) };
      },
      input: (input) => (input.type === "worker" && input.message.type === "back" ? undefined : input),
    },
    scenario: resumesWithinGrace,
  },
  {
    rule: "the overlap in a hand-over lasts one second",
    mutation: { ignoresAnnouncements: true, times: { handOverTimeoutMs: 1_300 } },
    scenario: handedOver,
  },
  {
    rule: "the recorded process announces again within 2.3 s",
    mutation: { input: (input) => (input.type === "read" ? undefined : input) },
    scenario: longFreeze,
  },
  {
    rule: "an announcement is trusted for at most 5 s",
    mutation: { times: { trustAnnouncementMs: 9_000 } },
    scenario: newHolderDies,
  },
  {
    rule: "the address of an unresponsive speaker is announced again within 3 s",
    mutation: { times: { speakerRestartGraceMs: 9_000 } },
    scenario: newPod,
  },
];
