/** Everything the speaker of one node knows, as one value, and what it is told and wants done (step.ts is the step). */
import type { IpRange } from "../../lib/address/range.ts";
import type { NextAddresses } from "../../lib/model/next-addresses.ts";
import type { SpeakerNodeInfo as LeaseFacts } from "../../lib/model/speaker-lease.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { ServiceEndpoints } from "../candidates/endpoints.ts";
import type { NodeInterface } from "../candidates/interfaces.ts";
import type { NodeObjectInfo } from "../candidates/order.ts";
import type { Placement } from "../candidates/place.ts";
import type { ReversePathDrop } from "../candidates/reverse-path.ts";
import type { SameSegmentPairs } from "../candidates/segments.ts";
import type { Gateway } from "../candidates/uplink.ts";
import type { Effect, ReadResult, SpeakerView, WriteResult } from "../election/inputs.ts";
import type { AddressState } from "../election/state.ts";
import type { FromWorker, TableEntry, ToWorker } from "../frames/messages.ts";
import type { PeersInput, PeersState } from "../lease/peers.ts";
import type { BrokenPaths } from "../neighbours/broken-paths.ts";
import type { Connectivity } from "../neighbours/hearing.ts";
import type { Peers } from "../neighbours/neighbours.ts";
import type { Verdicts } from "../neighbours/verdicts.ts";
import type { ScanState } from "../scan/scan.ts";

/** What this process may do by its node's Lease. */
export type OwnLease =
  /** The former instance still has it (rolling update), or the first renewal is under way. */
  | { readonly phase: "waiting" }
  /** `adopted`: the former instance handed it over while it lived, so its records are ours as they stand (F9). */
  | { readonly phase: "acting"; readonly sinceMs: number; readonly adopted: boolean }
  | { readonly phase: "lost" };

export type ShutdownState =
  /** The heartbeat was told; it says which of the two ways it is. */
  | { readonly kind: "requested"; readonly sinceMs: number }
  /** The Lease names the next instance on this node: nothing moves, and nothing is written any more. */
  | { readonly kind: "transferring-lease"; readonly sinceMs: number; readonly successorActingMs: number }
  /** Every address is handed over; `markedMs` is when the Lease came to say so, -Infinity while it does not. */
  | { readonly kind: "handing-over"; readonly sinceMs: number; readonly leavingPublishedMs: number }
  /** Nothing is answered any more: the Lease is given up. */
  | { readonly kind: "releasing"; readonly sinceMs: number }
  | { readonly kind: "done" };

/** What the heartbeat tells of a shutdown (speaker/lease/heartbeat-types.ts). */
export type LeaseEvent = "leaving" | "handed-over" | "successor-acting" | "ended";

export interface SpeakerState {
  readonly node: string;
  readonly instance: string;
  /** This node answers where nobody else may while it has the exclude label. */
  readonly answersExcluded: boolean;
  readonly ownLease: OwnLease;
  readonly apiUp: boolean;
  /** Every list has arrived. */
  readonly synced: boolean;
  /** rtnetlink has spoken. */
  readonly linksLoaded: boolean;
  readonly shutdown: ShutdownState | undefined;
  /** BOUNDED, as all maps here, by the objects of the API server. */
  readonly vips: ReadonlyMap<string, VirtualIP>;
  readonly nodes: ReadonlyMap<string, NodeObjectInfo>;
  readonly endpoints: ReadonlyMap<string, ServiceEndpoints>;
  readonly interfaces: readonly NodeInterface[];
  /** Which of them are on one segment, as the worker has heard. BOUNDED by the pairs of interfaces. */
  readonly sameSegmentPairs: SameSegmentPairs;
  /** Nodes that have answered there once, by pathKey. BOUNDED by `speakers` and the interfaces, once a step is over. */
  readonly reachedPaths: ReadonlySet<string>;
  /** kube-proxy of this node translates, or there is none (proxy-health.ts). */
  readonly proxyReady: boolean;
  /** The links that have an address as their own, by address. BOUNDED by what the kernel has. */
  readonly local: ReadonlyMap<string, readonly string[]>;
  /** Networks that are this node's own by a route alone (kernel-answers.ts). */
  readonly localRoutes: readonly IpRange[];
  /** What the kernel's arp_ignore amounts to, by interface. */
  readonly arpIgnore: ReadonlyMap<string, number>;
  /** Whose packets the kernel drops, by interface (reverse-path.ts). */
  readonly reversePathDrops: Readonly<Record<string, ReversePathDrop>>;
  /** Addresses of VirtualIPs that the kernel answers for by itself (kernel-answers.ts). */
  readonly kernelAnswers: ReadonlySet<string>;
  /** Own interfaces whose gateway does not answer any more; none without the check. */
  readonly uplinkLost: ReadonlySet<string>;
  readonly peerLeases: PeersState;
  readonly peerLeasesWakeAt: number;
  /** When a dead watch of Leases last had everything else listed, too. */
  readonly lastFullRelistMs: number;
  /** This node's own renewals come through the watch, so the age of others' Leases says something. */
  readonly canEvaluateLeases: boolean;
  readonly peers: Peers;
  /** Which node a MAC belongs to, out of all Leases of the last hour. A MAC that is not here is foreign. */
  readonly macOwners: ReadonlyMap<string, string>;
  /** Whether this node hears anybody, by interface. */
  readonly connectivity: Connectivity;
  /** The segments that the interfaces of this node stand on, as its Lease names them. */
  readonly segments: Readonly<Record<string, string>>;
  /** What the detector says and has repeated of late. */
  readonly verdicts: Verdicts;
  /** Peers whose path to this node is broken, as their taking from it shows. */
  readonly brokenPaths: BrokenPaths;
  /** Who lives on the addresses that are given next. */
  readonly scan: ScanState;
  /** The default gateways by interface: one more station that can prove this node's hearing. */
  readonly gateways: ReadonlyMap<string, Gateway>;
  /** The plan that the detector follows, and when it is another by time alone. */
  readonly sentWatchPlan: { readonly text: string; readonly wakeAt: number };
  /** What the addresses saw when they decided last: whoever it concerns decides anew when it is another. */
  readonly view: SpeakerView;
  readonly addresses: ReadonlyMap<string, AddressState>;
  readonly placements: ReadonlyMap<string, Placement>;
  readonly wakeTimes: ReadonlyMap<string, number>;
  /** The name of the VirtualIP of an address, for messages of the worker. */
  readonly vipNames: ReadonlyMap<string, string>;
  /** When the next step is due at the latest; one that comes much later tells of a stop. */
  readonly nextStepMs: number;
  /** When this process last found that it had been stopped: what the watch shows right after is a backlog, not the present. */
  readonly stalledMs: number;
  readonly generation: number;
  readonly appliedGeneration: number;
  readonly table: readonly TableEntry[];
  readonly listening: ListenSet;
  readonly lastProbeId: number;
  /** Probes at the worker, by its id. BOUNDED: one for each address, and PROBES_MAX. */
  readonly probes: ReadonlyMap<number, { readonly name: string; readonly id: number }>;
}

