/**
 * Computes the VirtualIP conditions `Announced`, `Conflict` and `Unreachable`, and writes them only when they change.
 */

import {
  type DesiredCondition,
  findCondition,
  isConditionUpToDate,
  isDeadHolderReason,
} from "../../../lib/model/conditions.ts";
import { formatForeignHost, formatUnreachable } from "../../../lib/model/messages.ts";
import { reversePathDropMessage } from "../../host/reverse-path.ts";
import type { ExcludedNode } from "../candidates/order.ts";
import { arpProxyMessage } from "../candidates/proxy-arp.ts";
import { exclusionText, summariseExclusions } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { ownRankForUnheldAddress } from "./candidate-order.ts";
import { type ElectionContext, isDueElseWake, isRecordedHolder } from "./context.ts";

/** Limits the node names in a message, because a cluster can have thousands of nodes. */
const MAX_NODES_PER_MESSAGE = 8;

export function updateConditions(context: ElectionContext): void {
  if (!context.view.acting || !context.view.hasApi || context.state.deleting) return;
  const announced = announcedCondition(context);
  const desiredConditions = [
    announced,
    conflictCondition(context),
    announced?.status === "False" ? clearUnreachableCondition(context) : unreachableCondition(context),
  ].filter((condition) => condition !== undefined);
  const stillTracked: { condition: DesiredCondition; atMs: number }[] = [];
  for (const condition of desiredConditions) {
    const posted = context.state.postedConditions.find((entry) => sameCondition(entry.condition, condition));
    if (isConditionUpToDate(context.state.conditions, condition)) {
      // Remember the last write. If another node overwrites the condition at once, the two must not fight over it as
      // fast as the API allows.
      if (posted !== undefined) stillTracked.push(posted);
      continue;
    }
    // The controller does not fight back: it writes only while this node's Lease is expired.
    const isFromController = isDeadHolderReason(findCondition(context.state.conditions, condition.type)?.reason);
    const rewriteMs = isFromController ? TIMES.apiRetryMaxMs : TIMES.conditionRewriteMs;
    if (posted !== undefined && !isDueElseWake(context, posted.atMs + rewriteMs)) {
      stillTracked.push(posted);
      continue;
    }
    stillTracked.push({ condition, atMs: context.now });
    const { name, uid, conditions } = context.state;
    context.effects.push({ type: "condition", name, uid, condition, conditions });
  }
  context.state.postedConditions = stillTracked;
}

