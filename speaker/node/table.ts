/** The table for the worker: on which interfaces each address is answered, and what is to be announced because they are others now. */
import type { Placement } from "../candidates/place.ts";
import type { AddressState } from "../election/state.ts";
import type { TableEntry, ToWorker } from "../frames/messages.ts";
import type { MoveReason } from "../reasons.ts";

type Announce = Extract<ToWorker, { type: "announce" }>;

/**
 * Where a held address is answered: the recorded interface, and one for each other segment that it may stand on (W3). The others follow from the
 * same facts at each step and need no record. Nor are they asked before the first use, or watched: a foreign host there is found when it answers,
 * and silence there by clients alone.
 */
export function announcingInterfaces(state: AddressState, placement: Placement | undefined): readonly string[] {
  const { announcing } = state;
  if (announcing === undefined) return [];
  const others = (placement?.eligibility.segments ?? []).filter((names) => !names.includes(announcing.interface));
  return [announcing.interface, ...others.flatMap((names) => names.slice(0, 1))];
}

/** By address, the recorded interface first. */
export function buildTable(
  addresses: ReadonlyMap<string, AddressState>,
  placements: ReadonlyMap<string, Placement>,
): readonly TableEntry[] {
  return [...addresses.values()]
    .filter((state) => state.announcing !== undefined)
    .sort((left, right) => (left.address < right.address ? -1 : left.address > right.address ? 1 : 0))
    .flatMap((state) =>
      announcingInterfaces(state, placements.get(state.name)).map((name) => ({
        address: state.address,
        interface: name,
      })),
    );
}

/**
 * Announcements for addresses that were answered before and still are: on an interface that joins, so that its segment learns of them; on
 * the recorded one where another turned out to be on its segment, since clients may have that one's MAC.
 */
export function reannouncements(
  before: readonly TableEntry[],
  after: readonly TableEntry[],
  placementOfAddress: (address: string) => Placement | undefined,
): readonly Announce[] {
  const previousByAddress = Map.groupBy(before, (entry) => entry.address);
  return [...Map.groupBy(after, (entry) => entry.address)].flatMap(([address, entries]) => {
    const names = entries.map((entry) => entry.interface);
    const previousNames = previousByAddress.get(address)?.map((entry) => entry.interface) ?? [];
    if (previousNames.length === 0 || previousNames[0] !== names[0]) return [];
    const added = names.filter((name) => !previousNames.includes(name));
    const usable = placementOfAddress(address)?.eligibility.usable ?? [];
    const merged = previousNames.some(
      (name) => !names.includes(name) && usable.some((state) => state.interface === name),
    );
    return [...added, ...(merged ? names.slice(0, 1) : [])].map(
      (name): Announce => ({ type: "announce", address, interface: name, reason: "interface-changed" }),
    );
  });
}

/** One more round for each address that this node holds by record, where it is answered. Who hands over, or takes, says nothing beside the other one. */
export function announceHeldAddressesOnce(
  { node, table }: { readonly node: string; readonly table: readonly TableEntry[] },
  addresses: Iterable<AddressState>,
): readonly Announce[] {
  const settled = [...addresses].filter(
    ({ record, handOver, task }) => record?.node === node && handOver === undefined && task.kind !== "write",
  );
  const held = new Map(settled.map((state) => [state.address, (state.record?.reason ?? "first-holder") as MoveReason]));
  return table.flatMap(({ address, interface: name }) => {
    const reason = held.get(address);
    return reason === undefined ? [] : [{ type: "announce", address, interface: name, reason, once: true }];
  });
}
