/** The rows of the fault matrix in which a node dies with one of a Service's pods. */
import type { Berth } from "../../e2e/berth.ts";
import { REQUESTS_PER_SECOND } from "./clients.ts";
import { type NodeFault, reboot, shutDownSpeaker } from "./faults.ts";
import { SHORT_OUTAGE_MS, UNAIDED_OUTAGE_MS } from "./outage.ts";
import type { Failures } from "./requests.ts";

/** Upper limits, by the names of the figures in `missedLimits`. */
type Limits = Readonly<Partial<Record<Duration | "failed" | "failedNew" | "failedAfterReturn", number>>>;
type Duration = "clusterMs" | "localMs" | "slowestMs" | "returnMs" | "udpMs" | "resetMs";

export interface DeadNodeRow {
  readonly name: string;
  /**
   * The Services have two pods, and the control plane has its own host:
   * - `holder`: holds the addresses.
   * - `controller`: holds the addresses, and runs the active controller.
   * - `other`: holds no address.
   * - `bgp`: is a next hop, with BFD, in a cluster without a layer 2 pool.
   *
   * Each of the three nodes has a pod, and the victim holds the addresses:
   * - `only-server`: runs the whole control plane.
   * - `leader-of-three`: leads etcd, and all nodes are servers.
   */
  readonly victim: "holder" | "controller" | "other" | "bgp" | "only-server" | "leader-of-three";
  /** "marked" has markPodsNotReady, and "steered" has avoidDeadNodes. */
  readonly setting: "default" | "marked" | "steered";
  readonly servers: 0 | 1 | 3;
  /** With more than three, each has a pod. */
  readonly nodes: number;
  readonly fault?: (berth: Berth, node: string) => NodeFault;
  readonly downMs: number;
  /** Whether the benchmark's last run lasts at least 150 s. */
  readonly hasLongRun: boolean;
  readonly runs: number;
  /** The limits that must hold on a loaded machine. */
  readonly within: Limits;
  /** The stricter limits for each benchmark run, and for the median of `clusterMs`. */
  readonly goal: Limits & { readonly median?: number };
}

export interface DeadNodeResult {
  /** `ipv6` is a second Service with the policy Cluster, which only the steered rows have. */
  readonly failures: Readonly<Record<"cluster" | "local", Failures> & { ipv6?: Failures }>;
  readonly returnMs: number;
  readonly nodeReadyMs: number;
  readonly udpMs: number;
  readonly resetMs: number;
  readonly errorsAfterReturn: readonly string[];
  /** How often the controller marked a pod as not ready. */
  readonly marks: number;
  readonly wrongMarks: readonly string[];
  /** A message for each address whose Announced condition disagreed with the network, during the outage or after it. */
  readonly wrongStatuses: readonly string[];
}

type Victim = DeadNodeRow["victim"];
const AGENTS = ["holder", "controller", "other", "bgp"] as const;
const SERVERS = ["only-server", "leader-of-three"] as const;
const GOAL_MS = { holder: 2_000, controller: 2_000, other: 2_500, bgp: 15_000 } as const;
const FAILED_IN_80_S = (80 * REQUESTS_PER_SECOND) / 2;
/** In a run of 150 s or more, reused source ports fail for two more minutes. Without recovery, 3,750 would fail. */
const FAILED_IN_LONG_RUN = 3_000;

function rowFor(setting: DeadNodeRow["setting"], victim: Victim) {
  const servers = victim === "only-server" ? 1 : victim === "leader-of-three" ? 3 : 0;
  return { name: `dead-node/${setting}/${victim}`, victim, setting, servers, nodes: 3, hasLongRun: true } as const;
}

/** A router rehashes when a next hop returns, which can reset the request that is in flight at that moment. */
function afterReturn(victim: Victim): Limits {
  return { failedAfterReturn: victim === "bgp" ? 2 : 0 };
}

function marked(victim: (typeof AGENTS)[number]): DeadNodeRow {
  const limitMs = GOAL_MS[victim];
  const median = victim === "holder" || victim === "controller" ? { median: 1_000 } : {};
  const failed = (2 * limitMs * REQUESTS_PER_SECOND) / 1_000;
  return {
    ...rowFor("marked", victim),
    downMs: victim === "bgp" ? 2 * SHORT_OUTAGE_MS : SHORT_OUTAGE_MS,
    runs: 20,
    within: { clusterMs: 2 * limitMs, localMs: 3_000, failed, returnMs: 40_000, ...afterReturn(victim) },
    goal: { clusterMs: limitMs, localMs: limitMs, returnMs: 20_000, ...median },
  };
}

/**
 * With policy Cluster, half of the requests fail until Kubernetes marks the Node as not ready. So many source ports are
 * then bound to the dead pod that failures have no clear end. The limit is therefore the count for 80 s.
 */
function unaided(victim: Victim, failed = FAILED_IN_80_S): DeadNodeRow {
  const within = { failed, localMs: 3_000, returnMs: 60_000, ...afterReturn(victim) };
  return {
    ...rowFor("default", victim),
    downMs: UNAIDED_OUTAGE_MS,
    runs: 3,
    within,
    goal: { failed: FAILED_IN_LONG_RUN },
  };
}

