/**
 * The complete state of one node's speaker as an immutable value, with its inputs and effects. step.ts has the
 * transition function. Times are in monotonic milliseconds.
 *
 * The maps with an entry per API object are updated with `withChanges`, which does not copy them whole. Their iteration
 * order is arbitrary.
 */

import type { IpRange } from "../../../lib/address/range.ts";
import type { SpeakerNodeInfo } from "../../../lib/model/speaker-lease.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { AvoidedNodes } from "../../avoided-nodes.ts";
import type { ServiceEndpoints } from "../../eligibility/endpoints.ts";
import type { NodeObjectInfo } from "../../eligibility/node.ts";
import type { Gateway } from "../../eligibility/uplink.ts";
import type { ReversePathDrop } from "../../host/reverse-path.ts";
import type { PeersInput, PeersState } from "../../lease/peer-leases.ts";
import type { LeaseEvent, OwnLease, ShutdownEffect, ShutdownState } from "../../lifecycle/shutdown.ts";
import type { Link } from "../../sockets/link.ts";
import type { WatchEvent } from "../../watches.ts";
import type { NodeInterface } from "../candidates/interfaces.ts";
import type { Placement } from "../candidates/placement.ts";
import type { Placer } from "../candidates/placer.ts";
import type { SameSegmentPairs } from "../candidates/segments.ts";
import type { AddressState } from "../election/state.ts";
import type { Effect, ReadResult, SpeakerView, WriteResult } from "../election/types.ts";
import type { BrokenPaths } from "../peers/broken-paths.ts";
import type { ClusterLink } from "../peers/cluster-link.ts";
import type { Connectivity } from "../peers/connectivity.ts";
import type { KubeletChecks } from "../peers/cut-off.ts";
import type { DeadNodes } from "../peers/dead-nodes.ts";
import type { Peers } from "../peers/peers.ts";
import type { ClosedKubelets, KubeletPortStatus } from "../peers/suspects.ts";
import type { Verdicts } from "../peers/verdicts.ts";
import type { TableEntry } from "../responder/address-index.ts";
import type { ScanState } from "../scan/scan.ts";
import type { FromWorker, ToWorker } from "../worker/messages.ts";

