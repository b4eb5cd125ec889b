/** Parses router advertisements (RFC 4861 sections 4.2 and 4.6.2), which any host on the link can send. */
import { checkUsable, ipFromBytes } from "../../lib/address/ip.ts";
import { formatIpv6Prefix, IPV6_PREFIX_LENGTH } from "../../lib/model/ipv6-prefixes.ts";
import { fail, ok, type Result } from "../../lib/runtime/result.ts";
import { read16, read32 } from "./bytes.ts";

export const ROUTER_ADVERTISEMENT = 134;
export const ADVERTISEMENT_HEADER_BYTES = 16;
/** Routers split longer advertisements. This also limits the prefixes in one to 46. */
const ADVERTISEMENT_BYTES_MAX = 1_500;
const PREFIX_INFORMATION = 3;
const PREFIX_INFORMATION_BYTES = 32;
const FLAG_ON_LINK = 0x80;

export interface RouterAdvertisement {
  /** The sender's link-local address. */
  readonly router: string;
  /** 0 if the sender is not a default router, or is shutting down. */
  readonly routerLifetimeMs: number;
  /** The preferred lifetime of each on-link /64, in milliseconds. 0 withdraws the prefix. */
  readonly prefixes: ReadonlyMap<string, number>;
}

/**
 * Validates an ICMPv6 message as in RFC 4861 section 6.1.2, except for the checksum and the hop limit, which the socket
 * checks. `source` is in canonical form.
 */
export function parseRouterAdvertisement(
  bytes: Uint8Array,
  source: string,
): Result<RouterAdvertisement, "source" | "length" | "type" | "option-length"> {
  if (!source.startsWith("fe80:")) return fail("source");
  if (bytes.length < ADVERTISEMENT_HEADER_BYTES || bytes.length > ADVERTISEMENT_BYTES_MAX) return fail("length");
  if (bytes[0] !== ROUTER_ADVERTISEMENT || bytes[1] !== 0) return fail("type");
  const prefixes = new Map<string, number>();
  for (let offset = ADVERTISEMENT_HEADER_BYTES; offset < bytes.length; ) {
    const length = (bytes[offset + 1] ?? 0) * 8;
    if (length === 0 || offset + length > bytes.length) return fail("option-length");
    if (bytes[offset] === PREFIX_INFORMATION) {
      if (length !== PREFIX_INFORMATION_BYTES) return fail("option-length");
      addPrefix(prefixes, bytes.subarray(offset, offset + length));
    }
    offset += length;
  }
  return ok({ router: source, routerLifetimeMs: read16(bytes, 6) * 1_000, prefixes });
}

/** Like hosts, ignores an option whose preferred lifetime exceeds its valid one (RFC 4862 section 5.5.3). */
function addPrefix(prefixes: Map<string, number>, option: Uint8Array): void {
  if (option[2] !== IPV6_PREFIX_LENGTH || ((option[3] as number) & FLAG_ON_LINK) === 0) return;
  const [validSeconds, preferredSeconds] = [read32(option, 4) >>> 0, read32(option, 8) >>> 0];
  const network = ipFromBytes(option.slice(16).map((byte, index) => (index < IPV6_PREFIX_LENGTH / 8 ? byte : 0)));
  if (preferredSeconds > validSeconds || !checkUsable(network).ok) return;
  const prefix = formatIpv6Prefix(network);
  // If a prefix is both offered and withdrawn, keeping it is the safe choice.
  prefixes.set(prefix, Math.max(preferredSeconds * 1_000, prefixes.get(prefix) ?? 0));
}
