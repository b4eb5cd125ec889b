/** What the object should tell the user: conditions `Announced`, `Conflict` and `Unreachable`, posted on change only. */
import { type ConditionClaim, findCondition, saysAlready } from "../../lib/model/conditions.ts";
import { arpProxyMessage } from "../candidates/proxy-arp.ts";
import { unheardMessage } from "../candidates/reverse-path.ts";
import { announceFailure, exclusionText } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { type Draft, due, isMine } from "./draft.ts";
import { firstRankOf } from "./line.ts";

/** Excluded nodes named in a message; a cluster can have thousands. */
const NODES_NAMED_MAX = 8;

export function wantConditions(d: Draft): void {
  if (!d.view.acting || !d.view.hasApi || d.s.deleting) return;
  const said = announced(d);
  const claims = [said, conflict(d), said?.status === "False" ? notAnnounced(d) : unreachable(d)].filter(
    (claim) => claim !== undefined,
  );
  const open: { claim: ConditionClaim; atMs: number }[] = [];
  for (const claim of claims) {
    const before = d.s.posted.find((one) => sameClaim(one.claim, claim));
    if (saysAlready(d.s.conditions, claim)) {
      // Kept: if another node says otherwise at once, the two must not write against each other as fast as the API allows.
      if (before !== undefined) open.push(before);
      continue;
    }
    if (before !== undefined && !due(d, before.atMs + TIMES.repostMs)) {
      open.push(before);
      continue;
    }
    open.push({ claim, atMs: d.now });
    const { name, uid, conditions } = d.s;
    d.effects.push({ type: "condition", name, uid, claim, conditions });
  }
  d.s.posted = open;
}

function announced(d: Draft): ConditionClaim | undefined {
  const { s, view, place } = d;
  if (s.serving !== undefined) {
    if (!isMine(d) || view.appliedGeneration < s.serving.generation) return undefined;
    const message = `Node ${view.node} announces ${s.address} on ${s.serving.interface} with MAC ${s.serving.mac}`;
    return { type: "Announced", status: "True", reason: "Announced", message };
  }
  // It goes in a moment, and a write would only stand in the way; or it is put aside, and says why already.
  if (place.standing.rule === "no-service") return undefined;
  const unheld = isUnheld(s);
  // A holder that has nothing to carry traffic to keeps its record and says so itself.
  const idle = isMine(d) && place.ordered.length === 0 && place.standing.rule !== undefined;
  if ((unheld && place.reporter) || idle) {
    return {
      type: "Announced",
      status: "False",
      reason: announceFailure(place.excluded),
      message: noCandidateMessage(d),
    };
  }
  if (unheld && s.foreign !== undefined) {
    const message = `${s.foreign.mac}, a host outside the cluster, replies for ${s.address}. The address is not announced until that host stops using it`;
    return { type: "Announced", status: "False", reason: "AddressInUse", message };
  }
  return undefined;
}

function isUnheld({ record }: Draft["s"]): boolean {
  return record === undefined || record.node === "";
}

function noCandidateMessage(d: Draft): string {
  const { excluded } = d.place;
  const whole = excluded.find((one) => one.reason === "no-service" || one.reason === "no-endpoint");
  if (whole !== undefined) return `No node announces ${d.s.address}: ${exclusionText(whole.reason)}`;
  const named = Map.groupBy(excluded.slice(0, NODES_NAMED_MAX), (one) => one.reason);
  const texts = [...named].map(
    ([reason, nodes]) => `${nodes.map(({ node }) => node).join(", ")}: ${exclusionText(reason)}`,
  );
  const more = excluded.length > NODES_NAMED_MAX ? `; and ${excluded.length - NODES_NAMED_MAX} more nodes` : "";
  return `No node can announce ${d.s.address}. ${texts.join("; ")}${more}`;
}

/** Who else answers. Only who answers, or is about to, or asks since nobody can, knows of a foreign host. */
function conflict(d: Draft): ConditionClaim | undefined {
  const { s } = d;
  const hasAsked = s.serving !== undefined || s.unheld?.askedMs !== undefined;
  if (!hasAsked && (!isUnheld(s) || firstRankOf(d) !== 0)) return undefined;
  if (s.foreign !== undefined) {
    const both = s.serving === undefined ? "" : " as well";
    const message = `${s.foreign.mac}, a host outside the cluster, replies for ${s.address}${both}. Change that host's address`;
    return { type: "Conflict", status: "True", reason: "ForeignHost", message };
  }
  const rivals = d.place.kernelRivals ?? [];
  if (s.serving !== undefined && rivals.length > 0) {
    const message = `${rivals.slice(0, NODES_NAMED_MAX).join(", ")} also replies for ${s.address}: ${exclusionText("answered-by-kernel")}`;
    return { type: "Conflict", status: "True", reason: "AnsweredByKernel", message };
  }
  // A first use that has not been probed yet knows nothing, and so clears nothing.
  if (!hasAsked || findCondition(s.conditions, "Conflict")?.status !== "True") return undefined;
  const message = `No other host has replied for ${s.address} in the last minute`;
  return { type: "Conflict", status: "False", reason: "NoConflict", message };
}

/** Answered, and all the same not to be reached by some: the kernel of the holder's node drops what they send, or that of another draws them away. */
function unreachable(d: Draft): ConditionClaim | undefined {
  const { serving, address, conditions } = d.s;
  if (serving === undefined || !isMine(d)) return undefined;
  const type = "Unreachable";
  const who = d.place.standing.usable.find((one) => one.interface === serving.interface)?.unheard;
  if (who !== undefined) {
    const message = `${address}: ${unheardMessage(who, { node: d.view.node, interface: serving.interface })}`;
    return { type, status: "True", reason: "ReversePathFilter", message };
  }
  // No Conflict: while that is true only the first candidate takes a released address.
  if (d.place.arpProxy !== undefined)
    return {
      type,
      status: "True",
      reason: "NodeProxyARP",
      message: `${address}: ${arpProxyMessage(d.place.arpProxy)}`,
    };
  if (findCondition(conditions, type)?.status !== "True") return undefined;
  return { type, status: "False", reason: "Reachable", message: `Node ${d.view.node} accepts traffic for ${address}` };
}

/** What the last holder found ends with its answers. */
function notAnnounced({ s }: Draft): ConditionClaim | undefined {
  const type = "Unreachable";
  if (findCondition(s.conditions, type)?.status !== "True") return undefined;
  const message = `No node announces ${s.address}. See the Announced condition for the reason`;
  return { type, status: "False", reason: "NotAnnounced", message };
}

function sameClaim(left: ConditionClaim, right: ConditionClaim): boolean {
  return (
    left.type === right.type &&
    left.status === right.status &&
    left.reason === right.reason &&
    left.message === right.message
  );
}
