/**
 * The complete state of one node's speaker as an immutable value, with its inputs and effects. step.ts has the
 * transition function.
 */

import type { IpRange } from "../../../lib/address/range.ts";
import type { SpeakerNodeInfo as LeaseFacts } from "../../../lib/model/speaker-lease.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { ServiceEndpoints } from "../../eligibility/endpoints.ts";
import type { NodeObjectInfo } from "../../eligibility/node.ts";
import type { Gateway } from "../../eligibility/uplink.ts";
import type { PeersInput, PeersState } from "../../lease/peer-leases.ts";
import type { LeaseEvent, OwnLease, ShutdownEffect, ShutdownState } from "../../lifecycle/shutdown.ts";
import type { WatchEvent } from "../../watches.ts";
import type { NodeInterface } from "../candidates/interfaces.ts";
import type { Placement } from "../candidates/placement.ts";
import type { ReversePathDrop } from "../candidates/reverse-path.ts";
import type { SameSegmentPairs } from "../candidates/segments.ts";
import type { AddressState } from "../election/state.ts";
import type { Effect, ReadResult, SpeakerView, WriteResult } from "../election/types.ts";
import type { FromWorker, TableEntry, ToWorker } from "../frames/messages.ts";
import type { BrokenPaths } from "../peers/broken-paths.ts";
import type { Connectivity } from "../peers/connectivity.ts";
import type { Peers } from "../peers/peers.ts";
import type { Verdicts } from "../peers/verdicts.ts";
import type { ScanState } from "../scan/scan.ts";

export interface SpeakerState {
  readonly node: string;
  readonly instance: string;
  /** Even with the exclude label, this node announces addresses that have no other candidate. */
  readonly answersExcluded: boolean;
  readonly ownLease: OwnLease;
  readonly apiUp: boolean;
  /** The initial lists of all watches have arrived. */
  readonly synced: boolean;
  /** The first list of links has arrived from rtnetlink. */
  readonly linksLoaded: boolean;
  readonly shutdown: ShutdownState | undefined;
  /** Bounded, like all maps here, by the number of API objects. */
  readonly vips: ReadonlyMap<string, VirtualIP>;
  readonly nodes: ReadonlyMap<string, NodeObjectInfo>;
  readonly endpoints: ReadonlyMap<string, ServiceEndpoints>;
  readonly interfaces: readonly NodeInterface[];
  /** Which interfaces the worker found to share an L2 segment. Bounded by the number of interface pairs. */
  readonly sameSegmentPairs: SameSegmentPairs;
  /**
   * The paths (by pathKey) on which a peer has ever replied. After each step, bounded by the known speakers times the
   * interfaces.
   */
  readonly reachedPaths: ReadonlySet<string>;
  /** kube-proxy on this node is healthy, or the node has none. */
  readonly proxyReady: boolean;
  /** For each address configured on this node, the links that have it. Bounded by the kernel's address list. */
  readonly local: ReadonlyMap<string, readonly string[]>;
  /** Networks that are local to this node only through a local route. */
  readonly localRoutes: readonly IpRange[];
  /** The effective arp_ignore setting of each interface. */
  readonly arpIgnore: ReadonlyMap<string, number>;
  /** By interface, the sources whose packets the kernel's reverse path filter drops. */
  readonly reversePathDrops: Readonly<Record<string, ReversePathDrop>>;
  /** VirtualIP addresses for which the kernel replies by itself. */
  readonly kernelAnswers: ReadonlySet<string>;
  /** Interfaces whose gateway has stopped replying. Empty if the uplink check is off. */
  readonly uplinkLost: ReadonlySet<string>;
  readonly peerLeases: PeersState;
  readonly peerLeasesWakeAt: number;
  /** When a stale Lease watch last caused all other resources to be relisted too. */
  readonly lastFullRelistMs: number;
  /** This node's own renewals are arriving through the watch, so the age of other Leases is meaningful. */
  readonly canEvaluateLeases: boolean;
  readonly peers: Peers;
  /** The node that owns each MAC, from all Leases of the last hour. Any other MAC belongs to a foreign host. */
  readonly macOwners: ReadonlyMap<string, string>;
  /** By interface, whether any host replies to this node. */
  readonly connectivity: Connectivity;
  /** The L2 segment name of each interface of this node, as published in its Lease. */
  readonly segments: Readonly<Record<string, string>>;
  /** The failure detector's current verdicts. */
  readonly verdicts: Verdicts;
  /** Paths to peers that took over from this running node and have not replied since. */
  readonly brokenPaths: BrokenPaths;
  /** The scan for foreign hosts on the addresses that will be allocated next. */
  readonly scan: ScanState;
  /** The default gateway of each interface, as an extra witness of this node's connectivity. */
  readonly gateways: ReadonlyMap<string, Gateway>;
  /** The watch plan last sent to the failure detector, as JSON, and when it must be recomputed at the latest. */
  readonly sentWatchPlan: { readonly text: string; readonly wakeAt: number };
  /** The view used for the last elections. When it changes, all elections run again. */
  readonly view: SpeakerView;
  readonly addresses: ReadonlyMap<string, AddressState>;
  readonly placements: ReadonlyMap<string, Placement>;
  readonly wakeTimes: ReadonlyMap<string, number>;
  /** Maps an address to the name of its VirtualIP, for routing worker messages. */
  readonly vipNames: ReadonlyMap<string, string>;
  /** When the next step is due at the latest. A much later step reveals a stall. */
  readonly nextStepMs: number;
  /**
   * When this process last detected that it had stalled. Watch events that arrive just afterwards may be out of date.
   */
  readonly stalledMs: number;
  readonly generation: number;
  readonly appliedGeneration: number;
  readonly table: readonly TableEntry[];
  readonly listening: ListenSet;
  readonly lastProbeId: number;
  /** Probes in flight at the worker, by node-wide ID. Bounded by one per address and by MAX_PENDING_PROBES. */
  readonly probes: ReadonlyMap<number, { readonly name: string; readonly id: number }>;
}