function announcedCondition(context: ElectionContext): DesiredCondition | undefined {
  const { state, view, placement } = context;
  if (state.announcing !== undefined) {
    // Report success only once the worker has applied a table with this address.
    if (!isRecordedHolder(context) || view.appliedGeneration < state.announcing.generation) return undefined;
    const message = `Node ${view.node} announces ${state.address} on ${state.announcing.interface} with MAC ${state.announcing.mac}`;
    return { type: "Announced", status: "True", reason: "Announced", message };
  }
  // No Service uses the VirtualIP. Either it is about to be deleted, and a write would only delay that. Or it is being
  // kept out of use after a conflict, and its conditions already say so.
  if (placement.eligibility.exclusion === "no-service") return undefined;
  if (state.idleSinceMs !== undefined && !isDueElseWake(context, state.idleSinceMs + TIMES.noEndpointReportMs))
    return undefined;
  const noHolder = hasNoHolder(state);
  // A holder whose Service has no endpoints stays in the record, so it reports the condition itself. Without a holder,
  // the reporter reports that there are no candidates.
  const isHolderWithoutCandidates =
    isRecordedHolder(context) && placement.candidates.size === 0 && placement.eligibility.exclusion !== undefined;
  if ((noHolder && placement.isReporter) || isHolderWithoutCandidates) {
    const excluded = placement.excluded();
    return {
      type: "Announced",
      status: "False",
      reason: summariseExclusions(excluded),
      message: noCandidateMessage(context, excluded),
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

function noCandidateMessage(context: ElectionContext, excluded: readonly ExcludedNode[]): string {
  const serviceWide = excluded.find(
    (exclusion) => exclusion.reason === "no-service" || exclusion.reason === "no-endpoint",
  );
  if (serviceWide !== undefined)
    return `No node announces ${context.state.address}: ${exclusionText(serviceWide.reason)}`;
  const { subnetAdvice, sharingAdvice } = context.placement;
  const lackingInterface = excluded.filter(({ reason }) => reason === "no-interface").length;
  const advice = subnetAdvice === undefined || lackingInterface === 0 ? "" : `. ${subnetAdvice}`;
  // Node names would add nothing, and could push the advice out of an event.
  if (advice !== "" && lackingInterface === excluded.length)
    return `No node can announce ${context.state.address}: ${exclusionText("no-interface")}${advice}`;
  const listed = excluded.slice(0, MAX_NODES_PER_MESSAGE);
  const byText = Map.groupBy(listed, ({ reason, sharer }) => exclusionText(reason, sharer));
  const texts = [...byText].map(([text, nodes]) => `${nodes.map(({ node }) => node).join(", ")}: ${text}`);
  // This comes before the nodes, because events are truncated.
  const sharing = sharingAdvice && excluded.some(({ sharer }) => sharer) ? `${sharingAdvice}. ` : "";
  const more =
    excluded.length > MAX_NODES_PER_MESSAGE ? `; and ${excluded.length - MAX_NODES_PER_MESSAGE} more nodes` : "";
  return `No node can announce ${context.state.address}. ${sharing}${texts.join("; ")}${more}${advice}`;
}

/**
 * Reports other hosts that reply for the address. A node can know about a foreign host only if it announces the
 * address, is the first candidate for an address without a holder, or probes an address that has no candidates.
 */
function conflictCondition(context: ElectionContext): DesiredCondition | undefined {
  const { state } = context;
  const hasProbed = state.announcing !== undefined || state.foreignHostCheck?.lastProbedMs !== undefined;
  if (!hasProbed && (!hasNoHolder(state) || ownRankForUnheldAddress(context) !== 0)) return undefined;
  if (state.foreignHost !== undefined) {
    const message = formatForeignHost(state.foreignHost.mac, state.address, state.announcing !== undefined);
    return { type: "Conflict", status: "True", reason: "ForeignHost", message };
  }
  const kernelReplyingNodes = context.placement.kernelAnsweringNodes ?? [];
  if (state.announcing !== undefined && kernelReplyingNodes.length > 0) {
    const message = `${kernelReplyingNodes.slice(0, MAX_NODES_PER_MESSAGE).join(", ")} also replies for ${state.address}: ${exclusionText("answered-by-kernel")}`;
    return { type: "Conflict", status: "True", reason: "AnsweredByKernel", message };
  }
  // Before the first probe nothing is known, so do not clear the condition.
  if (!hasProbed || findCondition(state.conditions, "Conflict")?.status !== "True") return undefined;
  const message = `No other host has replied for ${state.address} in the last minute`;
  return { type: "Conflict", status: "False", reason: "NoConflict", message };
}

/**
 * The address is announced, but some clients cannot reach it: either the holder's kernel drops their packets (reverse
 * path filter), or another node's kernel attracts them (proxy ARP).
 */
function unreachableCondition(context: ElectionContext): DesiredCondition | undefined {
  const { announcing, address, conditions } = context.state;
  if (announcing === undefined || !isRecordedHolder(context)) return undefined;
  const type = "Unreachable";
  const droppedSources = context.placement.eligibility.usable.find(
    (usable) => usable.interface === announcing.interface,
  )?.reversePathDrop;
  if (droppedSources !== undefined) {
    const cause = reversePathDropMessage(droppedSources, { node: context.view.node, interface: announcing.interface });
    return { type, status: "True", reason: "ReversePathFilter", message: formatUnreachable(address, cause) };
  }
  // Proxy ARP is not reported as Conflict. That condition would stop all candidates but the first from taking the
  // address when it has no holder.
  if (context.placement.arpProxy !== undefined)
    return {
      type,
      status: "True",
      reason: "NodeProxyARP",
      message: formatUnreachable(address, arpProxyMessage(context.placement.arpProxy)),
    };
  if (findCondition(conditions, type)?.status !== "True") return undefined;
  return {
    type,
    status: "False",
    reason: "Reachable",
    message: `Node ${context.view.node} accepts traffic for ${address}`,
  };
}

/** What the last holder reported no longer applies once the address is not announced. */
function clearUnreachableCondition({ state }: ElectionContext): DesiredCondition | undefined {
  const type = "Unreachable";
  if (findCondition(state.conditions, type)?.status !== "True") return undefined;
  const message = `No node announces ${state.address}. See the Announced condition for the reason`;
  return { type, status: "False", reason: "NotAnnounced", message };
}

function sameCondition(left: DesiredCondition, right: DesiredCondition): boolean {
  return (
    left.type === right.type &&
    left.status === right.status &&
    left.reason === right.reason &&
    left.message === right.message
  );
}