export interface SpeakerState {
  readonly node: string;
  /** The ID of this speaker process. */
  readonly instance: string;
  /**
   * Applies while this node has the label exclude-from-external-load-balancers. If true, the node still announces the
   * addresses that no other node can announce.
   */
  readonly announcesDespiteExcludeLabel: boolean;
  readonly ownLease: OwnLease;
  readonly apiUp: boolean;
  /** The initial lists of all watches have arrived. */
  readonly synced: boolean;
  /** The first list of links has arrived from rtnetlink. */
  readonly linksLoaded: boolean;
  readonly links: readonly Link[];
  readonly shutdown: ShutdownState | undefined;
  /** The VirtualIPs by name. Bounded, like all maps here, by the number of API objects. */
  readonly vips: ReadonlyMap<string, VirtualIP>;
  /** By `namespace/name` of a Service, the names of its VirtualIPs. */
  readonly vipsByService: ReadonlyMap<string, readonly string[]>;
  /** The Nodes with only the labels in `selectorLabels`, so that a change to any other label causes no work. */
  readonly nodes: ReadonlyMap<string, NodeObjectInfo>;
  /** The Nodes as received. They are needed when a selector starts to use another label. */
  readonly nodesWithAllLabels: ReadonlyMap<string, NodeObjectInfo>;
  /** The label keys in the pools' selectors. A key that is no longer used remains until the next change to `nodes`. */
  readonly selectorLabels: ReadonlySet<string>;
  readonly endpoints: ReadonlyMap<string, ServiceEndpoints>;
  readonly interfaces: readonly NodeInterface[];
  readonly clusterLink: ClusterLink;
  /** Which interfaces the worker found to share an L2 segment. Bounded by the number of interface pairs. */
  readonly sameSegmentPairs: SameSegmentPairs;
  /**
   * The paths (by pathKey) on which a peer has replied at least once. Bounded by the known speakers times the
   * interfaces.
   */
  readonly reachedPaths: ReadonlySet<string>;
  /** kube-proxy on this node is healthy, or the node has none. */
  readonly proxyReady: boolean;
  /** kube-proxy ran on this node, and its process has stopped. */
  readonly hasProxyStopped: boolean;
  /** For each address configured on this node, the links that have it. Bounded by the kernel's address list. */
  readonly local: ReadonlyMap<string, readonly string[]>;
  /** Networks that are local to this node only through a local route. */
  readonly localRoutes: readonly IpRange[];
  /** The effective arp_ignore setting of each interface. */
  readonly arpIgnore: ReadonlyMap<string, number>;
  /** By interface, the sources whose packets the kernel's reverse path filter drops. */
  readonly reversePathDrops: Readonly<Record<string, ReversePathDrop>>;
  /** The Service addresses that this node's kernel treats as its own, and so replies for without the speaker. */
  readonly kernelOwnedAddresses: ReadonlySet<string>;
  /** Interfaces whose gateway has stopped replying to pings. Empty unless --uplink-check is set. */
  readonly uplinkLost: ReadonlySet<string>;
  /** The speakers' Leases as received, and when each was last seen to be renewed. */
  readonly peerLeases: PeersState;
  /** When the Leases must next be checked for expiry. */
  readonly peerLeasesWakeAt: number;
  /** When a stale Lease watch last caused all other resources to be relisted too. */
  readonly lastFullRelistMs: number;
  /**
   * This node's own Lease renewals are arriving through the Lease watch, so the watch works. If a peer's Lease looks
   * old, the peer really has not renewed it.
   */
  readonly canEvaluateLeases: boolean;
  /** What this node concludes about each node from its Lease and Node object, such as whether its speaker is alive. */
  readonly peers: Peers;
  /** Whether the kubelets of peers with an expired Lease still renew theirs. */
  readonly kubeletChecks: KubeletChecks;
  /** The node that owns each MAC, from all Leases of the last hour. Any other MAC belongs to a foreign host. */
  readonly macOwners: ReadonlyMap<string, string>;
  /** For each local interface, whether any host replies to the probes that this node sends on it. */
  readonly connectivity: Connectivity;
  /**
   * By local interface, the name of its L2 segment, as published in this node's Lease. Nodes that reach each other on a
   * segment derive the same name for it.
   */
  readonly segments: Readonly<Record<string, string>>;
  /** The failure detector's current verdicts. */
  readonly verdicts: Verdicts;
  readonly closedKubelets: ClosedKubelets;
  /** See peers/dead-nodes.ts. Steering reads only `avoidedNodes`. */
  readonly deadNodes: DeadNodes;
  readonly avoidedNodes: AvoidedNodes;
  /** See peers/broken-paths.ts. */
  readonly brokenPaths: BrokenPaths;
  /** The probing of the addresses that will be allocated next, to find hosts that already use them. */
  readonly scan: ScanState;
  /** Peers that hold no address are probed continuously too. See TargetPlan.probesNodeAddress. */
  readonly probesAllPeers: boolean;
  /** avoidDeadNodes works. That has the same effect, and a holder (with "all", any node) follows all alarms. */
  readonly avoidsDeadNodes: boolean | "all";
  /** The default gateway of each interface. It is probed too, because its reply proves that this node's link works. */
  readonly gateways: ReadonlyMap<string, Gateway>;
  /** The last probe plan as JSON, and when it must be recomputed. */
  readonly sentProbePlan: { readonly text: string; readonly wakeAt: number };
  /** The node-wide state that the elections last saw. When it changes, all elections run again. */
  readonly view: SpeakerView;
  /** The election state of each VirtualIP, by name. */
  readonly addresses: ReadonlyMap<string, AddressState>;
  readonly placements: ReadonlyMap<string, Placement>;
  /** Computes placements for the current state of the nodes; undefined until the next one is needed. */
  readonly placer: Placer | undefined;
  /** By local interface, the number of placements in which it is usable. */
  readonly interfaceUsage: ReadonlyMap<string, number>;
  /**
   * The names of the VirtualIPs that are being handed over, whose take-over is not recorded yet, or whose election
   * waits for the worker to confirm a table. May include some for which that has just ended.
   */
  readonly inTransition: ReadonlySet<string>;
  /** By VirtualIP name, when its election must next run. Has no entry for an election without a timer. */
  readonly wakeTimes: ReadonlyMap<string, number>;
  /** Maps an address to the name of its VirtualIP, for routing worker messages. */
  readonly vipNames: ReadonlyMap<string, string>;
  /** When the transition function is next due to run. If it runs much later, the process has stalled. */
  readonly nextStepMs: number;
  /**
   * When this process last detected that it had stalled. Watch events that arrive just afterwards may be out of date.
   */
  readonly stalledMs: number;
  /** The version number of `table`. It rises with each table sent to the worker. */
  readonly generation: number;
  /** The latest generation that the worker has confirmed. */
  readonly appliedGeneration: number;
  /** The addresses that the worker replies for, each with its interface. */
  readonly table: readonly TableEntry[];
  readonly listening: ListenSet;
  readonly lastProbeId: number;
  /**
   * The probes that the worker is running for the elections, keyed by node-wide ID. `name` is the VirtualIP, and `id`
   * is its election's own probe ID. Bounded by one per address and by MAX_PENDING_PROBES.
   */
  readonly probes: ReadonlyMap<number, { readonly name: string; readonly id: number }>;
}

