/**
 * Wireless interfaces are used like any other, and warned about: an access point drops frames for a MAC that it did not let in, or answers
 * ARP and ND out of a table of its own, and many send broadcasts to sleeping clients late or never.
 */
import { existsSync } from "node:fs";
import type { Logger } from "../../../lib/runtime/log.ts";
import { isWireless } from "../../sockets/wireless.ts";
import { wirelessInterfaces } from "../metrics.ts";

export class WirelessWarning {
  readonly #log: Logger;
  readonly #exists: (path: string) => boolean;
  /** Each is named once. BOUNDED: forgotten with its interface. */
  #warned: ReadonlySet<string> = new Set();

  #lastInterfaces: readonly string[] = [];

  constructor(log: Logger, exists?: (path: string) => boolean) {
    this.#log = log;
    this.#exists = exists ?? existsSync;
  }

  /** The interfaces on which this node answers for addresses, or would. */
  update(interfaces: readonly string[]): void {
    if (interfaces === this.#lastInterfaces) return;
    this.#lastInterfaces = interfaces;
    const found = interfaces.filter((name) => isWireless(name, this.#exists));
    for (const name of found) {
      if (this.#warned.has(name)) continue;
      this.#log.warn(
        { interface: name },
        "Using wireless interfaces: access points may drop or reply to ARP and NDP for addresses that move between nodes. If possible, list other interfaces in the pool's spec.l2.interfaces",
      );
    }
    this.#warned = new Set(found);
    wirelessInterfaces.set({}, found.length);
  }
}
