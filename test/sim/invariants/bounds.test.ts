/**
 * Checks that the bounds used by the invariants are exactly those under Guarantees in docs/architecture.md, and that a
 * run which exceeds a bound is reported.
 */
import { describe, expect, test } from "@jest/globals";
import { readPage } from "../../docs/pages.ts";
import { injectFault } from "../faults.ts";
import { ADDRESS, FOR_LONG_MS, type Scenario, settledCluster, vipOf } from "../fixtures.ts";
import type { Cluster } from "../world/cluster.ts";
import { OVERLAP_BOUNDS, type OverlapConditions, overlapBoundFor } from "./overlap-bounds.ts";
import { RECOVERY_BOUNDS, recoveryBoundFor } from "./recovery-bounds.ts";

/** The section of the page that must state every bound. */
const guarantees = readPage("architecture.md")
  .split(/^## /m)
  .find((section) => section.startsWith("Guarantees\n"))
  ?.replace(/\s+/g, " ");

/** Two connected nodes on a segment without recent faults. */
const HEALTHY: OverlapConditions = {
  isBroken: false,
  isHandOver: false,
  isLossy: false,
  stuckMs: 0,
  lateMs: 0,
};
const BROKEN: OverlapConditions = { ...HEALTHY, isBroken: true };

test.each([...OVERLAP_BOUNDS, ...RECOVERY_BOUNDS])(
  "$name: architecture.md states the bound and its time",
  ({ docsQuote, ms }) => {
    expect(guarantees).toContain(docsQuote);
    // Two bounds have no number: "never", and the one that equals the watch lag.
    const words = [`${ms} ms`, `${ms / 1_000} s`, ms === 1_000 ? "a second" : `${ms} ms`];
    expect(ms === 0 || words.some((word) => docsQuote.includes(word))).toBe(true);
  },
);

describe("the overlap allowed between two announcing nodes", () => {
  test.each([
    ["is zero in a healthy network", HEALTHY, 0],
    ["stays zero if the only problem is a lost frame", { ...HEALTHY, isLossy: true }, 0],
    ["is 1.2 s in a hand-over", { ...HEALTHY, isHandOver: true }, 1_200],
    ["is 1.2 s after a fault", BROKEN, 1_200],
    ["grows by two announcement rounds with frame loss", { ...BROKEN, isLossy: true }, 1_200 + 2_200],
    ["grows by the watch lag", { ...HEALTHY, isHandOver: true, lateMs: 2_000 }, 1_200 + 2_000],
    ["grows by the length of a main thread stall", { ...BROKEN, stuckMs: 300 }, 1_200 + 300],
    [
      "grows during a long main thread stall only until the worker must withdraw",
      { ...BROKEN, stuckMs: 9_000 },
      1_200 + 50 + 1_500 + 1_100,
    ],
  ] as const)("%s", (_, conditions, ms) => {
    expect(overlapBoundFor(conditions).ms).toBe(ms);
  });
});

describe("after faults are cleared an address must be announced", () => {
  const gone = {
    isHolderRunning: false,
    isMonitored: false,
    wasAnnounced: false,
    earlierCandidates: 0,
    wasRestored: false,
    leaseSeconds: 10,
  };
  test.each([
    ["within 2.3 s if the recorded process is running", { ...gone, isHolderRunning: true }, 2_300],
    ["within 3 s if the holder's speaker is detected as unresponsive", { ...gone, isMonitored: true }, 3_000],
    [
      "within 5.3 s if another node's announcement was trusted",
      { ...gone, isMonitored: true, wasAnnounced: true },
      5_300,
    ],
    ["after Lease expiry if no peer has ever had a reply from the holder", gone, 12_300],
    ["one second later by the second candidate", { ...gone, earlierCandidates: 1 }, 13_300],
    ["once all nodes have noticed an etcd restore", { ...gone, isHolderRunning: true, wasRestored: true }, 13_000],
  ] as const)("%s", (_, conditions, ms) => {
    expect(recoveryBoundFor(conditions).ms).toBe(ms);
  });
});

/**
 * Slack for frames, messages, API calls, clocks and announcement pacing. The tests add 5 % and once or twice this much.
 */
const SLACK_MS = 130;

/** Makes the node appear to announce the address for the given time, whatever its speaker decides. */
function forceAnnouncing(cluster: Cluster, node: string, forMs: number): void {
  const [process] = cluster.processes.get(node) ?? [];
  if (process === undefined) throw new Error(`no speaker runs on ${node}`);
  const { worker } = process;
  const isAnnouncing = worker.isAnnouncing.bind(worker);
  const untilMs = cluster.timeline.now + forMs;
  worker.isAnnouncing = (address) =>
    (address === ADDRESS && worker.isRunning && cluster.timeline.now < untilMs) || isAnnouncing(address);
  // Empty events, so that the invariants are checked at these times.
  for (const atMs of [0.1, forMs - 1, forMs]) cluster.timeline.after(atMs, () => {});
}

/** Injects a fault and clears it a millisecond later. */
function injectBriefFault(cluster: Cluster, inject: () => void, clear: () => void): void {
  inject();
  // An empty event, so that the invariants are checked during the fault.
  cluster.timeline.after(0.5, () => {});
  cluster.run(1);
  clear();
}

/** Rewrites the holder record as if another node had handed the address to the holder. */
function handOver({ cluster, holder, others: [from = ""] }: Scenario): void {
  const vip = vipOf(cluster);
  const { epoch } = vip.holder;
  cluster.api.compareAndSet(
    vip.meta.name,
    vip.meta.uid,
    epoch,
    "",
    { ...vip.holder, epoch: epoch + 1, from, reason: "hand-over-preferred" },
    holder,
  );
}

function pauseOtherBriefly({ cluster, others: [other = ""] }: Scenario): void {
  injectBriefFault(
    cluster,
    () => cluster.pause(other),
    () => cluster.resume(other),
  );
}

/** For each bound, the event after which a second node starts to announce as well. */
const OVERLAP_CASES: Readonly<Record<string, { readonly ms: number; readonly trigger: (scenario: Scenario) => void }>> =
  {
    healthy: { ms: 0, trigger: () => {} },
    "hand-over or fault": { ms: 1_200, trigger: pauseOtherBriefly },
    "hand-over or fault, with losses": {
      ms: 1_200 + 2_200,
      trigger: ({ cluster }) =>
        injectBriefFault(
          cluster,
          () => {
            cluster.network.loss = 0.01;
          },
          () => cluster.network.heal(),
        ),
    },
    "hand-over or fault, with late watches": {
      ms: 1_200 + 2_000,
      trigger: ({ cluster }) =>
        injectBriefFault(
          cluster,
          () => {
            cluster.api.laggingMs = 1;
          },
          () => {
            cluster.api.laggingMs = 0;
          },
        ),
    },
    "hand-over or fault, with a stalled main thread": {
      ms: 1_200 + 300,
      trigger: ({ cluster, others: [other = ""] }) => injectFault(cluster, "stuck-main", other, 300),
    },
  };

function runWith(name: string, forMs: number): readonly string[] {
  const scenario = settledCluster();
  const { cluster, others } = scenario;
  OVERLAP_CASES[name]?.trigger(scenario);
  forceAnnouncing(cluster, others[0] ?? "", forMs);
  cluster.run(forMs + 100);
  return cluster.invariants.violations.filter((violation) => violation.includes("overlap:"));
}

describe("an overlap longer than its bound is reported", () => {
  test.each(Object.entries(OVERLAP_CASES).map(([name, { ms }]) => [name, ms] as const))("%s: %i ms", (name, ms) => {
    expect(ms === 0 ? [] : runWith(name, ms)).toEqual([]);
    const [found = ""] = runWith(name, 1.05 * ms + SLACK_MS);
    expect(found).toContain(`at once for`);
    expect(found).toContain(`, ${name}: ${ms} ms`);
  });

  test("a hand-over in the record excuses an overlap only for the duration of a hand-over", () => {
    const scenario = settledCluster();
    handOver(scenario);
    scenario.cluster.run(1_200);
    forceAnnouncing(scenario.cluster, scenario.others[0] ?? "", 500);
    scenario.cluster.run(600);
    expect(scenario.cluster.invariants.violations[0]).toContain(", healthy: 0 ms");
  });

  test.each([
    ["the successor until its watch must have delivered the record", 0, 45, false],
    ["the successor no longer than that", 0, 100, true],
    ["no third node", 1, 45, true],
  ])("taking a hand-over back excuses %s", (_, index, forMs, isReported) => {
    const { cluster, holder, others } = settledCluster();
    const vip = vipOf(cluster);
    const handedOver = { ...vip, holder: { ...vip.holder, node: others[0] ?? "", from: holder } };
    const takenBack = { ...vip, holder: { ...vip.holder, epoch: 2, reason: "taken-back" } };
    cluster.invariants.onRecord(handedOver, takenBack, holder);
    forceAnnouncing(cluster, others[index] ?? "", forMs);
    cluster.run(200);
    expect(cluster.invariants.violations).toEqual(isReported ? [expect.stringContaining(", healthy: 0 ms")] : []);
  });

  test("two new holders that miss each other's announcements may overlap for 1200 ms", () => {
    // Neither node reaches the API server or receives announcements. The second candidate starts 100 ms after the
    // first.
    const { cluster, holder } = settledCluster({ mutation: { ignoresAnnouncements: true } });
    cluster.setApiUp(false);
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    // The second starts within 450 ms, depending on when between two probes the holder died.
    cluster.run(1_500);
    expect(cluster.invariants.violations).toEqual([]);
    expect(cluster.invariants.longestOverlapMs).toBeGreaterThan(1_000);
    for (const node of cluster.names) if (node !== holder) forceAnnouncing(cluster, node, 400);
    cluster.run(400);
    expect(cluster.invariants.violations[0]).toContain(", hand-over or fault: 1200 ms");
  });
});

/**
 * For each recovery bound, the state of the holder when faults are cleared, and how long the address may then stay
 * unannounced.
 */
const RECOVERY_CASES: Readonly<
  Record<string, { readonly ms: number; readonly trigger: (scenario: Scenario) => void }>
> = {
  "the recorded process runs": { ms: 2_300, trigger: () => {} },
  "speaker unresponsive": { ms: 3_000, trigger: ({ cluster, holder }) => cluster.kill(holder) },
  // Of the two other nodes, the second candidate may be the one that takes over.
  "Lease expiry": {
    ms: 12_300 + 1_000,
    trigger: ({ cluster, holder }) => {
      cluster.setApiUp(false);
      cluster.kill(holder);
    },
  },
  "etcd restored": {
    ms: 13_000,
    trigger: ({ cluster }) => cluster.api.rollBack(cluster.api.store.revisionAt(cluster.timeline.now), false),
  },
};

describe("a recovery slower than its bound is reported", () => {
  test.each(Object.entries(RECOVERY_CASES).map(([name, { ms }]) => [name, ms] as const))("%s: %i ms", (name, ms) => {
    const scenario = settledCluster();
    scenario.cluster.run(5_000);
    injectBriefFault(
      scenario.cluster,
      () => RECOVERY_CASES[name]?.trigger(scenario),
      () => scenario.cluster.heal(),
    );
    const late = (): readonly string[] =>
      scenario.cluster.invariants.violations.filter((violation) => violation.includes("recovery:"));
    for (const { worker } of [...scenario.cluster.processes.values()].flat()) worker.isAnnouncing = () => false;
    const marginMs = 0.05 * ms + 2 * SLACK_MS;
    // Empty events, so that the invariants are checked at these times.
    for (const atMs of [0.1, ms - 1, ms + marginMs - 1]) scenario.cluster.timeline.after(atMs, () => {});
    scenario.cluster.run(ms);
    expect(late()).toEqual([]);
    scenario.cluster.run(marginMs);
    expect(late()[0]).toContain(`after faults were cleared, ${name}: ${ms} ms`);
  });
});
