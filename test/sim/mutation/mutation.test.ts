/**
 * Mutation tests of the simulation itself. For each invariant, a deliberate bug must make it report a violation in a
 * scenario that passes without the bug.
 */
import { describe, expect, test } from "@jest/globals";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, FOR_LONG_MS, firstSeeds, type Scenario, settledCluster, vipOf } from "../fixtures.ts";
import { randomRun } from "../random/random-run.ts";
import type { ClusterOptions } from "../world/cluster.ts";
import { macOf, nodeObject } from "../world/objects.ts";
import { IGNORES_BROKEN_PATHS, type Mutation, NO_MUTATION } from "./mutation.ts";

interface MutationCase {
  readonly invariant: string;
  /** Matches the violation that this invariant reports. */
  readonly violation: RegExp;
  readonly mutation: Mutation;
  readonly options?: Partial<ClusterOptions>;
  readonly run: (scenario: Scenario) => void;
}

function holderDies({ cluster, holder }: Scenario): void {
  injectFault(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(12_000);
}

function holderDiesWithSlowApi(scenario: Scenario): void {
  scenario.cluster.api.slowMs = 2_000;
  holderDies(scenario);
}

/** Another node is recorded as holder, but its announcements do not arrive, so only the record shows the change. */
function recordChangesWithoutAnnouncement({ cluster, holder, others: [node = ""] }: Scenario): void {
  const { meta, holder: record } = vipOf(cluster);
  const instance = cluster.processes.get(node)?.[0]?.instance ?? "";
  const next = { ...record, node, instance, mac: macOf(node), epoch: record.epoch + 1, reason: "holder-unreachable" };
  cluster.network.sides.set(holder, 1);
  cluster.api.compareAndSet(meta.name, meta.uid, record.epoch, "", next, node);
  cluster.run(200);
  cluster.heal();
  cluster.run(10_000);
}

/** The worker gets an empty table once a node holds all six addresses, so it drops those that it held before. */
const EMPTIES_FULL_TABLE: Mutation = {
  effect: (effect) =>
    effect.type === "worker" && effect.message.type === "table" && effect.message.entries.length === 6
      ? [{ ...effect, message: { ...effect.message, entries: [] } }]
      : [effect],
};

const CASES: readonly MutationCase[] = [
  {
    invariant: "every write raises the epoch",
    violation: /epoch: /,
    mutation: { ignoresEpoch: true },
    options: { nodes: 5, addresses: 12 },
    run: (scenario) => {
      const { cluster, others } = scenario;
      for (const from of others) for (const to of others) cluster.network.blocked.add(`${from}>${to}`);
      holderDiesWithSlowApi(scenario);
      cluster.heal();
      cluster.run(30_000);
    },
  },
  {
    invariant: "an overlap ends within its bound",
    violation: /overlap: .* at once/,
    mutation: { ignoresAnnouncements: true },
    run: ({ cluster, holder }) => {
      injectFault(cluster, "api-down", holder, 15_000);
      injectFault(cluster, "pause", holder, 5_000);
      cluster.run(30_000);
    },
  },
  {
    invariant: "a node does not start to announce while a peer is known to",
    violation: /overlap: .* starts to announce/,
    mutation: { input: (input) => (input.type === "worker" && input.message.type === "announced" ? [] : [input]) },
    options: { addresses: 12 },
    run: holderDiesWithSlowApi,
  },
  {
    invariant: "a speaker that sees a higher epoch withdraws within one step",
    violation: /withdrawal: .* at epoch \d+$/,
    mutation: { input: (input) => (input.type === "virtual-ip" && input.vip?.holder?.epoch === 2 ? [] : [input]) },
    run: recordChangesWithoutAnnouncement,
  },
  {
    invariant: "the worker stops replying when its speaker withdraws",
    violation: /withdrawal: .* its worker still replies/,
    mutation: { neverWithdraws: true },
    run: recordChangesWithoutAnnouncement,
  },
  {
    invariant: "a release is recorded only after the worker has stopped replying",
    violation: /releases .* while its worker still replies/,
    mutation: { neverWithdraws: true },
    run: ({ cluster }) => {
      const vip = vipOf(cluster);
      cluster.api.putVip({ ...vip, meta: { ...vip.meta, deletionTimestamp: "2026-01-01T00:00:00Z" } });
      cluster.run(2_000);
      cluster.api.deleteVip(ADDRESS);
    },
  },
  {
    invariant: "a holder that is able to announce leaves no gap",
    violation: /gap: /,
    mutation: EMPTIES_FULL_TABLE,
    options: { nodes: 2, addresses: 6 },
    run: holderDies,
  },
  {
    invariant: "only addresses in the worker's table are announced",
    violation: /which is not in the table/,
    mutation: EMPTIES_FULL_TABLE,
    options: { nodes: 2, addresses: 6 },
    run: holderDies,
  },
  {
    invariant: "an address is announced again soon after faults are cleared",
    violation: /recovery: /,
    mutation: { input: (input) => (input.type === "read" ? [] : [input]) },
    options: { nodes: 1 },
    run: ({ cluster, holder }) => {
      injectFault(cluster, "freeze", holder, FOR_LONG_MS);
      cluster.run(6_000);
      cluster.heal();
      cluster.run(4_000);
    },
  },
  {
    invariant: "no address flaps",
    violation: /flapping: /,
    mutation: IGNORES_BROKEN_PATHS,
    options: { addresses: 3 },
    run: ({ cluster, holder, others }) => {
      for (const other of others) {
        cluster.network.blocked.add(`${holder}>${other}`);
        cluster.run(30_000);
        cluster.heal();
        cluster.run(10_000);
      }
    },
  },
  {
    invariant: "clients' caches follow the holder",
    violation: /stale cache: /,
    mutation: { effect: (effect) => (effect.type === "worker" && effect.message.type === "announce" ? [] : [effect]) },
    run: ({ cluster, holder }) => {
      cluster.api.putNode(holder, nodeObject({ outOfService: true }));
      cluster.run(8_000);
    },
  },
  {
    invariant: "a node replies only for addresses that it announces",
    violation: /stray frame: .* replies/,
    mutation: { repliesToBacklog: true },
    run: ({ cluster, holder }) => {
      injectFault(cluster, "freeze", holder, 4_000);
      cluster.run(10_000);
    },
  },
  {
    invariant: "a node sends announcements only for addresses that it announces",
    violation: /stray frame: .* sends an announcement/,
    mutation: { keepsRounds: true },
    run: ({ cluster, holder }) => {
      injectFault(cluster, "power", holder, FOR_LONG_MS);
      cluster.run(1_000);
      injectFault(cluster, "freeze", cluster.holder(ADDRESS) ?? "", 3_000);
      cluster.run(12_000);
    },
  },
  {
    invariant: "in the end the recorded holder, and no other node, announces",
    violation: /not converged: /,
    mutation: { effect: (effect) => (effect.type === "compare-and-set" && effect.holder.epoch > 1 ? [] : [effect]) },
    run: holderDies,
  },
];

function violationsOf({ options, run }: MutationCase, mutation: Mutation): readonly string[] {
  const scenario = settledCluster({ ...options, mutation });
  run(scenario);
  return allViolations(scenario.cluster);
}

describe("each invariant fails under a mutation", () => {
  test.each(CASES)("$invariant", (mutationCase) => {
    expect(violationsOf(mutationCase, NO_MUTATION)).toEqual([]);
    expect(violationsOf(mutationCase, mutationCase.mutation)).toContainEqual(
      expect.stringMatching(mutationCase.violation),
    );
  });

  test("a random run fails if an address moves after convergence", () => {
    // Every Lease event toggles the node's view of its own eligibility, so holders keep handing over.
    let toggles = 0;
    const mutation: Mutation = {
      input: (input, name) => {
        if (input.type !== "lease") return [input];
        const node = nodeObject({ outOfService: toggles++ % 7 === 0 });
        return [input, { type: "node", name, node }];
      },
    };
    const { violations } = randomRun({ seed: 1, nodes: 3, addresses: 6, faults: 0, mutation });
    expect(violations).toContainEqual(expect.stringMatching(/moves after convergence/));
  });
});

test.each([
  ["a worker that never withdraws", { neverWithdraws: true }],
  ["a worker that ignores announcements", { ignoresAnnouncements: true }],
])("random faults expose %s within sixty seeds", (_, mutation) => {
  const fails = (seed: number): boolean =>
    randomRun({ seed, nodes: 3, addresses: 2, faults: 8, mutation }).violations.length > 0;
  expect(firstSeeds(60).some(fails)).toBe(true);
});
