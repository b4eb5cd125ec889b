/**
 * Detects "moves": an address was allocated, was released, or changed its holder or the nodes that announce it by BGP.
 */
import { usedByText, type VirtualIP } from "../../lib/model/virtual-ip.ts";

/** The values of `VirtualIP.status.holder.reason` in words. speaker/layer2/reasons.ts defines them. */
const REASON_TEXTS: ReadonlyMap<string, string> = new Map([
  ["first-holder", "Announced for the first time"],
  ["holder-unreachable", "The previous node stopped replying"],
  ["holder-speaker-silent", "The previous node's speaker stopped replying"],
  ["holder-address-silent", "The previous node stopped replying for this address"],
  ["holder-lease-expired", "The previous node's speaker stopped renewing its Lease"],
  ["holder-speaker-cut-off", "The previous node's speaker lost the API server, probably with kube-proxy's rules"],
  ["holder-node-gone", "The previous node or its Lease was deleted"],
  ["holder-released", "The previous node released the address"],
  ["holder-not-candidate", "The previous node is no longer eligible"],
  ["address-in-use", "A host outside the cluster uses the address"],
  ["hand-over-shutdown", "The previous node's speaker shut down"],
  ["hand-over-not-candidate", "The previous node is no longer eligible"],
  ["hand-over-no-endpoint", "The previous node has no ready endpoint left"],
  ["hand-over-node-not-ready", "The previous node is not Ready"],
  ["hand-over-preferred", "A preferred node is available"],
  ["hand-over-drained", "A user drained the previous node"],
  ["hand-over-asked", "A user requested the move"],
  ["hand-over-network-unavailable", "The previous node lost its pod network"],
  ["hand-over-agent-not-ready", "The previous node's Cilium agent is not ready"],
  ["hand-over-uplink-lost", "The previous node lost its gateway"],
  ["hand-over-isolated", "The previous node lost contact with all other hosts"],
  ["taken-back", "The node reclaimed its address"],
  ["interface-changed", "The node announces on another interface or MAC"],
  ["same-node-restart", "The node's speaker restarted"],
]);

export interface Move {
  readonly address: string;
  /** The Services that use the address, as comma-separated "namespace/name". */
  readonly services: string;
  /** The change in words, such as "was released" or "node-a → node-b (reason)". */
  readonly what: string;
  /** The reason as a sentence. "" unless the holder changed. */
  readonly why: string;
}

/** Returns undefined if the change is of no interest to the user. */
export function detectMove(before: VirtualIP | undefined, after: VirtualIP | undefined): Move | undefined {
  const vip = after ?? before;
  const change = describeChange(before, after);
  const what = [change, after && describeBgpChange(before, after)].filter((text) => text !== undefined).join("; ");
  if (vip === undefined || what === "") return undefined;
  const why = change === undefined ? "" : describeMoveReason(after?.holder?.reason ?? "");
  return { address: vip.address, services: usedByText(vip.services), what, why };
}

function describeChange(before: VirtualIP | undefined, after: VirtualIP | undefined): string | undefined {
  if (after === undefined) return "was released";
  const from = before?.holder?.node ?? "";
  const to = after.holder?.node ?? "";
  if (before === undefined && to === "") return "was assigned";
  if (before?.holder?.epoch === after.holder?.epoch) return undefined;
  const reason = after.holder?.reason ?? "";
  if (from === to) return `${to || "<none>"} re-announced (${reason})`;
  return `${from || "<none>"} → ${to || "<none>"} (${reason})`;
}

function describeBgpChange(before: VirtualIP | undefined, after: VirtualIP): string | undefined {
  const [from, to] = [before?.bgpNodes ?? "<none>", after.bgpNodes ?? "<none>"];
  return from === to ? undefined : `BGP: ${from} → ${to}`;
}

/** One line for a terminal. */
export function formatMove({ address, services, what }: Move): string {
  return `${address} (${services || "<none>"})  ${what}`;
}

/** Detects moves in the watch events of VirtualIPs. */
export class MoveFinder {
  /**
   * The last seen state of each VirtualIP. Undefined until the informer's initial list, whose items do not count as
   * moves. Bounded by the number of VirtualIPs.
   */
  #lastSeen: Map<string, VirtualIP> | undefined;

  /** Call it with the informer's initial list. */
  setInitialList(vips: readonly VirtualIP[]): void {
    this.#lastSeen = new Map(vips.map((vip) => [vip.meta.name, vip]));
  }

  /** Call it for each VirtualIP that is added, changed or deleted. */
  recordChange(name: string, after: VirtualIP | undefined): Move | undefined {
    const lastSeen = this.#lastSeen;
    if (lastSeen === undefined) return undefined;
    const move = detectMove(lastSeen.get(name), after);
    if (after === undefined) lastSeen.delete(name);
    else lastSeen.set(name, after);
    return move;
  }
}

/** Returns "" for an unknown reason, which a newer speaker may have written. */
export function describeMoveReason(reason: string): string {
  return REASON_TEXTS.get(reason) ?? "";
}
