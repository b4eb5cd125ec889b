/** The line of candidates for an address as it stands now: who comes next, and which place this node has in it. */
import type { Candidate } from "../candidates/order.ts";
import { FRAMES_PER_SECOND } from "../frames/announcer.ts";
import { pathKey } from "../neighbours/path.ts";
import { TIMES } from "../times.ts";
import { type ElectionContext, scheduleWake } from "./draft.ts";
import type { AddressState } from "./state.ts";

/** Who comes next: the best candidate that is another node and was not skipped. */
export function bestSuccessor(context: ElectionContext): Candidate | undefined {
  return availableSuccessors(context)[0];
}

/** Every other candidate that is not passed over, best first. */
export function availableSuccessors(context: ElectionContext): readonly Candidate[] {
  const skipped = context.state.skippedNodes
    .filter((entry) => entry.untilMs > context.now)
    .map((candidate) => candidate.node);
  return responsiveCandidates(context, context.view.node).filter((candidate) => !skipped.includes(candidate.node));
}

/** The candidates without a node, and without those that the wire finds silent (E7). */
export function responsiveCandidates(context: ElectionContext, exceptNode: string): readonly Candidate[] {
  const { ordered, eligibility } = context.placement;
  // A node that has to give the address up is no candidate any more, and still knows from where it answers, or would, who is dead there.
  const interfaceName =
    ownCandidate(context)?.interface ?? context.state.announcing?.interface ?? eligibility.usable[0]?.interface;
  if (context.view.verdicts.size === 0 || interfaceName === undefined)
    return ordered.filter((candidate) => candidate.node !== exceptNode);
  return ordered.filter((candidate) => {
    const verdict = context.view.verdicts.get(pathKey(candidate.node, interfaceName));
    const isUnresponsive = verdict?.actionable === true && verdict.kind !== "addresses";
    return candidate.node !== exceptNode && !isUnresponsive;
  });
}

export function ownCandidate(context: ElectionContext): Candidate | undefined {
  return context.placement.ordered.find((candidate) => candidate.node === context.view.node);
}

/**
 * This node hears nobody where it would answer, and another candidate does: whatever nobody has is for that one to take (E1). So hosts are answered within
 * 10 s, whenever the port broke, on a segment of up to some thirty stations and as long as the API server is there.
 */
export function isIsolated(context: ElectionContext): boolean {
  return ownCandidate(context)?.isolated === true;
}

/** Place in the queue among the living candidates other than `without`; -1 for a node that is none. */
export function ownRankWithout(context: ElectionContext, exceptNode: string): number {
  return responsiveCandidates(context, exceptNode).findIndex((candidate) => candidate.node === context.view.node);
}

/**
 * The same for an address that nobody has had yet: while anybody hears, whoever has heard nobody stands in no line (E1). All have just begun to
 * listen with the first address of all, and who hears somebody first must not come first: the others' Leases say so a moment later.
 */
export function ownRankForUnheldAddress(context: ElectionContext): number {
  const all = responsiveCandidates(context, "");
  const sinceMs =
    context.view.connectivity.get(ownCandidate(context)?.interface ?? "")?.sinceMs ?? Number.NEGATIVE_INFINITY;
  const isSettling = context.now < sinceMs + TIMES.startupSettleMs;
  const connected = all.filter(
    (candidate) => candidate.hasConnectivity === true || (isSettling && candidate.hasConnectivity === undefined),
  );
  return (connected.length > 0 ? connected : all).findIndex((candidate) => candidate.node === context.view.node);
}

/** Whether the node can announce one more in time; asks for a tick a little later if not. */
export function hasAnnounceBudget(context: ElectionContext, node: string): boolean {
  if ((context.view.handOversInFlight.get(node) ?? 0) < (TIMES.announceBudgetMs * FRAMES_PER_SECOND) / 1_000)
    return true;
  scheduleWake(context, context.now + TIMES.announceBudgetMs / 2);
  return false;
}

/**
 * The node that the address is on its way to: the one that it is being handed to while this one still answers, or `own` while it announces
 * what another one hands over; undefined when it is not.
 */
export function handOverTarget(
  { announcing, handOver, task, unrecorded, record }: AddressState,
  ownNode: string,
  now: number,
): string | undefined {
  if (announcing === undefined) return undefined;
  const from = unrecorded?.from ?? (record?.node === ownNode ? record.from : "");
  if (from !== "" && now < announcing.sinceMs + TIMES.announceBudgetMs) return ownNode;
  return handOver?.to ?? (task.kind === "write" && task.action === "hand-over" ? task.to : undefined);
}
