/** Exports the speaker's state as gauges, and logs changes of verdicts, isolated interfaces and broken paths. */
import { addToCount } from "../../../lib/collections/counts.ts";
import { changedKeys } from "../../../lib/collections/sharded-map.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import type { AddressState } from "../election/state.ts";
import type { SpeakerState } from "../node/state.ts";
import { reportedBrokenPaths } from "../peers/broken-paths.ts";
import { parsePathKey, pathKey } from "../peers/path.ts";
import { isolatedInterfaces, type Verdicts } from "../peers/verdicts.ts";
import type { MoveReason } from "../reasons.ts";
import {
  actingGauge,
  addressesContested,
  addressesHeld,
  brokenPathsGauge,
  highestEpoch,
  isolated,
  unresponsivePeers,
} from "./metrics.ts";

export class StateReporter {
  readonly #log: Logger;
  /** The isolated interfaces at the last update, joined by commas; "" if there were none. */
  #isolatedOn = "";
  /** The keys of the broken paths at the last update. */
  #brokenPaths: readonly string[] = [];
  #verdicts: Verdicts = new Map();
  /** The addresses at the last update. */
  #addresses: SpeakerState["addresses"] = new Map();
  /** The number of those that this node announces, and of the announced ones that a foreign host also uses. */
  readonly #counts = { held: 0, contested: 0 };
  /** The number of announced addresses, by the epoch of their holder record. */
  readonly #countByEpoch = new Map<number, number>();

  constructor(log: Logger) {
    this.#log = log;
  }

  update(state: SpeakerState): void {
    actingGauge.set({}, state.view.acting ? 1 : 0);
    this.#reportAddresses(state.addresses);
    unresponsivePeers.set({}, state.verdicts.size);
    this.#reportVerdicts(state.verdicts);
    const isolatedNames = isolatedInterfaces(state);
    this.#reportIsolation(isolatedNames);
    this.#reportBrokenPaths(reportedBrokenPaths(state.brokenPaths, isolatedNames));
  }

  #reportAddresses(addresses: SpeakerState["addresses"]): void {
    for (const name of changedKeys(this.#addresses, addresses)) {
      this.#count(this.#addresses.get(name), -1);
      this.#count(addresses.get(name), 1);
    }
    this.#addresses = addresses;
    addressesHeld.set({}, this.#counts.held);
    addressesContested.set({}, this.#counts.contested);
    highestEpoch.set({}, Math.max(0, ...this.#countByEpoch.keys()));
  }

  #count(address: AddressState | undefined, change: 1 | -1): void {
    if (address?.announcing === undefined) return;
    this.#counts.held += change;
    if (address.foreignHost !== undefined) this.#counts.contested += change;
    addToCount(this.#countByEpoch, address.record?.epoch ?? 0, change);
  }

  #reportIsolation(interfaces: readonly string[]): void {
    isolated.set({}, interfaces.length);
    const text = interfaces.join();
    if (text !== this.#isolatedOn && text !== "")
      this.#log.warn({ interfaces }, "Interfaces are isolated: no traffic received, not taking over addresses on them");
    this.#isolatedOn = text;
  }

  /** Logs new and cleared verdicts. A verdict about a gateway has an empty node name. */
  #reportVerdicts(current: Verdicts): void {
    if (current === this.#verdicts) return;
    for (const [key, { node, interface: interfaceName, kind }] of current)
      if (this.#verdicts.get(key)?.kind !== kind)
        this.#log.info({ node, interface: interfaceName, reason: kind }, "Probed host is unresponsive");
    for (const [key, { node, interface: interfaceName, kind }] of this.#verdicts)
      if (!current.has(key))
        this.#log.info({ node, interface: interfaceName, reason: kind }, "Probed host is no longer unresponsive");
    this.#verdicts = current;
  }

  #reportBrokenPaths(paths: readonly string[]): void {
    brokenPathsGauge.set({}, paths.length);
    for (const path of paths.filter((key) => !this.#brokenPaths.includes(key)))
      this.#log.warn(
        pathLogFields(path),
        "Path to peer is broken: it reports this node as down, and this node receives nothing from it",
      );
    for (const path of this.#brokenPaths.filter((key) => !paths.includes(key)))
      this.#log.info(pathLogFields(path), "Path to peer is no longer broken: the peer is reachable or gone");
    this.#brokenPaths = paths;
  }
}

/**
 * For an address that was just taken over from a dead node, the time since that node last replied; undefined for other
 * moves. The VirtualIP's `holder` still names the dead node at this point, because the new node announces first and
 * updates the object afterwards.
 */
export function failoverDurationMs(
  { vips, verdicts }: Pick<SpeakerState, "vips" | "verdicts">,
  moved: { readonly name: string; readonly interface: string; readonly reason: MoveReason },
  now: number,
): number | undefined {
  if (moved.reason !== "holder-unreachable") return undefined;
  const verdict = verdicts.get(pathKey(vips.get(moved.name)?.holder?.node ?? "", moved.interface));
  return verdict && now - verdict.lastReplyMs;
}

function pathLogFields(path: string): { readonly peer: string; readonly interface: string } {
  const { node, ownInterface } = parsePathKey(path);
  return { peer: node, interface: ownInterface };
}
