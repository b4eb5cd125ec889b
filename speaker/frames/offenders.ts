/** Who sent what could not be read: the Ethernet source of the last such frame, by reason. */
import { copyBytes, macText } from "../packet/bytes.ts";
import { ETHERNET_HEADER_BYTES, ETHERNET_SOURCE_OFFSET } from "../packet/ethernet.ts";

const MAC_BYTES = 6;

export class MalformedSenders {
  /** BOUNDED by the closed list of reasons; made once for each, since a flood comes through here. */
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
