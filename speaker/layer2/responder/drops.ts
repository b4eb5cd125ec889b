/** Which of the reasons for dropping a frame point to a broken or hostile host, and which host that is. */

import { MAC_BYTES } from "../../../lib/address/mac.ts";
import { copyBytes, macText } from "../../sockets/bytes.ts";
import { ETHERNET_HEADER_BYTES, ETHERNET_SOURCE_OFFSET } from "../../sockets/ethernet.ts";
import type { MldDrop } from "../packet/mld.ts";
import type { ResponderDrop } from "./responder.ts";

/**
 * No well-behaved host sends such frames. Each reason names the protocol and the field or check that was invalid, and
 * "-short" means truncated. Other drops are normal traffic: requests for other addresses, replies and announcements.
 */
const MALFORMED: ReadonlySet<string> = new Set<ResponderDrop | MldDrop | "too-long">([
  "ethernet-short",
  "ethernet-source",
  "arp-short",
  "arp-hardware-type",
  "arp-protocol-type",
  "arp-lengths",
  "arp-operation",
  "arp-sender-mac",
  "ip6-short",
  "ip6-version",
  "ip6-length",
  "ip6-next-header",
  "ip6-source",
  "nd-hop-limit",
  "nd-short",
  "nd-type",
  "nd-code",
  "nd-checksum",
  "nd-target",
  "nd-option-length",
  "nd-option-address",
  "nd-dad-destination",
  "nd-dad-source-option",
  "nd-solicited-multicast",
  "mld-short",
  "mld-version",
  "mld-hop-by-hop",
  "mld-router-alert",
  "mld-hop-limit",
  "mld-source",
  "mld-type",
  "mld-checksum",
  "mld-group",
  "mld-destination",
  "mld-sources",
  "too-long",
]);

export function isMalformed(outcome: string): boolean {
  return MALFORMED.has(outcome);
}

/** Remembers the source MAC of the last malformed frame for each drop reason. */
export class MalformedSenders {
  /**
   * Bounded by the fixed list of reasons. Each buffer is allocated once, because this code runs for every frame of a
   * flood.
   */
  readonly #lastMacByReason = new Map<string, Uint8Array>();

  record(reason: string, bytes: Uint8Array, offset: number, end: number): void {
    if (end - offset < ETHERNET_HEADER_BYTES) return;
    let mac = this.#lastMacByReason.get(reason);
    if (mac === undefined) {
      mac = new Uint8Array(MAC_BYTES);
      this.#lastMacByReason.set(reason, mac);
    }
    copyBytes(bytes, offset + ETHERNET_SOURCE_OFFSET, mac, 0, MAC_BYTES);
  }

  get macs(): Readonly<Record<string, string>> {
    return Object.fromEntries([...this.#lastMacByReason].map(([reason, mac]) => [reason, macText(mac, 0)]));
  }
}
