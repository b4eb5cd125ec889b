/** What the speaker's state is, as metrics; and what in it must not go unnoticed, in the log. */
import type { Logger } from "../../lib/runtime/log.ts";
import { reportedPaths } from "../neighbours/broken-paths.ts";
import { pathKey, pathOf } from "../neighbours/path.ts";
import { isolatedOn, type Verdicts } from "../neighbours/verdicts.ts";
import type { SpeakerState } from "../node/state.ts";
import type { MoveReason } from "../reasons.ts";
import { acting, broken, contested, held, highestEpoch, isolated, verdicts } from "./metrics.ts";

export class Gauges {
  readonly #log: Logger;
  #isolatedOn = "";
  #broken: readonly string[] = [];
  #verdicts: Verdicts = new Map();

  constructor(log: Logger) {
    this.#log = log;
  }

  show(state: SpeakerState): void {
    acting.set({}, state.view.acting ? 1 : 0);
    const served = [...state.addresses.values()].filter((one) => one.serving !== undefined);
    held.set({}, served.length);
    contested.set({}, served.filter((one) => one.foreign !== undefined).length);
    highestEpoch.set(
      {},
      served.reduce((highest, one) => Math.max(highest, one.record?.epoch ?? 0), 0),
    );
    verdicts.set({}, state.verdicts.size);
    this.#showVerdicts(state.verdicts);
    const isolated = isolatedOn(state);
    this.#showIsolation(isolated);
    this.#showBroken(reportedPaths(state.brokenPaths, isolated));
  }

  #showIsolation(interfaces: readonly string[]): void {
    isolated.set({}, interfaces.length);
    const text = interfaces.join();
    if (text !== this.#isolatedOn && text !== "")
      this.#log.warn({ interfaces }, "Interfaces are isolated: no traffic received, not taking over addresses on them");
    this.#isolatedOn = text;
  }

  /** One on the gateway names no node. */
  #showVerdicts(found: Verdicts): void {
    if (found === this.#verdicts) return;
    for (const [key, { node, interface: on, kind }] of found)
      if (this.#verdicts.get(key)?.kind !== kind)
        this.#log.info({ node, interface: on, reason: kind }, "Probed host is unresponsive");
    for (const [key, { node, interface: on, kind }] of this.#verdicts)
      if (!found.has(key))
        this.#log.info({ node, interface: on, reason: kind }, "Probed host is no longer unresponsive");
    this.#verdicts = found;
  }

  #showBroken(paths: readonly string[]): void {
    broken.set({}, paths.length);
    for (const path of paths.filter((one) => !this.#broken.includes(one)))
      this.#log.warn(
        peerOf(path),
        "Path to peer is broken: it reports this node as down, and this node receives nothing from it",
      );
    for (const path of this.#broken.filter((one) => !paths.includes(one)))
      this.#log.info(peerOf(path), "Path to peer is no longer broken: the peer is reachable or gone");
    this.#broken = paths;
  }
}

/** How long the dead node was silent that an address has just been taken from; undefined for other moves. The record still names that node. */
export function silentMs(
  { vips, verdicts }: Pick<SpeakerState, "vips" | "verdicts">,
  moved: { readonly name: string; readonly interface: string; readonly reason: MoveReason },
  now: number,
): number | undefined {
  if (moved.reason !== "holder-unreachable") return undefined;
  const verdict = verdicts.get(pathKey(vips.get(moved.name)?.holder?.node ?? "", moved.interface));
  return verdict && now - verdict.heardMs;
}

function peerOf(path: string): { readonly peer: string; readonly interface: string } {
  const { node, ownInterface } = pathOf(path);
  return { peer: node, interface: ownInterface };
}
