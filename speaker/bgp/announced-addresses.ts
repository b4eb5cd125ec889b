/** Turns the sessions' prefixes into `BgpReport.announced`. Parsing is slow, so it parses only what has changed. */
import { parseIp } from "../../lib/address/ip.ts";
import { type AddressSet, bitOf, blockOf } from "../../lib/model/bgp/address-set.ts";
import type { SessionStatus } from "./engine.ts";
import type { RoutePlan } from "./routes.ts";

export class AnnouncedAddresses {
  #addresses = new Set<string>();
  readonly #set = new Map<bigint, bigint>();

  get set(): AddressSet {
    return this.#set;
  }

  update(sessions: readonly SessionStatus[], aggregates: RoutePlan["aggregates"] | undefined): void {
    const addresses = new Set<string>();
    for (const { announced } of sessions)
      for (const prefix of announced) for (const address of aggregates?.get(prefix) ?? [prefix]) addresses.add(address);
    for (const address of this.#addresses) if (!addresses.has(address)) this.#mark(address, false);
    for (const address of addresses) if (!this.#addresses.has(address)) this.#mark(address, true);
    this.#addresses = addresses;
  }

  /** Skips an aggregate that no longer stands for any address. */
  #mark(address: string, isAnnounced: boolean): void {
    const ip = parseIp(address);
    if (!ip.ok) return;
    const [block, bit] = [blockOf(ip.value), bitOf(ip.value)];
    const bits = ((this.#set.get(block) ?? 0n) & ~bit) | (isAnnounced ? bit : 0n);
    if (bits === 0n) this.#set.delete(block);
    else this.#set.set(block, bits);
  }
}
