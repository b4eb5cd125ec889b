/** What the object should tell the user: conditions `Announced`, `Conflict` and `Unreachable`, posted on change only. */
import { type DesiredCondition, findCondition, isConditionUpToDate } from "../../lib/model/conditions.ts";
import { arpProxyMessage } from "../candidates/proxy-arp.ts";
import { reversePathDropMessage } from "../candidates/reverse-path.ts";
import { exclusionText, summariseExclusions } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { type ElectionContext, isDueElseWake, isRecordedHolder } from "./draft.ts";
import { ownRankForUnheldAddress } from "./line.ts";

/** Excluded nodes named in a message; a cluster can have thousands. */
const MAX_NODES_PER_MESSAGE = 8;

export function updateConditions(context: ElectionContext): void {
  if (!context.view.acting || !context.view.hasApi || context.state.deleting) return;
  const announcedClaim = announcedCondition(context);
  const claims = [
    announcedClaim,
    conflictCondition(context),
    announcedClaim?.status === "False" ? clearUnreachableCondition(context) : unreachableCondition(context),
  ].filter((claim) => claim !== undefined);
  const stillTracked: { claim: DesiredCondition; atMs: number }[] = [];
  for (const claim of claims) {
    const posted = context.state.postedConditions.find((entry) => sameClaim(entry.claim, claim));
    if (isConditionUpToDate(context.state.conditions, claim)) {
      // Kept: if another node says otherwise at once, the two must not write against each other as fast as the API allows.
      if (posted !== undefined) stillTracked.push(posted);
      continue;
    }
    if (posted !== undefined && !isDueElseWake(context, posted.atMs + TIMES.conditionRewriteMs)) {
      stillTracked.push(posted);
      continue;
    }
    stillTracked.push({ claim, atMs: context.now });
    const { name, uid, conditions } = context.state;
    context.effects.push({ type: "condition", name, uid, claim, conditions });
  }
  context.state.postedConditions = stillTracked;
}

function announcedCondition(context: ElectionContext): DesiredCondition | undefined {
  const { state, view, placement } = context;
  if (state.announcing !== undefined) {
    if (!isRecordedHolder(context) || view.appliedGeneration < state.announcing.generation) return undefined;
    const message = `Node ${view.node} announces ${state.address} on ${state.announcing.interface} with MAC ${state.announcing.mac}`;
    return { type: "Announced", status: "True", reason: "Announced", message };
  }
  // It goes in a moment, and a write would only stand in the way; or it is put aside, and says why already.
  if (placement.eligibility.exclusion === "no-service") return undefined;
  const noHolder = hasNoHolder(state);
  // A holder that has nothing to carry traffic to keeps its record and says so itself.
  const idle =
    isRecordedHolder(context) && placement.ordered.length === 0 && placement.eligibility.exclusion !== undefined;
  if ((noHolder && placement.isReporter) || idle) {
    return {
      type: "Announced",
      status: "False",
      reason: summariseExclusions(placement.excluded),
      message: noCandidateMessage(context),
    };
  }
  if (noHolder && state.foreignHost !== undefined) {
    const message = `${state.foreignHost.mac}, a host outside the cluster, replies for ${state.address}. The address is not announced until that host stops using it`;
    return { type: "Announced", status: "False", reason: "AddressInUse", message };
  }
  return undefined;
}

function hasNoHolder({ record }: ElectionContext["state"]): boolean {
  return record === undefined || record.node === "";
}

function noCandidateMessage(context: ElectionContext): string {
  const { excluded } = context.placement;
  const serviceWide = excluded.find(
    (exclusion) => exclusion.reason === "no-service" || exclusion.reason === "no-endpoint",
  );
  if (serviceWide !== undefined)
    return `No node announces ${context.state.address}: ${exclusionText(serviceWide.reason)}`;
  const byReason = Map.groupBy(excluded.slice(0, MAX_NODES_PER_MESSAGE), (exclusion) => exclusion.reason);
  const texts = [...byReason].map(
    ([reason, nodes]) => `${nodes.map(({ node }) => node).join(", ")}: ${exclusionText(reason)}`,
  );
  const more =
    excluded.length > MAX_NODES_PER_MESSAGE ? `; and ${excluded.length - MAX_NODES_PER_MESSAGE} more nodes` : "";
  return `No node can announce ${context.state.address}. ${texts.join("; ")}${more}`;
}

/** Who else answers. Only who answers, or is about to, or asks since nobody can, knows of a foreign host. */
function conflictCondition(context: ElectionContext): DesiredCondition | undefined {
  const { state } = context;
  const hasProbed = state.announcing !== undefined || state.foreignHostCheck?.lastProbedMs !== undefined;
  if (!hasProbed && (!hasNoHolder(state) || ownRankForUnheldAddress(context) !== 0)) return undefined;
  if (state.foreignHost !== undefined) {
    const suffix = state.announcing === undefined ? "" : " as well";
    const message = `${state.foreignHost.mac}, a host outside the cluster, replies for ${state.address}${suffix}. Change that host's address`;
    return { type: "Conflict", status: "True", reason: "ForeignHost", message };
  }
  const rivals = context.placement.kernelAnsweringNodes ?? [];
  if (state.announcing !== undefined && rivals.length > 0) {
    const message = `${rivals.slice(0, MAX_NODES_PER_MESSAGE).join(", ")} also replies for ${state.address}: ${exclusionText("answered-by-kernel")}`;
    return { type: "Conflict", status: "True", reason: "AnsweredByKernel", message };
  }
  // A first use that has not been probed yet knows nothing, and so clears nothing.
  if (!hasProbed || findCondition(state.conditions, "Conflict")?.status !== "True") return undefined;
  const message = `No other host has replied for ${state.address} in the last minute`;
  return { type: "Conflict", status: "False", reason: "NoConflict", message };
}

/** Answered, and all the same not to be reached by some: the kernel of the holder's node drops what they send, or that of another draws them away. */
function unreachableCondition(context: ElectionContext): DesiredCondition | undefined {
  const { announcing, address, conditions } = context.state;
  if (announcing === undefined || !isRecordedHolder(context)) return undefined;
  const type = "Unreachable";
  const droppedSources = context.placement.eligibility.usable.find(
    (usable) => usable.interface === announcing.interface,
  )?.reversePathDrop;
  if (droppedSources !== undefined) {
    const message = `${address}: ${reversePathDropMessage(droppedSources, { node: context.view.node, interface: announcing.interface })}`;
    return { type, status: "True", reason: "ReversePathFilter", message };
  }
  // No Conflict: while that is true only the first candidate takes a released address.
  if (context.placement.arpProxy !== undefined)
    return {
      type,
      status: "True",
      reason: "NodeProxyARP",
      message: `${address}: ${arpProxyMessage(context.placement.arpProxy)}`,
    };
  if (findCondition(conditions, type)?.status !== "True") return undefined;
  return {
    type,
    status: "False",
    reason: "Reachable",
    message: `Node ${context.view.node} accepts traffic for ${address}`,
  };
}

/** What the last holder found ends with its answers. */
function clearUnreachableCondition({ state }: ElectionContext): DesiredCondition | undefined {
  const type = "Unreachable";
  if (findCondition(state.conditions, type)?.status !== "True") return undefined;
  const message = `No node announces ${state.address}. See the Announced condition for the reason`;
  return { type, status: "False", reason: "NotAnnounced", message };
}

function sameClaim(left: DesiredCondition, right: DesiredCondition): boolean {
  return (
    left.type === right.type &&
    left.status === right.status &&
    left.reason === right.reason &&
    left.message === right.message
  );
}
