/**
 * Exhaustive testing of a small cluster (three nodes, two addresses): every sequence of up to four steps out of crash,
 * freeze, partition, API outage and heal, on each node.
 */
import { describe, expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { injectFault } from "../faults.ts";
import { allViolations, FOR_LONG_MS } from "../fixtures.ts";
import { converge } from "../random/random-run.ts";
import { Cluster } from "../world/cluster.ts";

/**
 * Long enough for failure detection and a take-over, but short enough that the next fault sometimes interrupts them.
 */
const SPACING_MS = 700;

const LENGTH_MAX = IS_FULL ? 4 : 1;
/** The minimum number of sequences per test. Fewer would mean that the enumeration is broken. */
const SEQUENCES_MIN = IS_FULL ? 80 : 0;

interface Step {
  readonly fault: "crash" | "freeze" | "partition" | "api-down" | "heal";
  /** Empty for steps that affect the whole cluster. */
  readonly node: string;
}

const NODES = ["n1", "n2", "n3"] as const;

/** Each node fault on each node, plus the two cluster-wide steps. */
const STEPS: readonly Step[] = [
  ...(["crash", "freeze", "partition"] as const).flatMap((fault) => NODES.map((node): Step => ({ fault, node }))),
  { fault: "api-down", node: "" },
  { fault: "heal", node: "" },
];

/** Yields every sequence of exactly `length` steps that begins with `first` and has no redundant step. */
function* sequences(first: Step, length: number): Generator<readonly Step[]> {
  if (length === 1) {
    if (first.fault !== "heal") yield [first];
    return;
  }
  for (const head of sequences(first, length - 1)) {
    for (const step of STEPS) if (!isRedundant(head, step)) yield [...head, step];
  }
}

/** Healing a healthy cluster or repeating an active fault changes nothing, so a shorter sequence already covers it. */
function isRedundant(head: readonly Step[], step: Step): boolean {
  const healedAt = head.findLastIndex((earlier) => earlier.fault === "heal");
  const activeFaults = head.slice(healedAt + 1);
  if (step.fault === "heal") return activeFaults.length === 0;
  const isDead = activeFaults.some((earlier) => earlier.fault === "crash" && earlier.node === step.node);
  if (isDead && (step.fault === "crash" || step.fault === "freeze")) return true;
  return activeFaults.some((earlier) => earlier.fault === step.fault && earlier.node === step.node);
}

/**
 * Runs the sequence, heals the cluster and returns the violations. `retiredNodes` adds nodes that are permanently off
 * and whose Leases have expired.
 */
function runSequence(steps: readonly Step[], retiredNodes = 0): readonly string[] {
  const cluster = new Cluster({ nodes: 3 + retiredNodes, addresses: 2, hosts: false });
  cluster.run(4_500);
  for (const node of cluster.names.slice(3)) cluster.retire(node);
  if (retiredNodes > 0) cluster.run(15_000);
  for (const { fault, node } of steps) {
    if (fault === "heal") cluster.heal();
    else injectFault(cluster, fault, node, FOR_LONG_MS);
    cluster.run(SPACING_MS);
  }
  cluster.heal();
  converge(cluster);
  const description = steps
    .map((earlier) => `${earlier.fault}${earlier.node === "" ? "" : ` ${earlier.node}`}`)
    .join(", ");
  return allViolations(cluster).map((violation) => `${description}: ${violation}`);
}

/** The sequences of up to `lengthMax` steps that begin with `first`. */
function sequencesUpTo(first: Step, lengthMax: number): readonly (readonly Step[])[] {
  return Array.from({ length: lengthMax }, (_, index) => [...sequences(first, index + 1)]).flat();
}

describe.each(STEPS.filter(({ fault }) => fault !== "heal"))("$fault $node first", (first) => {
  test("the invariants hold for every short fault sequence", () => {
    const all = sequencesUpTo(first, LENGTH_MAX);
    expect(all.length).toBeGreaterThan(SEQUENCES_MIN);
    expect(all.flatMap((steps) => runSequence(steps)).slice(0, 5)).toEqual([]);
  });

  // If those two counted towards the quorum, the others would have no majority. One step shorter, because each
  // sequence takes longer.
  test("they also hold when two of five nodes are permanently off", () => {
    const all = sequencesUpTo(first, Math.max(1, LENGTH_MAX - 1));
    expect(all.flatMap((steps) => runSequence(steps, 2)).slice(0, 5)).toEqual([]);
  });
});
