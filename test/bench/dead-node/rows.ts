/** The rows of the fault matrix in which a node dies with one of a Service's two pods. */
import { SHORT_OUTAGE_MS } from "./outage.ts";
import type { Failures } from "./requests.ts";

/** Upper limits in milliseconds, by the names of the figures in `missedLimits`. */
type Limits = Readonly<Partial<Record<"cluster" | "local" | "return", number>>>;

export interface DeadNodeRow {
  readonly name: string;
  /**
   * - `holder`: holds both addresses.
   * - `controller`: holds both addresses, and runs the active controller.
   * - `other`: holds no address.
   * - `bgp`: is a next hop, with BFD, in a cluster without a layer 2 pool.
   */
  readonly victim: "holder" | "controller" | "other" | "bgp";
  readonly markPods: boolean;
  readonly downMs: number;
  readonly runs: number;
  /** The limits that must hold on a loaded machine. */
  readonly within: Limits;
  /** The stricter limits for each benchmark run, and for the median of `cluster`. */
  readonly goal: Limits & { readonly median?: number };
}

export interface DeadNodeResult {
  readonly failures: Readonly<Record<"cluster" | "local", Failures>>;
  readonly returnMs: number;
  readonly nodeReadyMs: number;
  /** How often the controller marked a pod as not ready. */
  readonly marks: number;
  readonly wrongMarks: readonly string[];
}

const VICTIMS = ["holder", "controller", "other", "bgp"] as const;
const GOAL_MS = { holder: 2_000, controller: 2_000, other: 2_500, bgp: 15_000 } as const;

function marked(victim: DeadNodeRow["victim"]): DeadNodeRow {
  const limitMs = GOAL_MS[victim];
  const median = victim === "holder" || victim === "controller" ? { median: 1_000 } : {};
  return {
    name: `dead-node/marked/${victim}`,
    victim,
    markPods: true,
    downMs: SHORT_OUTAGE_MS,
    runs: 20,
    within: { cluster: 2 * limitMs, local: 3_000, return: 40_000 },
    goal: { cluster: limitMs, local: limitMs, return: 20_000, ...median },
  };
}

/** With policy Cluster, requests fail until Kubernetes marks the Node as not ready. */
function unmarked(victim: DeadNodeRow["victim"]): DeadNodeRow {
  const within = { cluster: 90_000, local: 3_000, return: 60_000 };
  return { ...marked(victim), name: `dead-node/default/${victim}`, markPods: false, runs: 3, within, goal: {} };
}

const longOutage = { downMs: 300_000, runs: 1 };

export const deadNodeRows: readonly DeadNodeRow[] = [
  ...VICTIMS.map(marked),
  { ...marked("holder"), ...longOutage, name: "dead-node/5m/marked" },
  ...VICTIMS.map(unmarked),
  { ...unmarked("holder"), ...longOutage, name: "dead-node/5m/default" },
];

/** Returns a message for each limit that the run exceeded, and for wrong or missing marks. */
export function missedLimits(row: DeadNodeRow, limits: Limits, result: DeadNodeResult): readonly string[] {
  const { failures, returnMs, nodeReadyMs, marks, wrongMarks } = result;
  const figures = {
    cluster: failures.cluster.lastFailedMs,
    local: failures.local.lastFailedMs,
    // A pod cannot stay ready on a NotReady Node, whose kubelet first waits out a random back-off of up to a minute.
    return: returnMs - nodeReadyMs,
  };
  const late = (["cluster", "local", "return"] as const)
    .filter((name) => figures[name] > (limits[name] ?? Number.POSITIVE_INFINITY))
    .map((name) => `${name} is ${Math.round(figures[name])} ms, expected at most ${limits[name]}`);
  return [
    ...late,
    ...(failures.cluster.failed === 0 ? ["no request reached the dead pod"] : []),
    ...(marks > 0 === row.markPods ? [] : [`${marks} pods were marked`]),
    ...wrongMarks,
  ];
}

export function formatResult({ failures, returnMs, nodeReadyMs, marks }: DeadNodeResult): string {
  const services = Object.entries(failures).map(
    ([name, { failed, lastFailedMs, failedAfterReturn }]) =>
      `${name} ${failed} failed until ${Math.round(lastFailedMs)} ms, ${failedAfterReturn} after the return`,
  );
  const recovery = `the Node was Ready after ${nodeReadyMs} ms, and the pod served after ${Math.round(returnMs)} ms`;
  return [...services, `${marks} marked`, recovery].join("; ");
}
