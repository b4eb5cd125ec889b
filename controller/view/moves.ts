/** What has happened to an address: it came, went, or moved to another node. */
import { usedByText, type VirtualIP } from "../../lib/model/virtual-ip.ts";

export interface Move {
  readonly address: string;
  readonly services: string;
  readonly what: string;
}

/** undefined: nothing that a watcher wants to know. */
export function detectMove(before: VirtualIP | undefined, after: VirtualIP | undefined): Move | undefined {
  const vip = after ?? before;
  const what = describeChange(before, after);
  if (vip === undefined || what === undefined) return undefined;
  return { address: vip.address, services: usedByText(vip.services), what };
}

function describeChange(before: VirtualIP | undefined, after: VirtualIP | undefined): string | undefined {
  if (after === undefined) return "was released";
  const from = before?.holder?.node ?? "";
  const to = after.holder?.node ?? "";
  if (before === undefined && to === "") return "was assigned";
  if (before?.holder?.epoch === after.holder?.epoch) return undefined;
  const reason = after.holder?.reason ?? "";
  if (from === to) return `${to || "<none>"} re-announced (${reason})`;
  return `${from || "<none>"} → ${to || "<none>"} (${reason})`;
}

/** One line for a terminal. */
export function formatMove({ address, services, what }: Move): string {
  return `${address} (${services || "<none>"})  ${what}`;
}

/** Finds the moves in what a watch tells of VirtualIPs. */
export class MoveFinder {
  /** BOUNDED by the VirtualIPs there are. undefined before the first list: what is there already has not moved. */
  #lastSeen: Map<string, VirtualIP> | undefined;

  /** To be called with the first list. */
  begin(vips: readonly VirtualIP[]): void {
    this.#lastSeen = new Map(vips.map((vip) => [vip.meta.name, vip]));
  }

  /** To be called with each that came, changed or went. */
  next(name: string, after: VirtualIP | undefined): Move | undefined {
    const lastSeen = this.#lastSeen;
    if (lastSeen === undefined) return undefined;
    const move = detectMove(lastSeen.get(name), after);
    if (after === undefined) lastSeen.delete(name);
    else lastSeen.set(name, after);
    return move;
  }
}