/** What the worker was last told to keep sockets on and to listen for. */
interface ListenSet {
  readonly interfaces: readonly string[];
  /** The names of the VirtualIPs have changed since. */
  readonly isStale: boolean;
  readonly sentMs: number;
}

export type SpeakerInput =
  | { readonly type: "virtual-ip"; readonly name: string; readonly vip: VirtualIP | undefined }
  | { readonly type: "node"; readonly name: string; readonly node: NodeObjectInfo | undefined }
  | { readonly type: "endpoints"; readonly service: string; readonly endpoints: ServiceEndpoints | undefined }
  | { readonly type: "lease"; readonly input: PeersInput }
  | { readonly type: "own-lease"; readonly phase: OwnLease["phase"]; readonly adopted: boolean }
  | { readonly type: "api"; readonly up: boolean }
  | { readonly type: "next-addresses"; readonly next: readonly NextAddresses[] }
  | { readonly type: "synced" }
  | { readonly type: "worker"; readonly message: FromWorker }
  | { readonly type: "arp-ignore"; readonly byInterface: ReadonlyMap<string, number> }
  | { readonly type: "local-routes"; readonly networks: readonly string[] }
  | { readonly type: "unheard"; readonly byInterface: Readonly<Record<string, ReversePathDrop>> }
  | { readonly type: "proxy"; readonly ready: boolean }
  /** Interfaces whose gateway does not answer any more, sorted (uplink.ts). */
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
  /** What others must know of this node: for its Lease. */
  | { readonly type: "facts"; readonly facts: LeaseFacts }
  /** For the heartbeat: the process goes; everything is handed over. */
  | { readonly type: "heartbeat"; readonly input: "shutdown" | "release" }
  /** The watch of Leases does not deliver: they are to be listed again, and now and then `all`, since nothing proves that any watch does (F7). */
  | { readonly type: "relist"; readonly all: boolean }
  /** Nothing is answered any more that somebody else could answer: the process may end. */
  | { readonly type: "exit"; readonly reason: ExitReason };

export type ExitReason = "lease-given" | "lease-lost" | "handed-over" | "deadline";

export interface SpeakerStep {
  readonly state: SpeakerState;
  /** In this order. */
  readonly effects: readonly SpeakerEffect[];
  readonly wakeAt: number;
}

/** Probes the worker may owe an answer to. */
export const MAX_PENDING_PROBES = 10_000;
/**
 * A watch of Leases that is dead has all the others listed again, at most so often: what it lacks may be a server that is late, on every
 * node at once, and lists of everything are what such a server can do least. A watch that is silent for good ends by itself (reflector.ts).
 */
export const FULL_RELIST_INTERVAL_MS = 60_000;
/** The heartbeat says within this which way it is, or addresses are handed over without its mark. */
export const SHUTDOWN_MODE_TIMEOUT_MS = 1_500;
/** The next instance acts: so long both answer, with one MAC, and then this process ends. */
export const LEASE_TRANSFER_OVERLAP_MS = 1_000;
/** The Lease is given up within this, or it runs out by itself. */
export const LEASE_RELEASE_TIMEOUT_MS = 2_000;
/** A leaving speaker ends after this whatever is left; the kubelet kills at 30 s. */
export const SHUTDOWN_TIMEOUT_MS = 10_000;

/** What the node answers for, by name of the VirtualIP. */
export function announcedVipNames(state: SpeakerState): readonly string[] {
  return [...state.addresses.values()]
    .filter((address) => address.announcing !== undefined)
    .map((address) => address.name);
}
