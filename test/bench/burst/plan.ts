/** Defines which bursts of new Services are measured, their names, and how rounds are summarised. */

import { requestKey, sumRequests } from "../api-requests.ts";
import { type Measurement, medianOf, percentile } from "../figures.ts";

export const SIZES: readonly number[] = [1_000, 10_000];
/**
 * What reacts to the Services: nothing ("bare"), a client without any logic ("ideal"), Berth, and Berth with foreign
 * hosts reported in the pool ("asked"). They take turns, so that none benefits from a quieter machine.
 */
const ACTORS = ["bare", "ideal", "berth", "asked"] as const;
export type Actor = (typeof ACTORS)[number];

/** The size of the burst with foreign hosts, which is compared with the same burst without them. */
const FOREIGN_HOSTS_SIZE = 1_000;
export const RESTART_SIZE = 10_000;
export const RESTART = `restart/${RESTART_SIZE}`;

export const IDLE = "rest/controller";

export function burstName(actor: Actor, size: number): string {
  return actor === "berth" ? `burst/${size}` : `burst/${actor}/${size}`;
}

export const burstNames: readonly string[] = [
  ...SIZES.flatMap((size) => ACTORS.filter((actor) => isMeasured(actor, size)).map((actor) => burstName(actor, size))),
  RESTART,
  IDLE,
];

function isMeasured(actor: Actor, size: number): boolean {
  return actor !== "asked" || size === FOREIGN_HOSTS_SIZE;
}

/**
 * The actors whose burst of this size must run. A ratio needs its denominator; a restart needs a burst of Berth before
 * it.
 */
export function actorsFor(size: number, wanted: ReadonlySet<string>): readonly Actor[] {
  const berth = wanted.has(burstName("berth", size));
  const restarts = size === RESTART_SIZE && wanted.has(RESTART);
  const asked = wanted.has(burstName("asked", size));
  return ACTORS.filter((actor) => {
    if (wanted.has(burstName(actor, size))) return true;
    return { bare: berth, ideal: berth || asked, berth: restarts || asked, asked }[actor];
  });
}

/** The API server's count of write requests, by `verb group/resource/subresource`, excluding Leases. */
export type Writes = Readonly<Record<string, number>>;

const WRITING: ReadonlySet<string> = new Set(["POST", "PUT", "PATCH", "APPLY", "DELETE", "DELETECOLLECTION"]);

export function countWrites(metrics: string): Writes {
  return sumRequests(metrics, ({ verb, group, resource, subresource }) =>
    WRITING.has(verb) && resource !== "leases" ? requestKey(verb, group, resource, subresource) : undefined,
  );
}

/** Returns the writes between two counts, omitting resources without any. */
export function writesBetween(before: Writes, after: Writes): Writes {
  const changed = Object.entries(after).map(([key, count]) => [key, count - (before[key] ?? 0)] as const);
  return Object.fromEntries(changed.filter(([, count]) => count !== 0));
}

/** Sums all writes, or those whose key is accepted. */
export function sumOf(writes: Writes, accept: (key: string) => boolean = () => true): number {
  return Object.entries(writes).reduce((sum, [key, count]) => sum + (accept(key) ? count : 0), 0);
}

/** Request counts by `verb resource`, including reads. */
export type RequestCounts = Readonly<Record<string, number>>;

/** Counts the lines of an audit log (audit.k8s.io/v1), one event each. */
export function countRequests(lines: readonly string[]): RequestCounts {
  const counts: Record<string, number> = {};
  for (const line of lines) {
    const { verb, objectRef = {}, requestURI } = JSON.parse(line);
    const what = [objectRef.apiGroup, objectRef.resource ?? requestURI, objectRef.subresource];
    const key = `${verb} ${what.filter((part) => part !== undefined).join("/")}`;
    counts[key] = (counts[key] ?? 0) + 1;
  }
  return counts;
}

const isOfLease = (key: string): boolean => key.endsWith(" coordination.k8s.io/leases");

/**
 * Counts all requests except Lease requests and restarted watches. Writes and Lease requests are also reported
 * separately.
 */
export function summariseIdle(round: { readonly requests: RequestCounts; readonly seconds: number }): Measurement {
  const { requests, seconds } = round;
  const others = sumOf(requests, (key) => !isOfLease(key) && !key.startsWith("watch "));
  const writes = sumOf(requests, (key) => !isOfLease(key) && !/^(get|list|watch) /.test(key));
  const watches = sumOf(requests, (key) => key.startsWith("watch "));
  return { samples: [others], also: { writes, watches, leases: sumOf(requests, isOfLease), seconds } };
}

/** One burst. */
export interface Round {
  readonly seconds: number;
  /** Milliseconds from each create response until the address was seen. Empty if nothing assigns addresses. */
  readonly latenciesMs: readonly number[];
  readonly writes: Writes;
  /** The CPU time of the process that assigned the addresses, in seconds. */
  readonly cpuS: number;
}

const rounded = (value: number, digits: number): number => Number(value.toFixed(digits));

/** Returns the medians of the rounds' times, p50 and p99, and the writes per Service. */
export function summariseBurst(
  rounds: readonly Round[],
  size: number,
  others: Partial<Record<Actor, number | undefined>>,
): Measurement {
  const samples = rounds.map(({ seconds }) => seconds);
  const value = medianOf(rounds, ({ seconds }) => seconds);
  const median = (share: number): number =>
    rounded(
      medianOf(rounds, ({ latenciesMs }) => percentile(latenciesMs, share)),
      1,
    );
  const written = (accept: (key: string) => boolean): number => medianOf(rounds, ({ writes }) => sumOf(writes, accept));
  const waits = rounds.some(({ latenciesMs }) => latenciesMs.length > 0);
  // The targets differ by 0.01 or less, so two digits would hide whether a run meets one.
  const ratio = (name: string, actor: Actor): Record<string, number> => {
    const other = others[actor];
    return other === undefined ? {} : { [name]: rounded(value / other, 3) };
  };
  return {
    samples,
    also: {
      value: rounded(value, 3),
      p50: waits ? median(0.5) : rounded(value, 3),
      p99: waits ? median(0.99) : rounded(percentile(samples, 0.99), 3),
      max: rounded(Math.max(...samples), 3),
      perSecond: Math.round(size / value),
      ...ratio("ratioToBare", "bare"),
      ...ratio("ratioToIdeal", "ideal"),
      ...ratio("ratioToBerth", "berth"),
      ...(waits
        ? {
            cpuMs: rounded((medianOf(rounds, ({ cpuS }) => cpuS) * 1_000) / size, 2),
            writesPerAddress: rounded(
              written((key) => key.includes("virtualips") || key.includes("services/status")) / size,
              2,
            ),
            poolWrites: written((key) => key.includes("ippools")),
            events: written((key) => key.includes("events")),
          }
        : {}),
    },
  };
}

/** Adds up the values of one metric, of those lines that contain `label` (Prometheus text format). */
export function sumOfMetric(metrics: string, name: string, label = ""): number {
  const lines = metrics.split("\n").filter((line) => /^[{ ]/.test(line.slice(name.length)) && line.startsWith(name));
  const wanted = lines.filter((line) => line.includes(label));
  return wanted.reduce((total, line) => total + Number(line.slice(line.lastIndexOf(" ") + 1)), 0);
}
