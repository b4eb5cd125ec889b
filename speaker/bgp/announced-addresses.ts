/** Turns the sessions' prefixes into `BgpReport.announced`. Parsing is slow, so it parses only what has changed. */
import { parseIp } from "../../lib/address/ip.ts";
import { type AddressSet, bitOf, blockOf } from "../../lib/model/bgp/address-set.ts";
import type { SessionStatus } from "./engine.ts";
import type { RoutePlan } from "./routes.ts";

export class AnnouncedAddresses {
  #texts = new Set<string>();
  readonly #set = new Map<bigint, bigint>();

  get set(): AddressSet {
    return this.#set;
  }

  update(sessions: readonly SessionStatus[], aggregates: RoutePlan["aggregates"] | undefined): void {
    const texts = new Set<string>();
    for (const { announced } of sessions)
      for (const prefix of announced) for (const text of aggregates?.get(prefix) ?? [prefix]) texts.add(text);
    for (const text of this.#texts) if (!texts.has(text)) this.#mark(text, false);
    for (const text of texts) if (!this.#texts.has(text)) this.#mark(text, true);
    this.#texts = texts;
  }

  /** Skips an aggregate that no longer stands for any address. */
  #mark(text: string, isAnnounced: boolean): void {
    const ip = parseIp(text);
    if (!ip.ok) return;
    const [block, bit] = [blockOf(ip.value), bitOf(ip.value)];
    const bits = ((this.#set.get(block) ?? 0n) & ~bit) | (isAnnounced ? bit : 0n);
    if (bits === 0n) this.#set.delete(block);
    else this.#set.set(block, bits);
  }
}
