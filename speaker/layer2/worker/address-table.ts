/**
 * The addresses that the worker knows about, and the index in which it looks up received ARP and NDP frames. There are
 * three kinds of address:
 * - Held addresses, which this node announces. They are the entries of the table.
 * - Listened addresses. The worker reports when another host announces one of them.
 * - Probed addresses. The worker must recognise the replies to its probes for them.
 */

import { groupKey } from "../multicast/group-plan.ts";
import type { AnnounceRequest } from "../outgoing/announcer.ts";
import type { ProbeRequest } from "../outgoing/prober.ts";
import type { TableEntry } from "../responder/address-index.ts";
import { type AddressIndex, buildIndex, EMPTY_INDEX, parseAddressBytes } from "../responder/address-index.ts";
import { createMacSet } from "../responder/mac-set.ts";
import type { LostAddress } from "./fence.ts";
import type { ToWorker } from "./messages.ts";

/**
 * After duplicate address detection finds an address free, it is usually added to the table. Its multicast group is
 * kept for this long, to avoid leaving and rejoining it.
 */
const KEEP_PROBED_GROUP_MS = 3_000;

export class AddressTable {
  #entries: readonly TableEntry[] = [];
  #listenedInterfaces: readonly string[] = [];
  #listened: readonly string[] = [];
  #detectorAddresses: readonly string[] = [];
  #peerMacs = EMPTY_INDEX.peers;
  /** Addresses under duplicate address detection, by probe id. Bounded by the limit on concurrent probes. */
  readonly #dadProbes = new Map<number, TableEntry>();
  /**
   * Addresses probed with an ordinary request, by probe id. This node is not about to announce them, so it need not
   * join their multicast groups. Bounded by the limit on concurrent probes.
   */
  readonly #plainProbes = new Map<number, TableEntry>();
  /** Finished probes, and until when their groups are kept. Bounded by the probes made within KEEP_PROBED_GROUP_MS. */
  readonly #lingering = new Map<number, { readonly entry: TableEntry; readonly untilMs: number }>();
  /**
   * Held addresses for which the worker has stopped replying, because another node announced them. Each maps to the
   * sequence number of the `lost` message that reported this to the main thread. Bounded, because an entry is removed
   * when the main thread has read that message and sent a new table.
   */
  readonly #lost = new Map<string, number>();
  #lossCount = 0;
  /** "INTERFACE ADDRESS" for every address that this node currently replies for. */
  #held: ReadonlySet<string> = new Set();
  #index: AddressIndex = EMPTY_INDEX;
  #needsRebuild = false;
  #invalid: readonly string[] = [];

