/**
 * Moves by choice (election.md section 5, E13): the pool prefers another node, or something is wrong with the holder's node although
 * it answers. The holder makes them, by hand-over, and they wait longer each time: what is open breaks with each of them. Nothing
 * here ever delays the answer for an address that nobody answers.
 */
import { type Candidate, mustStayDrained } from "../candidates/order.ts";
import { type FaultReason, isVoluntary } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { handOverTo } from "./calls.ts";
import { type ElectionContext, isDueElseWake } from "./draft.ts";
import { availableSuccessors, ownCandidate } from "./line.ts";
import type { PreferredCandidate } from "./state.ts";

/** Who comes and goes must not hide the next one, which stays. */
const MAX_PREFERRED_CANDIDATES = 3;

/** For a holder that may hold: hands over where that is better, and the time has come. */
export function considerVoluntaryMove(context: ElectionContext): void {
  const own = ownCandidate(context);
  if (own === undefined) return;
  const healthy = availableSuccessors(context).filter((candidate) => !candidate.demoted);
  if (healthy[0] !== undefined && isAboutToLoseEndpoints(context)) {
    handOverTo(context, healthy[0], "hand-over-node-not-ready");
    return;
  }
  // A node with the exclude label is no better off than one without, but where that one hears nobody.
  const eligible = own.isolated ? healthy : healthy.filter((candidate) => candidate.lastResort <= own.lastResort);
  handOverIfFaultPersists(context, announcingInterfaceFault(context) ?? isolationFault(context, own), eligible[0]);
  if (context.state.task.kind === "none") handOverIfOtherPreferred(context, own, eligible);
}

/**
 * The node controller writes first that the Node is not Ready, then that its pods are not: their endpoints go, and the node drops what
 * comes for them. So an address that can only use those moves now, while it is answered, or in a moment, after a gap. An outage of the API
 * server moves it too: all Nodes are NotReady after it, one for longer than the other.
 */
function isAboutToLoseEndpoints(context: ElectionContext): boolean {
  return context.placement.eligibility.isLocal && !context.placement.eligibility.isReady;
}

/**
 * Soft rules that break traffic. If nobody else is better off the holder stays: it may be the router that died. Nor does the time run
 * then: when the router comes back, one node finds it first, and the others a moment later.
 */
function handOverIfFaultPersists(
  context: ElectionContext,
  fault: FaultReason | undefined,
  next: Candidate | undefined,
): void {
  const { state } = context;
  if (fault === undefined || next === undefined) {
    state.fault = undefined;
    return;
  }
  if (state.fault?.reason !== fault) state.fault = { reason: fault, sinceMs: context.now };
  // The first time at once, but for the time in which it may end or others find the same; after that as any move by choice.
  const { count, atMs } = recentVoluntaryMoves(context);
  const notBeforeMs = count === 0 ? 0 : atMs + voluntaryBackoffMs(count - 1);
  if (isDueElseWake(context, Math.max(state.fault.sinceMs + faultDelayMs(fault), notBeforeMs)))
    handOverTo(context, next, fault);
}

/** The address may stand on another interface than the best one, by which others judge this node. */
function announcingInterfaceFault(context: ElectionContext): FaultReason | undefined {
  return context.placement.eligibility.usable.find((usable) => usable.interface === context.state.announcing?.interface)
    ?.fault;
}

/**
 * Nobody has answered this node since it began to answer for the address, so nobody can have heard that it does, and the others cannot find
 * it silent (E3). Whom others have heard they judge by the wire, in a third of a second, and by the sides of a split: a record by the lone node would
 * move addresses where no side has more than half.
 */
function isolationFault(context: ElectionContext, own: Candidate): FaultReason | undefined {
  const { announcing } = context.state;
  if (announcing === undefined || !own.isolated || own.interface !== announcing.interface) return undefined;
  const heardMs = context.view.connectivity.get(announcing.interface)?.lastReplyMs;
  return heardMs !== undefined && heardMs < announcing.sinceMs ? "hand-over-isolated" : undefined;
}

/** Network plugins set NetworkUnavailable at each start of their agent while traffic flows: that must not move anything. */
function faultDelayMs(fault: FaultReason): number {
  return fault === "hand-over-network-unavailable" ? TIMES.voluntaryBackoffMs : TIMES.faultSettleMs;
}

/**
 * A preferred node must have been a candidate without a gap for the whole pause, under one process. Where a person has chosen the holder, that
 * one is preferred, until the next record or a drain. The annotation outlasts a crash, but cannot tell it from a return to that node months later.
 */
function handOverIfOtherPreferred(context: ElectionContext, own: Candidate, candidates: readonly Candidate[]): void {
  const { state } = context;
  if (state.record?.reason === "hand-over-asked" && !mustStayDrained(own, context.placement.ordered)) return;
  const preferred = candidates.filter((candidate) => isPreferred(candidate, own)).slice(0, MAX_PREFERRED_CANDIDATES);
  state.preferredCandidates = preferred.map((candidate): PreferredCandidate => {
    const known = state.preferredCandidates.find(
      (previous) => previous.node === candidate.node && previous.instance === candidate.instance,
    );
    return known ?? { node: candidate.node, instance: candidate.instance, sinceMs: context.now };
  });
  const waitMs = voluntaryBackoffMs(recentVoluntaryMoves(context).count);
  const index = state.preferredCandidates.findIndex((entry) => isDueElseWake(context, entry.sinceMs + waitMs));
  const target = preferred[index];
  // A better one that has done half of its time is waited for: two that appear together would make two moves.
  const isBest = state.preferredCandidates.findIndex((entry) => context.now >= entry.sinceMs + waitMs / 2) === index;
  if (target !== undefined && isBest) handOverTo(context, target, "hand-over-preferred");
}

/** By drain and exclude label first, then by the pool. */
function isPreferred(candidate: Candidate, own: Candidate): boolean {
  return candidate.lastResort === own.lastResort
    ? candidate.preference > own.preference
    : candidate.lastResort < own.lastResort;
}

/**
 * Counts the move that the record now tells of; every speaker sees every record, so whoever holds next knows too. A new process begins at none,
 * so one move may come early. A count in the record would outlast that, and say nothing to whoever reads it.
 */
export function countVoluntaryMove(context: ElectionContext): void {
  if (isVoluntary(context.state.record?.reason ?? ""))
    context.state.voluntaryMoves = { count: recentVoluntaryMoves(context).count + 1, atMs: context.now };
}

function recentVoluntaryMoves(context: ElectionContext): { readonly count: number; readonly atMs: number } {
  const { voluntaryMoves } = context.state;
  return context.now - voluntaryMoves.atMs < TIMES.voluntaryBackoffResetMs
    ? voluntaryMoves
    : { count: 0, atMs: voluntaryMoves.atMs };
}

function voluntaryBackoffMs(moves: number): number {
  return Math.min(TIMES.voluntaryBackoffMs * 2 ** moves, TIMES.voluntaryBackoffMaxMs);
}
