/** Pure functions that analyse the captures of outside hosts: which MAC claimed each address, and when. */
import type { DecodedFrame } from "../../lab/network/frames.ts";

/** A frame in which a host maps an address to its MAC: a reply or an announcement. */
export interface Claim {
  readonly address: string;
  readonly mac: string;
  /** The capture's timestamp, since the Unix epoch. */
  readonly timeMs: number;
  readonly form: "reply" | "request-form" | "reply-form" | "unsolicited";
}

/** Returns the claims in frame order. A request is not a claim, whatever its sender address. */
export function claimsOf(frames: readonly DecodedFrame[]): readonly Claim[] {
  return frames.flatMap((frame): readonly Claim[] => {
    const { arp, nd, timeMs } = frame;
    if (arp !== undefined) {
      const announces = arp.senderIp === arp.targetIp;
      if (arp.operation === "other" || (arp.operation === "request" && !announces)) return [];
      const form = !announces ? "reply" : arp.operation === "request" ? "request-form" : "reply-form";
      return [{ address: arp.senderIp, mac: arp.senderMac, timeMs, form }];
    }
    if (nd?.kind !== "advertisement") return [];
    const form = nd.flags.solicited ? "reply" : "unsolicited";
    return [{ address: nd.target, mac: nd.linkLayerAddress ?? frame.source, timeMs, form }];
  });
}

/**
 * Counts the frames that `mac` sent from `fromMs` on for addresses that another node had already announced, that is,
 * under a stale epoch. One batch may be in flight when the speaker is frozen, but at ten requests per second the chance
 * is one in thousands.
 */
export function countStaleFrames(claims: readonly Claim[], mac: string, fromMs: number): number {
  const announcedMs = new Map<string, number>();
  for (const claim of claims) {
    if (claim.form === "reply" || claim.mac === mac || announcedMs.has(claim.address)) continue;
    announcedMs.set(claim.address, claim.timeMs);
  }
  const isStale = ({ address, mac: by, timeMs }: Claim): boolean =>
    by === mac && timeMs >= fromMs && timeMs > (announcedMs.get(address) ?? Number.POSITIVE_INFINITY);
  return claims.filter(isStale).length;
}

/**
 * Returns for how many milliseconds after `healedMs` a node other than the final holder still claimed an address: the
 * maximum over all addresses, or 0. The request interval limits the precision.
 */
export function duplicateClaimMs(claims: readonly Claim[], healedMs: number): number {
  const since = claims.filter(({ timeMs }) => timeMs >= healedMs);
  const last = new Map(since.filter(({ form }) => form === "reply").map((claim) => [claim.address, claim.mac]));
  const others = since.filter(({ address, mac }) => last.has(address) && last.get(address) !== mac);
  return Math.max(0, ...others.map(({ timeMs }) => timeMs - healedMs));
}

/**
 * Returns the longest time between `fromMs` and `toMs` without a reply for one of `addresses`. A client without a
 * cached entry may wait that long. The request interval limits the precision.
 */
export function longestReplyGapMs(
  claims: readonly Claim[],
  addresses: readonly string[],
  fromMs: number,
  toMs: number,
): number {
  const gaps = addresses.flatMap((of) => {
    const replies = claims.filter(({ address, form }) => address === of && form === "reply");
    const times = replies.map(({ timeMs }) => timeMs).filter((timeMs) => timeMs > fromMs && timeMs < toMs);
    const before = [fromMs, ...times];
    return [...times, toMs].map((timeMs, index) => timeMs - (before[index] ?? timeMs));
  });
  return Math.max(0, ...gaps);
}

/**
 * Returns the maximum number of announcements of one address by `mac` in any window of `windowMs` from `fromMs` on. An
 * IPv4 round has two forms, of which only the request is counted.
 */
export function maxAnnouncementsWithin(
  claims: readonly Claim[],
  mac: string,
  fromMs: number,
  windowMs: number,
): number {
  const isRound = ({ form }: Claim): boolean => form === "request-form" || form === "unsolicited";
  const own = claims.filter((claim) => claim.mac === mac && isRound(claim) && claim.timeMs >= fromMs);
  const within = (first: Claim): number =>
    own.filter(
      ({ address, timeMs }) => address === first.address && timeMs >= first.timeMs && timeMs < first.timeMs + windowMs,
    ).length;
  return Math.max(0, ...own.map(within));
}