/** The interfaces that the worker was last asked to listen on. */
interface ListenSet {
  readonly interfaces: readonly string[];
  /** The set of VirtualIPs has changed since then. */
  readonly isStale: boolean;
  readonly sentMs: number;
}

export type SpeakerInput =
  | WatchEvent
  | { readonly type: "lease"; readonly input: PeersInput }
  | { readonly type: "own-lease"; readonly phase: OwnLease["phase"]; readonly adopted: boolean }
  | { readonly type: "api"; readonly up: boolean }
  | { readonly type: "worker"; readonly message: FromWorker }
  | { readonly type: "arp-ignore"; readonly byInterface: ReadonlyMap<string, number> }
  | { readonly type: "local-routes"; readonly networks: readonly string[] }
  | { readonly type: "unheard"; readonly byInterface: Readonly<Record<string, ReversePathDrop>> }
  | { readonly type: "proxy"; readonly ready: boolean }
  /** The interfaces whose gateway has stopped replying, sorted. */
  | { readonly type: "uplink"; readonly lost: readonly string[] }
  | { readonly type: "gateways"; readonly byInterface: ReadonlyMap<string, Gateway> }
  | { readonly type: "read"; readonly name: string; readonly id: number; readonly result: ReadResult }
  | { readonly type: "written"; readonly name: string; readonly epoch: number; readonly result: WriteResult }
  | { readonly type: "lease-event"; readonly event: LeaseEvent }
  | { readonly type: "shutdown" }
  | { readonly type: "tick" };

export type SpeakerEffect =
  | Exclude<Effect, { type: "probe" | "announce" | "declared-unreachable" }>
  | { readonly type: "worker"; readonly message: ToWorker }
  /** The node info to publish in this node's Lease. */
  | { readonly type: "facts"; readonly facts: LeaseFacts }
  /**
   * The Lease watch is stale, so relist Leases. With `all`, relist everything, because the other watches may be stale
   * too.
   */
  | { readonly type: "relist"; readonly all: boolean }
  | ShutdownEffect;

export interface SpeakerStep {
  readonly state: SpeakerState;
  /** To be executed in this order. */
  readonly effects: readonly SpeakerEffect[];
  readonly wakeAt: number;
}

export const MAX_PENDING_PROBES = 10_000;
/**
 * The minimum interval between full relists caused by a stale Lease watch. The cause may be a slow API server, which
 * every node sees at once and which full lists would slow further. A watch that stays idle times out by itself.
 */
export const FULL_RELIST_INTERVAL_MS = 60_000;

export function announcedVipNames(state: SpeakerState): readonly string[] {
  return [...state.addresses.values()]
    .filter((address) => address.announcing !== undefined)
    .map((address) => address.name);
}
