/**
 * Builds the worker's table of addresses and interfaces, and the announcements that are needed when an address's
 * interfaces change. The record names only one interface, the recorded interface.
 */
import type { Placement } from "../candidates/placement.ts";
import type { AddressState } from "../election/state.ts";
import { recordedMoveReason } from "../reasons.ts";
import type { TableEntry } from "../responder/address-index.ts";
import type { ToWorker } from "../worker/messages.ts";

type Announce = Extract<ToWorker, { type: "announce" }>;

/**
 * The interfaces on which this node announces an address: the recorded one, plus one on each other eligible L2 segment.
 * Announcing on two interfaces of one segment would give clients two MACs for the address.
 *
 * The extra interfaces are computed from the current state and stored nowhere. The address is neither probed on them
 * before first use nor monitored there by other nodes. So a conflicting host on those segments is found only when it
 * announces the address, and an outage there is noticed only by clients.
 */
export function announcingInterfaces(state: AddressState, placement: Placement | undefined): readonly string[] {
  const { announcing } = state;
  if (announcing === undefined) return [];
  const others = (placement?.eligibility.segments ?? []).filter((names) => !names.includes(announcing.interface));
  return [announcing.interface, ...others.flatMap((names) => names.slice(0, 1))];
}

/** Sorted by address, with the recorded interface first. */
export function buildTable(
  addresses: Iterable<AddressState>,
  placements: ReadonlyMap<string, Placement>,
): readonly TableEntry[] {
  return [...addresses]
    .filter((state) => state.announcing !== undefined)
    .sort(compareByAddress)
    .flatMap((state) =>
      announcingInterfaces(state, placements.get(state.name)).map((name) => ({
        address: state.address,
        interface: name,
      })),
    );
}

export function compareByAddress(left: { readonly address: string }, right: { readonly address: string }): number {
  return left.address < right.address ? -1 : left.address > right.address ? 1 : 0;
}

/** The generation of the table in which this node last started or stopped announcing the address; or 0. */
export function awaitedGeneration(address: AddressState | undefined): number {
  return address?.announcing?.generation ?? address?.withdrawnGeneration ?? 0;
}

/**
 * Announcements for addresses that stay on this node but change interfaces. An added interface announces so that its
 * segment learns the address. If an extra interface was dropped because it turned out to share a segment with another,
 * the recorded interface announces, because clients may have cached the dropped interface's MAC.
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
    const segmentsMerged = previousNames.some(
      (name) => !names.includes(name) && usable.some((usableInterface) => usableInterface.interface === name),
    );
    return [...added, ...(segmentsMerged ? names.slice(0, 1) : [])].map(
      (name): Announce => ({ type: "announce", address, interface: name, reason: "interface-changed" }),
    );
  });
}

/**
 * Builds one more round of announcements for each address whose record names this node. Skips an address while it is
 * being handed over or its record is being written. Such an address is moving to or from another node, and an extra
 * announcement would compete with that node's.
 */
export function announceHeldAddressesOnce(
  { node, table }: { readonly node: string; readonly table: readonly TableEntry[] },
  addresses: Iterable<AddressState>,
): readonly Announce[] {
  const settled = [...addresses].filter(
    ({ record, handOver, task }) => record?.node === node && handOver === undefined && task.kind !== "write",
  );
  const held = new Map(settled.map((state) => [state.address, recordedMoveReason(state.record)]));
  return table.flatMap(({ address, interface: name }) => {
    const reason = held.get(address);
    return reason === undefined ? [] : [{ type: "announce", address, interface: name, reason, once: true }];
  });
}