/** The interfaces that the worker was last asked to listen on. */
interface ListenSet {
  readonly interfaces: readonly string[];
  /** The set of VirtualIPs has changed since `sentMs`, so the worker needs a new list of addresses to listen for. */
  readonly isStale: boolean;
  readonly sentMs: number;
}

/** What the speaker reads from its node's kernel and kube-proxy. */
export type HostInput =
  | { readonly type: "arp-ignore"; readonly byInterface: ReadonlyMap<string, number> }
  | { readonly type: "local-routes"; readonly networks: readonly string[] }
  /** The clients whose packets the kernel's reverse path filter drops. */
  | { readonly type: "reverse-path-drops"; readonly byInterface: Readonly<Record<string, ReversePathDrop>> }
  | { readonly type: "proxy"; readonly ready: boolean }
  | { readonly type: "proxy-process"; readonly hasStopped: boolean }
  /** The interfaces whose gateway has stopped replying, sorted. */
  | { readonly type: "uplink"; readonly lost: readonly string[] }
  | { readonly type: "gateways"; readonly byInterface: ReadonlyMap<string, Gateway> };

export type SpeakerInput =
  | WatchEvent
  /** An input for the state machine that tracks which peers still renew their Leases. */
  | { readonly type: "lease"; readonly input: PeersInput }
  /** This process's relation to its node's Lease. `adopted`: it inherited the addresses of the previous process. */
  | { readonly type: "own-lease"; readonly phase: OwnLease["phase"]; readonly adopted: boolean }
  | { readonly type: "api"; readonly up: boolean }
  | { readonly type: "worker"; readonly message: FromWorker }
  | HostInput
  | { readonly type: "avoid-dead-nodes"; readonly setting: boolean | "all" }
  /** The result of reading a VirtualIP from the API server. */
  | { readonly type: "read"; readonly name: string; readonly id: number; readonly result: ReadResult }
  /** The result of a successful "read-kubelet-lease". */
  | { readonly type: "kubelet-lease"; readonly node: string; readonly renewTime: string }
  | { readonly type: "kubelet-port"; readonly node: string; readonly status: KubeletPortStatus }
  /** The result of writing `status.holder`. */
  | { readonly type: "written"; readonly name: string; readonly epoch: number; readonly result: WriteResult }
  /** The progress of shutdown, as reported by the heartbeat. */
  | { readonly type: "lease-event"; readonly event: LeaseEvent }
  | { readonly type: "shutdown" }
  | { readonly type: "tick" };

export type SpeakerEffect =
  /** The elections' effects, except the three that the step handles itself or turns into worker messages. */
  | Exclude<Effect, { type: "probe" | "announce" | "declared-unreachable" }>
  | { readonly type: "worker"; readonly message: ToWorker }
  /** This node's interfaces and health, to publish in its Lease. */
  | { readonly type: "node-info"; readonly nodeInfo: SpeakerNodeInfo }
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
 * every node sees at once and which full lists would slow further. Waiting is safe, because a watch that delivers
 * nothing eventually times out and restarts anyway.
 */
export const FULL_RELIST_INTERVAL_MS = 60_000;

export function announcedVipNames(state: SpeakerState): readonly string[] {
  return [...state.addresses.values()]
    .filter((address) => address.announcing !== undefined)
    .map((address) => address.name);
}
