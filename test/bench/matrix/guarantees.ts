/** The guarantees of a row of the fault matrix, and pure functions that check a run against them. */

import type { ServiceName } from "./fixture.ts";
import type { RunResult } from "./run.ts";

/** Measurements that only some rows have. */
export interface Observations {
  /** The number of frames, over all addresses, that the victim sent under its old epoch after it resumed. */
  readonly stale?: number;
  /** The longest time in which two nodes replied for an address after the partition healed, in milliseconds. */
  readonly duplicateMs?: number;
  /** The most announcements of one address within ten seconds, while a foreign host claims it. */
  readonly defences?: number;
  /** How many of the addresses that the foreign host claims the victim never defended. */
  readonly undefended?: number;
  /** How many addresses another node took over before the victim's Node was NotReady. */
  readonly early?: number;
  /** The longest time in which a client without a cached entry got no reply for an address, in milliseconds. */
  readonly replyGapMs?: number;
  /** How many addresses another node took over although the victim's speaker was back within two seconds. */
  readonly needlessTakeovers?: number;
  /** The longest time without a reply for an address after the second node failed, in milliseconds. */
  readonly secondFailoverMs?: number;
  /** With markPodsNotReady, how often the controller marked a pod. */
  readonly marks?: number;
}

type FigureName = keyof Observations | "outageMs" | "lost" | "cut" | "verdicts";

export interface Guarantees {
  /**
   * Which addresses must have moved to another node. "local" means at most those of the two Services with policy Local.
   * If absent, anything is accepted.
   */
  readonly moved?: "all" | "none" | "local";
  /** The minimum and maximum of each measurement. Every listed measurement must be present. */
  readonly within: Ranges;
  /**
   * The stricter limits that docs/announcing.md states for an otherwise idle machine. Every benchmark run is checked
   * against them.
   */
  readonly goal?: Ranges;
}

type Ranges = Readonly<Partial<Record<FigureName, readonly [least: number, most: number]>>>;

const isLocal = (name: ServiceName): boolean => name.endsWith("-local");

function movedWrongly({ byService, moved }: RunResult, guarantees: Guarantees["moved"]): boolean {
  if (guarantees === "all") return moved.length !== Object.keys(byService).length;
  if (guarantees === "none") return moved.length > 0;
  return guarantees === "local" && !moved.every(isLocal);
}

/** Joins the failure details of the four Services. */
function failureDetails(byService: RunResult["byService"]): string {
  const all = Object.entries(byService).filter(([, { details }]) => details !== "");
  return all.map(([name, { details }]) => `${name} ${details}`).join("; ");
}

/** The worst of the four Services. */
export function worstOf({ byService }: Pick<RunResult, "byService">): RunResult["byService"][ServiceName] {
  const all = Object.values(byService);
  const worst = (of: (outcome: (typeof all)[number]) => number): number => Math.max(...all.map(of));
  return {
    outageMs: worst(({ outageMs }) => outageMs),
    lost: worst(({ lost }) => lost),
    cut: worst(({ cut }) => cut),
    udpMs: worst(({ udpMs }) => udpMs),
    details: failureDetails(byService),
  };
}

/** Returns the violations of a benchmark run, for which the goals are binding too. */
export function missedGoals(guarantees: Guarantees, result: RunResult): readonly string[] {
  return violatedGuarantees({ ...guarantees, within: { ...guarantees.within, ...guarantees.goal } }, result);
}

/** Returns a message for each guarantee that the run violated. */
export function violatedGuarantees(guarantees: Guarantees, result: RunResult): readonly string[] {
  const { details, ...worst } = worstOf(result);
  const figures: Readonly<Record<string, number | undefined>> = {
    ...worst,
    verdicts: result.verdicts,
    ...result.observations,
  };
  const ranges = Object.entries(guarantees.within).flatMap(([name, [least, most]]) => {
    const value = figures[name] ?? Number.NaN;
    return value >= least && value <= most ? [] : [`${name} is ${value}, expected ${least} to ${most}`];
  });
  const moves = movedWrongly(result, guarantees.moved)
    ? [`moved: ${result.moved.join(", ") || "none"}, expected: ${guarantees.moved}`]
    : [];
  const broken = [...moves, ...ranges, ...(result.wrongStatuses ?? []), ...(result.wrongMarks ?? [])];
  return broken.length > 0 && details !== "" ? [...broken, details] : broken;
}
