/** Defines the responder's figures, and how the rounds of each are summarised. */
import { type Measurement, medianOf, tenths } from "../figures.ts";

/**
 * The kind of request: broadcast ARP; a multicast solicitation, as for first resolution; a unicast solicitation, as for
 * a reachability check; or broadcast ARP for an address that a kernel owns.
 */
export type RequestKind = "arp" | "nd" | "nd-unicast" | "kernel";

/** A workload: the kind of request, how many are in flight, and for how many addresses. */
export interface Workload {
  readonly name: string;
  readonly kind: RequestKind;
  readonly inFlight: number;
  readonly addresses: number;
}

/** The default number of addresses per family, for figures that name no other. */
export const ADDRESSES = 1_000;
const OTHER_ADDRESSES = [1, 10_000];
const IN_FLIGHT = [1, 64, 512];

/** Ordered so that figures that are compared are measured within seconds of each other. */
export const workloads: readonly Workload[] = [
  ...IN_FLIGHT.flatMap((inFlight) =>
    (["kernel", "arp", "nd", "nd-unicast"] as const).map((kind) => ({
      name: `responder/${kind}/${inFlight}`,
      kind,
      inFlight,
      addresses: kind === "kernel" ? 1 : ADDRESSES,
    })),
  ),
  ...OTHER_ADDRESSES.flatMap((addresses) =>
    IN_FLIGHT.flatMap((inFlight) =>
      (["arp", "nd", "nd-unicast"] as const).map((kind) => ({
        name: `responder/${kind}/${inFlight}/${addresses}`,
        kind,
        inFlight,
        addresses,
      })),
    ),
  ),
];

/** Returns the workloads for a speaker with this many addresses. The kernel's run with the default number. */
export function workloadsFor(addresses: number, wanted: ReadonlySet<string>): readonly Workload[] {
  const here = (one: Workload): boolean =>
    one.kind === "kernel" ? addresses === ADDRESSES : one.addresses === addresses;
  return workloads.filter((one) => here(one) && wanted.has(one.name));
}

export const SIZES: readonly number[] = [ADDRESSES, ...OTHER_ADDRESSES];

export function memoryName(addresses: number): string {
  return addresses === ADDRESSES ? "responder/memory" : `responder/memory/${addresses}`;
}

/** The figures that are measured only with the default number of addresses. */
export const SINGLE = {
  generator: "responder/generator",
  cpu: "responder/cpu",
  heap: "responder/heap",
  blocked: "responder/blocked",
} as const;

export const responderNames: readonly string[] = [
  ...Object.values(SINGLE),
  ...workloads.map(({ name }) => name),
  ...SIZES.map(memoryName),
];

/** The generator's result for one round. */
export interface Round {
  readonly replies: number;
  readonly lost: number;
  readonly perSecond: number;
  readonly p50Us: number;
  readonly p99Us: number;
  /** The whole speaker's CPU time during the round, in seconds. Undefined if the kernel replied. */
  readonly cpuS?: number;
}

const roundedMedian = (rounds: readonly Round[], of: (round: Round) => number): number => tenths(medianOf(rounds, of));

/**
 * Returns the replies per second, and the medians of latency and of replies per CPU second. The latter is the rate that
 * one dedicated CPU would reach.
 */
export function summary(rounds: readonly Round[]): Measurement {
  const timed = rounds.filter(({ cpuS }) => cpuS !== undefined && cpuS > 0);
  const perCpuSecond = roundedMedian(timed, ({ replies, cpuS = Number.NaN }) => replies / cpuS);
  return {
    samples: rounds.map(({ perSecond }) => perSecond),
    also: {
      p50Us: roundedMedian(rounds, ({ p50Us }) => p50Us),
      p99Us: roundedMedian(rounds, ({ p99Us }) => p99Us),
      lost: rounds.reduce((sum, { lost }) => sum + lost, 0),
      ...(timed.length === 0 ? {} : { perCpuSecond: Math.round(perCpuSecond) }),
    },
  };
}