/** The control plane fails over slowly or not at all, so failures have no limit until the node returns. */
function withoutControlPlane(setting: "default" | "marked", victim: Victim): DeadNodeRow {
  const within = { localMs: 3_000, failedAfterReturn: 0 };
  return { ...rowFor(setting, victim), downMs: UNAIDED_OUTAGE_MS, runs: 1, within, goal: {} };
}

function steered(victim: Victim): DeadNodeRow {
  const within = { failedNew: 0, failedAfterReturn: 0 };
  const goal = { slowestMs: 3_500, udpMs: 2_500, resetMs: 10_000 };
  return { ...rowFor("steered", victim), downMs: SHORT_OUTAGE_MS, runs: 10, within, goal };
}

function returning(name: string, victim: Victim, outage: Pick<DeadNodeRow, "downMs" | "fault">): DeadNodeRow {
  return { ...steered(victim), ...outage, name: `dead-node/return/${name}`, runs: 3, hasLongRun: false };
}

const longOutage = { downMs: 300_000, runs: 1 };

export const deadNodeRows: readonly DeadNodeRow[] = [
  ...AGENTS.map(marked),
  { ...marked("holder"), ...longOutage, name: "dead-node/5m/marked" },
  ...AGENTS.map((victim) => unaided(victim)),
  { ...unaided("holder", FAILED_IN_LONG_RUN), ...longOutage, name: "dead-node/5m/default" },
  ...(["holder", "other", ...SERVERS] as const).map(steered),
  { ...steered("other"), name: "dead-node/steered/six-nodes", nodes: 6 },
  { ...steered("other"), name: "dead-node/steered/after-shutdown", fault: shutDownSpeaker },
  returning("5s", "holder", { downMs: 5_000 }),
  returning("reboot", "holder", { downMs: SHORT_OUTAGE_MS, fault: reboot }),
  returning("server-reboot", "only-server", { downMs: SHORT_OUTAGE_MS, fault: reboot }),
  returning("5m", "only-server", longOutage),
  ...SERVERS.flatMap((victim) => [withoutControlPlane("default", victim), withoutControlPlane("marked", victim)]),
];

/** Returns a message for each limit that the run exceeded, for wrong or missing marks, and for wrong statuses. */
export function missedLimits(row: DeadNodeRow, limits: Limits, result: DeadNodeResult): readonly string[] {
  const { failures, returnMs, nodeReadyMs, udpMs, resetMs, marks, wrongMarks, wrongStatuses } = result;
  const worst = (figure: (one: Failures) => number): number => Math.max(...Object.values(failures).map(figure));
  const figures: Required<Limits> = {
    clusterMs: failures.cluster.outageMs,
    localMs: failures.local.lastFailedMs,
    failed: worst(({ failed }) => failed),
    failedNew: worst(({ failed, failedInFlight }) => failed - failedInFlight),
    slowestMs: worst(({ slowestMs }) => slowestMs),
    failedAfterReturn: worst(({ failedAfterReturn }) => failedAfterReturn),
    // A pod cannot stay ready on a NotReady Node, whose kubelet first waits out a random back-off of up to a minute.
    returnMs: returnMs - nodeReadyMs,
    udpMs,
    resetMs,
  };
  const exceeded = (Object.entries(figures) as [keyof Limits, number][])
    .filter(([name, figure]) => figure > (limits[name] ?? Number.POSITIVE_INFINITY))
    .map(([name, figure]) => `${name} is ${Math.round(figure)}, expected at most ${limits[name]}`);
  const expectsMarks = row.setting === "marked";
  return [
    ...exceeded,
    ...(worst(({ failed, slow }) => failed + slow) === 0 ? ["no request reached the dead node"] : []),
    ...(marks > 0 === expectsMarks || (expectsMarks && row.servers > 0) ? [] : [`${marks} pods were marked`]),
    ...wrongMarks,
    ...wrongStatuses,
  ];
}

export function formatResult(result: DeadNodeResult): string {
  const { failures, returnMs, nodeReadyMs, udpMs, resetMs, marks, errorsAfterReturn } = result;
  const services = Object.entries(failures).map(([name, one]) => {
    const [outageMs, lastMs, slowestMs] = [one.outageMs, one.lastFailedMs, one.slowestMs].map(Math.round);
    const failed = `${one.failed} of ${one.sent} failed (${one.failedInFlight} in flight) for ${outageMs} ms, the last at ${lastMs} ms`;
    return `${name} ${failed}, ${one.slow} slow (up to ${slowestMs} ms), ${one.failedAfterReturn} failed after the return`;
  });
  const recovery = `the Node was Ready after ${nodeReadyMs} ms, and the pod served after ${Math.round(returnMs)} ms`;
  const flows = udpMs > 0 ? [`UDP resumed after ${Math.round(udpMs)} ms, and TCP after ${Math.round(resetMs)} ms`] : [];
  return [...services, ...flows, `${marks} marked`, recovery, ...errorsAfterReturn].join("; ");
}
