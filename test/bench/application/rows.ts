/** The faults that the application meets, and the goals for each run. */
import { sum } from "../figures.ts";
import type { PathResult } from "./outage.ts";

export interface ApplicationRow {
  readonly name: string;
  /** Of avoidDeadNodes. `true` is for comparison, and has no goals. */
  readonly setting: true | "all";
  readonly servers: 1 | 3;
  /** "agent" and "leader" (of etcd) hold the addresses. "other" is an agent that holds none. */
  readonly victim: "agent" | "leader" | "other";
  /** A burst fills Traefik's pool with idle connections to the victim's pods. */
  readonly hasBurst?: true;
  readonly traefikFlags?: readonly string[];
}

export interface ApplicationResult {
  readonly paths: readonly PathResult[];
  /** The connections from the live Traefik pods to the victim's pods, just after the fault. */
  readonly pooled: number;
}

const LAST_SLOW_MAX_MS = 8_000;
const all = { setting: "all", servers: 1 } as const;
const burst = { ...all, victim: "other", hasBurst: true } as const;

export const applicationRows: readonly ApplicationRow[] = [
  { ...all, name: "application/all/agent", victim: "agent" },
  { ...all, name: "application/all/other", victim: "other" },
  { ...all, name: "application/all/only-server", victim: "leader" },
  { ...all, name: "application/all/leader-of-three", victim: "leader", servers: 3 },
  { ...burst, name: "application/burst/default" },
  {
    ...burst,
    name: "application/burst/idle-1s",
    traefikFlags: ["--serverstransport.forwardingtimeouts.idleconntimeout=1s"],
  },
  { name: "application/true/only-server", setting: true, servers: 1, victim: "leader" },
];

/** Returns a message for each goal that the run missed. */
export function missedGoals(row: ApplicationRow, { paths, pooled }: ApplicationResult): readonly string[] {
  if (row.setting !== "all") return [];
  const newFailures = (method: PathResult["method"]) =>
    sum(paths.filter((path) => path.method === method).map(({ failed, failedInFlight }) => failed - failedInFlight));
  const lastSlowMs = Math.max(...paths.map((path) => path.lastSlowMs));
  const limits = [
    ["failed new GETs", newFailures("GET"), 0],
    // A proxy may not repeat a POST that it has sent on an open connection.
    ["failed new POSTs", newFailures("POST"), pooled],
    ["failures after the return", sum(paths.map(({ failedAfterReturn }) => failedAfterReturn)), 0],
    ["ms until the last slow request", lastSlowMs, row.hasBurst ? Number.POSITIVE_INFINITY : LAST_SLOW_MAX_MS],
  ] as const;
  return [
    ...limits.flatMap(([what, figure, max]) => (figure > max ? `${figure} ${what}, expected at most ${max}` : [])),
    ...(paths.some(({ failed, slow }) => failed + slow > 0) ? [] : ["no request reached the dead node"]),
  ];
}
