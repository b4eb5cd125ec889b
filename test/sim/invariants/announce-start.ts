/**
 * Checks the moment at which a speaker starts to announce an address: it must not start while it has evidence that a
 * known peer announces it, unless the holder record names it. The evidence is every frame that its worker read,
 * whatever the speaker did with it.
 */
import type { AddressState } from "../../../speaker/layer2/election/state.ts";
import type { SpeakerEffect, SpeakerState } from "../../../speaker/layer2/node/state.ts";
import { TRUST_ANNOUNCEMENT_MS } from "./bound.ts";

/**
 * A node that replied this recently cannot have been declared failed: a reply ends a verdict, and a new one needs a
 * timed-out probe followed by sixteen losses in a row, 10 ms apart. Announcements do not end a verdict, so a holder
 * that announces but does not receive probes is still declared failed.
 */
const ALIVE_MS = 150;

interface Announcer {
  readonly node: string;
  readonly atMs: number;
}

/** The frames that one process's worker has received, timed by its own clock. */
export class ReceivedFrames {
  /** The last announcer of each address. Bounded by the number of addresses. */
  readonly #announcers = new Map<string, Announcer>();
  /** When each node last replied to this node's probe, by address and node. Bounded by the number of both. */
  readonly #repliedMs = new Map<string, Map<string, number>>();

  record(type: "announcement" | "reply", address: string, node: string, now: number): void {
    if (node === "") return;
    if (type === "announcement") this.#announcers.set(address, { node, atMs: now });
    else this.#recordReply(address, node, now);
  }

  #recordReply(address: string, node: string, now: number): void {
    const byNode = this.#repliedMs.get(address) ?? new Map<string, number>();
    this.#repliedMs.set(address, byNode.set(node, now));
  }

  announcerOf(address: string): Announcer | undefined {
    return this.#announcers.get(address);
  }

  lastReplyMs(address: string, node: string): number {
    return this.#repliedMs.get(address)?.get(node) ?? Number.NEGATIVE_INFINITY;
  }

  /** When the carrier is lost, the segment is dropped and the detector must discover its targets again. */
  clearReplies(): void {
    this.#repliedMs.clear();
  }

  /** Returns another node that has replied for the address since the given time. */
  otherReplierSince(address: string, sinceMs: number, own: string): string | undefined {
    for (const [node, atMs] of this.#repliedMs.get(address) ?? []) if (atMs > sinceMs && node !== own) return node;
    return undefined;
  }
}

/** Returns the violations among the addresses that the process has just started to announce. */
export function checkAnnounceStarts(
  before: SpeakerState,
  after: SpeakerState,
  effects: readonly SpeakerEffect[],
  received: ReceivedFrames,
  now: number,
): readonly string[] {
  // Starting to announce always sends a new table to the worker.
  if (!effects.some((effect) => effect.type === "worker" && effect.message.type === "table")) return [];
  return [...after.addresses].flatMap(([name, current]) => {
    const previous = before.addresses.get(name);
    if (current.announcing === undefined || previous === undefined || previous.announcing !== undefined) return [];
    const violation = checkAnnounceStart(previous, current, after.node, received, now);
    return violation === undefined ? [] : [`overlap: ${after.node} starts to announce ${current.address} ${violation}`];
  });
}

function checkAnnounceStart(
  previous: AddressState,
  current: AddressState,
  own: string,
  received: ReceivedFrames,
  now: number,
): string | undefined {
  const { address, record, unrecorded, recordSeenMs } = current;
  if (unrecorded === undefined) {
    // A node that the record names need not probe, unless it withdrew after a conflict and resumes without the API
    // server.
    const { task } = previous;
    if (task.kind !== "probe" || task.reason !== "resume-without-api") return undefined;
    const other = received.otherReplierSince(address, task.sinceMs, own);
    return other === undefined ? undefined : `on resuming, although ${other} replied to its probe`;
  }
  const holder = record?.node ?? "";
  const announcer = received.announcerOf(address);
  const isTrusted =
    announcer !== undefined && announcer.atMs >= recordSeenMs && now < announcer.atMs + TRUST_ANNOUNCEMENT_MS;
  if (isTrusted && announcer.node !== own && announcer.node !== holder)
    return `${Math.round(now - announcer.atMs)} ms after ${announcer.node} announced it`;
  // A node that is shutting down keeps announcing until it sees the new holder announce.
  if (unrecorded.from !== "") return undefined;
  const sinceMs = now - received.lastReplyMs(address, holder);
  return sinceMs < ALIVE_MS ? `${Math.round(sinceMs)} ms after its holder ${holder} replied for it` : undefined;
}
