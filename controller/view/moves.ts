/** Detects "moves": an address was allocated, was released, or changed its holder (the node that announces it). */
import { usedByText, type VirtualIP } from "../../lib/model/virtual-ip.ts";

export interface Move {
  readonly address: string;
  readonly services: string;
  readonly what: string;
}

/** Returns undefined if the change is of no interest to the user. */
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

/** Detects moves in the watch events of VirtualIPs. */
export class MoveFinder {
  /** Undefined until the first list, whose items do not count as moves. Bounded by the number of VirtualIPs. */
  #lastSeen: Map<string, VirtualIP> | undefined;

  /** Call it with the first list. */
  begin(vips: readonly VirtualIP[]): void {
    this.#lastSeen = new Map(vips.map((vip) => [vip.meta.name, vip]));
  }

  /** Call it for each VirtualIP that is added, changed or deleted. */
  next(name: string, after: VirtualIP | undefined): Move | undefined {
    const lastSeen = this.#lastSeen;
    if (lastSeen === undefined) return undefined;
    const move = detectMove(lastSeen.get(name), after);
    if (after === undefined) lastSeen.delete(name);
    else lastSeen.set(name, after);
    return move;
  }
}
