/**
 * Warns when Service addresses may be announced on a wireless interface. Berth uses such an interface like any other,
 * but moving an address between nodes is unreliable there. An access point may drop frames for a MAC that has not
 * associated with it, or reply to ARP and NDP from its own table. Many also deliver broadcasts to sleeping clients late
 * or never.
 */
import { existsSync } from "node:fs";
import type { Logger } from "../../../lib/runtime/log.ts";
import { isWireless } from "../../sockets/wireless.ts";
import { wirelessInterfaces } from "./metrics.ts";

export class WirelessWarning {
  readonly #log: Logger;
  readonly #exists: (path: string) => boolean;
  /** The interfaces already warned about. An entry is removed when its interface is no longer used. */
  #warned: ReadonlySet<string> = new Set();

  #lastInterfaces: readonly string[] = [];

  constructor(log: Logger, exists?: (path: string) => boolean) {
    this.#log = log;
    this.#exists = exists ?? existsSync;
  }

  /** Takes the interfaces on which this node announces addresses or could do so. */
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
