/** What has happened to an address: it came, went, or moved to another node. */
import { usedByText, type VirtualIP } from "../../lib/model/virtual-ip.ts";

export interface Move {
  readonly address: string;
  readonly services: string;
  readonly what: string;
}

/** undefined: nothing that a watcher wants to know. */
export function moveOf(before: VirtualIP | undefined, after: VirtualIP | undefined): Move | undefined {
  const one = after ?? before;
  const what = whatOf(before, after);
  if (one === undefined || what === undefined) return undefined;
  return { address: one.address, services: usedByText(one.services), what };
}

function whatOf(before: VirtualIP | undefined, after: VirtualIP | undefined): string | undefined {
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
export function moveText({ address, services, what }: Move): string {
  return `${address} (${services || "<none>"})  ${what}`;
}

/** Finds the moves in what a watch tells of VirtualIPs. */
export class MoveFinder {
  /** BOUNDED by the VirtualIPs there are. undefined before the first list: what is there already has not moved. */
  #known: Map<string, VirtualIP> | undefined;

  /** To be called with the first list. */
  begin(vips: readonly VirtualIP[]): void {
    this.#known = new Map(vips.map((vip) => [vip.meta.name, vip]));
  }

  /** To be called with each that came, changed or went. */
  next(name: string, after: VirtualIP | undefined): Move | undefined {
    const known = this.#known;
    if (known === undefined) return undefined;
    const move = moveOf(known.get(name), after);
    if (after === undefined) known.delete(name);
    else known.set(name, after);
    return move;
  }
}
