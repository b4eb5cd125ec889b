/**
 * The condition messages that Berth parses, each formatter beside its parser. They are stored formats: during an
 * upgrade or a rollback, the controller, the speakers and the plugin read what another version wrote.
 */
import { type Family, formatIp, type Ip, parseUsableIps } from "../address/ip.ts";
import { byteLength, MESSAGE_MAX_BYTES } from "./text.ts";
import { RENUMBER_MAX_LENGTH } from "./virtual-ip.ts";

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

/** The message of a Service's AddressAssigned condition: the addresses, then any problems. */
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

const PUBLISHED_ADDRESS_PATTERN = /^(\S+) from IPPool (\S+)(?: \(renumber ([^()\s]+)\))?( \(shared\))?$/;

/** Only for a condition that is True. Otherwise the message starts with a problem, which may quote a user's text. */
export function parseAssignedMessage(message: string): readonly PublishedAddress[] {
  const parts = message.split("; ")[0]?.split(", ") ?? [];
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

/** The problem that explains why a `berth.dev/renumber` request is not fulfilled yet. */
export function formatRenumberPending(renumber: string, cause: string): string {
  return `berth.dev/renumber ${encodeNote(renumber)} waits: ${cause}`;
}

export function reportsRenumberPending(message: string, renumber: string): boolean {
  return message.includes(`; ${formatRenumberPending(renumber, "")}`);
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

/** A Service can have many prior entries, since the load balancer of k3s writes an address of every node to the status. */
const MAX_PRIOR_NOTE_BYTES = 2_048;
/** The space left for the text that explains why the Service has no address, so that the note after it always fits. */
export const MAX_PROBLEM_BYTES = MESSAGE_MAX_BYTES - MAX_PRIOR_NOTE_BYTES;
const PRIOR_NOTE_PATTERN = / \(before: ([^()]+)\)$/;

/** Ends the message of a Service that has addresses or hostnames only from another load balancer. */
export function formatPriorNote(names: readonly string[]): string {
  const note = ` (before: ${names.join(", ")})`;
  return byteLength(note) > MAX_PRIOR_NOTE_BYTES ? " (before: many)" : note;
}

/** Returns "many" if the names did not fit into the note. */
export function parsePriorNote(message: string): readonly string[] | "many" {
  const noted = PRIOR_NOTE_PATTERN.exec(message)?.[1];
  return noted === "many" ? noted : (noted?.split(", ") ?? []);
}

export function stripPriorNote(message: string): string {
  return message.replace(PRIOR_NOTE_PATTERN, "");
}

/** A Service's problem with the reason PoolNotReady. `cause` completes the sentence "POOL …". */
export function formatPoolNotReady(pool: string, cause: string): string {
  return `IPPool "${pool}" ${cause}`;
}

/**
 * The pool that the message begins with. A condition has no other place for the name, and the current pools may differ
 * from those that the controller saw. Commit 462cd09 and earlier wrote "the IPPool NAME", without quotes.
 */
export function parsePoolNotReady(message: string): string | undefined {
  return /^(?:the )?IPPool "?([^" ]+)/.exec(message)?.[1];
}

const NO_PREFIX = "has no IPv6 prefix yet (see the pool's IPv6Prefix condition)";

/** The problem of a Service that waits for the pool's first prefix. */
export function formatPrefixWait(pool: string): string {
  return formatPoolNotReady(pool, NO_PREFIX);
}

export function reportsPrefixWait(message: string, pool: string): boolean {
  return message.includes(formatPrefixWait(pool));
}

/** In an IPPool's Ready condition, before the pool's first prefix. */
export const NO_PREFIX_MESSAGE = `spec.dynamicIPv6 ${NO_PREFIX}`;

/** Replaces NO_PREFIX_MESSAGE with the cause that it refers to. Returns undefined if the message lacks it. */
export function expandNoPrefix(message: string, cause: string): string | undefined {
  return message.includes(NO_PREFIX_MESSAGE) ? message.replace(NO_PREFIX_MESSAGE, () => cause) : undefined;
}

/** How the AddressAssigned and Leased conditions name a DHCP lease. */
export function formatLeaseMac(mac: string): string {
  return `MAC ${mac}`;
}

/** The result includes the MACs of foreign hosts, which messages name in the same way. */
export function parseLeaseMacs(message: string): readonly string[] {
  return message.match(/(?<=MAC )[0-9a-f:]{17}/g) ?? [];
}

/** Makes the messages of different leases equal if their cause is. */
export function withoutLeaseMac(message: string, mac: string): string {
  return message.replaceAll(formatLeaseMac(mac), "the Service's MAC");
}

/** The problem of a Service whose lease no speaker reports on. */
export function formatLeaseWait(mac: string, pool: string): string {
  return `Waiting for a DHCP lease for ${formatLeaseMac(mac)}. If this lasts, no speaker runs the DHCP client: check that a node that IPPool "${pool}" selects has an up-to-date speaker, and a default route or an interface in spec.l2.interfaces`;
}

/** `client` starts with the result of `formatLeaseMac`. */
export function formatNoOffer(client: string): string {
  return `No DHCP server has offered an address to ${client}. Check that the server runs and has free addresses, and that DHCP snooping on the switch does not verify MAC addresses`;
}

/**
 * The reason of the condition Leased that matches a Service's problem. The Service's own reason does not tell, because
 * it is PartlyAssigned if the Service has an IPv6 address.
 */
export function parseLeaseReason(problem: string): "NoReport" | "NoOffer" | undefined {
  if (problem.startsWith("Waiting for a DHCP lease")) return "NoReport";
  return problem.startsWith("No DHCP server has offered") ? "NoOffer" : undefined;
}

export function formatOtherFamilyMissing(family: Family): string {
  return `IPv${family} address not assigned until the other IP family has one too (ipFamilyPolicy: RequireDualStack)`;
}

/** The problems in an AddressAssigned message, except that of an IP family that only waits for the other. */
export function parseAssignedCauses(message: string): readonly string[] {
  return message.split("; ").filter((part) => !/^\S+ from IPPool |RequireDualStack\)$/.test(part));
}

/** A VirtualIP's Conflict condition with the reason ForeignHost. */
export function formatForeignHost(mac: string, address: string, isAnnounced: boolean): string {
  return `${mac}, a host outside the cluster, replies for ${address}${isAnnounced ? " as well" : ""}. Change that host's address`;
}

/** Returns the host's MAC. */
export function parseForeignHost(message: string): string | undefined {
  return /^[0-9a-f]{2}(:[0-9a-f]{2}){5}/.exec(message)?.[0];
}

/** A VirtualIP's Unreachable condition while it is True. */
export function formatUnreachable(address: string, cause: string): string {
  return `${address}: ${cause}`;
}

/** Returns the cause. */
export function parseUnreachable(message: string, address: string): string | undefined {
  const prefix = formatUnreachable(address, "");
  return message.startsWith(prefix) ? message.slice(prefix.length) : undefined;
}

/**
 * The Ready condition of a pod that the controller has marked. It stores the boot ID, so that any controller process can
 * tell whether the node has rebooted since, by comparing the whole message.
 */
export function formatPodMark({ name, bootId }: { readonly name: string; readonly bootId: string }): string {
  return `Berth found node ${name} unreachable (boot ID ${bootId})`;
}