  /** Rebuilt on first use after a change, so that many changes in a row cause only one rebuild. */
  get index(): AddressIndex {
    if (this.#needsRebuild) this.#build();
    return this.#index;
  }

  replace(message: Extract<ToWorker, { type: "table" }>): void {
    this.#entries = message.entries;
    const lastReadLossNumber = message.lossSeen ?? Number.POSITIVE_INFINITY;
    for (const [address, lossNumber] of this.#lost) if (lossNumber <= lastReadLossNumber) this.#lost.delete(address);
    this.#needsRebuild = true;
  }

  listen(interfaces: readonly string[], addresses: readonly string[]): void {
    this.#listenedInterfaces = interfaces;
    this.#listened = addresses;
    this.#needsRebuild = true;
  }

  addProbes(requests: readonly ProbeRequest[]): void {
    for (const { id, address, interface: name, from } of requests) {
      const entry = { address, interface: name };
      // A probe without a sender address (`from`) is duplicate address detection.
      if (from === undefined) this.#dadProbes.set(id, entry);
      else this.#plainProbes.set(id, entry);
    }
    this.#needsRebuild = true;
  }

  /**
   * The failure detector probes these addresses to check that other nodes are alive, and `peerMacs` are the MACs of
   * those nodes. The addresses are indexed only so that the replies are recognised.
   */
  setDetectorAddresses(addresses: readonly string[], peerMacs: Iterable<string>): void {
    this.#detectorAddresses = addresses;
    this.#peerMacs = createMacSet(peerMacs);
    this.#needsRebuild = true;
  }

  finishProbe(id: number, now: number): void {
    const entry = this.#dadProbes.get(id);
    if (entry !== undefined) this.#lingering.set(id, { entry, untilMs: now + KEEP_PROBED_GROUP_MS });
    this.#dadProbes.delete(id);
    this.#plainProbes.delete(id);
    this.#needsRebuild = true;
  }

  /** Drops finished probes whose groups are no longer needed. Returns true if there were any. */
  expireFinishedProbes(now: number): boolean {
    const before = this.#lingering.size;
    for (const [id, { untilMs }] of this.#lingering) if (untilMs <= now) this.#lingering.delete(id);
    return this.#lingering.size < before;
  }

  /**
   * The keys of the solicited-node groups to join. Probed addresses come first, because their groups must be joined
   * before the first probe (RFC 4862 section 5.4.2). Held addresses follow. They include the addresses in `#lost`,
   * because this node usually resumes replying for them.
   */
  groupKeys(sockets: { getInterface(name: string): { readonly index: number } | undefined }): ReadonlySet<number> {
    const keys = new Set<number>();
    const ended = [...this.#lingering.values()].map((probe) => probe.entry);
    for (const { address, interface: name } of [...this.#dadProbes.values(), ...this.#entries, ...ended]) {
      if (!address.includes(":")) continue;
      const bytes = this.index.bytes.get(address) ?? parseAddressBytes(address);
      const index = sockets.getInterface(name)?.index;
      if (bytes?.length === 16 && index !== undefined) keys.add(groupKey(index, bytes));
    }
    return keys;
  }

  /** Stops replying for these addresses and returns the sequence number for the `lost` message that reports them. */
  markLost(addresses: readonly LostAddress[]): number {
    this.#lossCount++;
    for (const { address } of addresses) this.#lost.set(address, this.#lossCount);
    this.#needsRebuild = true;
    return this.#lossCount;
  }

  isHeld(address: string, name: string): boolean {
    if (this.#needsRebuild) this.#build();
    return this.#held.has(`${name} ${address}`);
  }

  /** The addresses that this node currently replies for on the interface. */
  heldOn(name: string): readonly AnnounceRequest[] {
    const entries = this.#entries.filter((entry) => entry.interface === name && this.isHeld(entry.address, name));
    return entries.map((entry) => ({ ...entry, family: entry.address.includes(":") ? 6 : 4 }));
  }

  /** The interfaces that need sockets. */
  interfaces(): ReadonlySet<string> {
    return new Set([...this.#listenedInterfaces, ...this.#entries.map((entry) => entry.interface)]);
  }

  /** Returns and clears the strings from the latest messages that were not valid IP addresses. */
  takeInvalid(): readonly string[] {
    if (this.#needsRebuild) this.#build();
    const invalid = this.#invalid;
    this.#invalid = [];
    return invalid;
  }

  #build(): void {
    const lost = new Set(this.#lost.keys());
    const probeAddresses = [...this.#dadProbes.values(), ...this.#plainProbes.values()].map((entry) => entry.address);
    const probed = [...probeAddresses, ...this.#detectorAddresses];
    const input = { entries: this.#entries, listened: this.#listened, probed, lost, peers: this.#peerMacs };
    const { index, invalid } = buildIndex(input, this.#index);
    this.#index = index;
    this.#invalid = invalid;
    const invalidSet = new Set(invalid);
    const held = this.#entries.filter((entry) => !lost.has(entry.address) && !invalidSet.has(entry.address));
    this.#held = new Set(held.map((entry) => `${entry.interface} ${entry.address}`));
    this.#needsRebuild = false;
  }
}
