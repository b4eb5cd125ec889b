/** Queries on the current candidate order of an address: which node is next, and where this node ranks. */
import type { Candidate } from "../candidates/order.ts";
import { FRAMES_PER_SECOND } from "../frames/announcer.ts";
import { pathKey } from "../peers/path.ts";
import { TIMES } from "../times.ts";
import { type ElectionContext, scheduleWake } from "./context.ts";
import type { AddressState } from "./state.ts";

/** The best candidate that is another node and is not being skipped. */
export function bestSuccessor(context: ElectionContext): Candidate | undefined {
  return availableSuccessors(context)[0];
}

/** All other responsive candidates that are not being skipped, best first. */
export function availableSuccessors(context: ElectionContext): readonly Candidate[] {
  const skipped = context.state.skippedNodes
    .filter((entry) => entry.untilMs > context.now)
    .map((candidate) => candidate.node);
  return responsiveCandidates(context, context.view.node).filter((candidate) => !skipped.includes(candidate.node));
}

/** The candidates other than `exceptNode` and those that the failure detector has declared failed. */
export function responsiveCandidates(context: ElectionContext, exceptNode: string): readonly Candidate[] {
  const { ordered, eligibility } = context.placement;
  // A node that must give up the address is no longer a candidate, but still has verdicts for the interface that it
  // uses or would use.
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
 * Whether this node gets no replies on its interface while another candidate does. It then leaves unheld addresses to
 * that candidate. This restores service within 10 s, whenever the port broke, on a segment of up to about thirty hosts
 * and provided that the API server is available.
 */
export function isIsolated(context: ElectionContext): boolean {
  return ownCandidate(context)?.isolated === true;
}

/**
 * This node's zero-based position among the responsive candidates other than `exceptNode`; -1 if it is not one of them.
 */
export function ownRankWithout(context: ElectionContext, exceptNode: string): number {
  return responsiveCandidates(context, exceptNode).findIndex((candidate) => candidate.node === context.view.node);
}

/**
 * This node's rank for an address without a holder. If any candidate has connectivity, those without it are left out.
 *
 * Candidates whose connectivity is still unknown are included at first. All nodes start listening when the first
 * address is created, and the first to get a reply must not jump the order: the other Leases report connectivity a
 * moment later.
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

/** Whether `node` can announce one more address in time. If not, schedules a retry. */
export function hasAnnounceBudget(context: ElectionContext, node: string): boolean {
  if ((context.view.handOversInFlight.get(node) ?? 0) < (TIMES.announceBudgetMs * FRAMES_PER_SECOND) / 1_000)
    return true;
  scheduleWake(context, context.now + TIMES.announceBudgetMs / 2);
  return false;
}

/**
 * The node whose announce budget this address is using: the successor while this node is handing over, or `ownNode`
 * just after it received the address from another node. Undefined if no hand-over is in progress.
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
