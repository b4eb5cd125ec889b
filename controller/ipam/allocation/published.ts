/**
 * Writes and parses the addresses that Berth has "published" for a Service, that is, written to its status. Berth
 * records them both in the ingress list and in the message of the AddressAssigned condition, in one patch. The
 * condition takes precedence, because another load balancer may overwrite the list but leaves Berth's condition alone.
 *
 * The start of the message is therefore a stored format that every later version must be able to read.
 */
import { checkUsable, formatIp, type Ip, parseIp, sameIp } from "../../../lib/address/ip.ts";
import { findCondition } from "../../../lib/model/conditions.ts";
import type { Ingress, Service } from "../../../lib/model/service.ts";
import { RENUMBER_MAX_LENGTH } from "../../../lib/model/virtual-ip.ts";

/**
 * The Service condition that reports whether all addresses are assigned. Its presence marks a Service as managed by
 * Berth.
 */
export const ASSIGNED_CONDITION = "berth.dev/AddressAssigned";

export interface PublishedAddress {
  readonly ip: Ip;
  readonly pool: string;
  /**
   * The last value of `berth.dev/renumber` that was fulfilled. It is "" if there was none, or if an older version of
   * Berth wrote the message.
   */
  readonly renumber: string;
  /**
   * The address is shared by Services that have since become incompatible, for example by using the same port. If the
   * address's VirtualIP object is deleted and recreated, this flag lets all those Services keep the address. The
   * message shows the flag as "(shared)". Compatible sharing is not recorded, because that would cost another status
   * write for the first Service when the second joins.
   */
  readonly hasSharingConflict: boolean;
}

/** Builds the condition message: the addresses, then any problems. `publishedAddresses` parses the first part. */
export function formatAssignedMessage(assigned: readonly PublishedAddress[], problems: readonly string[]): string {
  const addresses = assigned.map(formatPublishedAddress).join(", ");
  return [addresses, ...problems].filter((text) => text !== "").join("; ");
}

function formatPublishedAddress({ ip, pool, renumber, hasSharingConflict }: PublishedAddress): string {
  const notes = [
    ...(renumber === "" ? [] : [`renumber ${encodeNote(renumber)}`]),
    ...(hasSharingConflict ? ["shared"] : []),
  ];
  return [`${formatIp(ip)} from IPPool ${pool}`, ...notes.map((note) => `(${note})`)].join(" ");
}

/**
 * Explains why a `berth.dev/renumber` request is not fulfilled yet. The text follows the addresses in the message,
 * where `isRenumberPending` looks for it. While the text is there, the request counts as pending even if the address's
 * VirtualIP object lists it as fulfilled. Editing that object therefore cannot cancel a request.
 */
export function formatRenumberPending(renumber: string, cause: string): string {
  return `berth.dev/renumber ${encodeNote(renumber)} waits: ${cause}`;
}

/** Whether the Service's condition reports this renumber request as pending. */
export function isRenumberPending(service: Service, renumber: string): boolean {
  return isPublished(service) && messageOf(service).includes(`; ${formatRenumberPending(renumber, "")}`);
}

/** Escapes user text so that it contains none of the message's separators. */
function encodeNote(text: string): string {
  const encoded = encodeURIComponent(text.toWellFormed());
  return encoded.replaceAll("(", "%28").replaceAll(")", "%29");
}

/** Returns "" if Berth cannot have written the text, or if it is too long to be stored in a VirtualIP. */
function decodeNote(encoded: string): string {
  try {
    const text = decodeURIComponent(encoded);
    return text.length > RENUMBER_MAX_LENGTH ? "" : text;
  } catch {
    return "";
  }
}

/** Whether Berth has written addresses to the status. Another program may have overwritten the ingress list since. */
export function isPublished(service: Service): boolean {
  return findCondition(service.conditions, ASSIGNED_CONDITION)?.status === "True";
}

/** The addresses that Berth has published according to its condition, each with its pool. */
export function publishedAddresses(service: Service): readonly PublishedAddress[] {
  if (!isPublished(service)) return [];
  const parts = messageOf(service).split("; ")[0]?.split(", ") ?? [];
  return parts.flatMap((part) => {
    const [, text = "", pool = "", renumber = "", shared = ""] = PUBLISHED_ADDRESS_PATTERN.exec(part) ?? [];
    return parseUsableIps([text]).map((ip) => ({
      ip,
      pool,
      renumber: decodeNote(renumber),
      hasSharingConflict: shared !== "",
    }));
  });
}

function messageOf(service: Service): string {
  return findCondition(service.conditions, ASSIGNED_CONDITION)?.message ?? "";
}

/** Matches the output of `formatPublishedAddress`. */
const PUBLISHED_ADDRESS_PATTERN = /^(\S+) from IPPool (\S+)(?: \(renumber ([^()\s]+)\))?( \(shared\))?$/;

/** The condition's entry for this address, if Berth has published it. */
export function findPublishedAddress(service: Service, ip: Ip): PublishedAddress | undefined {
  return publishedAddresses(service).find((record) => sameIp(record.ip, ip));
}

export function publishedIps(service: Service): readonly Ip[] {
  return publishedAddresses(service).map(({ ip }) => ip);
}

/** The addresses in an ingress list, regardless of which program wrote them. */
export function listedIps(ingress: readonly Ingress[]): readonly Ip[] {
  return parseUsableIps(ingress.map((entry) => entry.ip));
}

/** The published addresses and those in the ingress list. No other Service may be assigned any of them. */
export function claimedIps(service: Service): readonly Ip[] {
  return prependPublishedIps(service, listedIps(service.ingress));
}

/** The published addresses, followed by those of `others` that are not among them. */
export function prependPublishedIps(service: Service, others: readonly Ip[]): readonly Ip[] {
  const published = publishedIps(service);
  return [...published, ...others.filter((ip) => !published.some((publishedIp) => sameIp(publishedIp, ip)))];
}

/** Parses the texts and keeps the addresses that a Service can have. */
function parseUsableIps(texts: readonly string[]): readonly Ip[] {
  return texts.flatMap((text) => {
    const ip = parseIp(text);
    return ip.ok && checkUsable(ip.value).ok ? [ip.value] : [];
  });
}
