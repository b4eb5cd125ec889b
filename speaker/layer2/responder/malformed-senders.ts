/** Remembers the source MAC of the last malformed frame for each drop reason. */
import { copyBytes, macText } from "../../sockets/bytes.ts";
import { ETHERNET_HEADER_BYTES, ETHERNET_SOURCE_OFFSET } from "../packet/ethernet.ts";

const MAC_BYTES = 6;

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
