/** Chooses the heartbeat's next API call, from the state alone. */
import {
  hasNodeInfoLabels,
  isSamePod,
  nodeInfoAnnotations,
  type SpeakerLease,
  type SpeakerNodeInfo,
} from "../../lib/model/speaker-lease.ts";
import { assertNever } from "../../lib/runtime/errors.ts";
import type { HeartbeatState, LeaseCall } from "./heartbeat-types.ts";

/**
 * The acting process removes `next-instance` after this time. Otherwise it might later hand the Lease to a process that
 * crashed while waiting. A process that is still waiting queues again at once. A rolling update normally needs the
 * annotation for only a few seconds.
 */
const NEXT_EXPIRY_MS = 30_000;

/** Returns the next call, or "end" if the process has nothing left to do for the Lease. */
export function nextCall(state: HeartbeatState, now: number): LeaseCall | "end" {
  switch (state.role.type) {
    case "waiting":
      return state.shutdown === "no" ? nextCallWhileWaiting(state, now) : nextCallToStopWaiting(state);
    case "acting":
      return nextCallWhileActing(state, now);
    // This process has passed the Lease on, and waits to see its successor renew it.
    case "handed":
      return { type: "read" };
    case "lost":
    case "ended":
      return "end";
    default:
      return assertNever(state.role);
  }
}

/** The node info to write; undefined if the Lease already has it, or if it is not known yet. */
export function nodeInfoToWrite(state: HeartbeatState): SpeakerNodeInfo | undefined {
  if (state.nodeInfo === undefined) return undefined;
  const { nodeInfo, lease } = state;
  const isPublished =
    lease !== undefined &&
    hasNodeInfoLabels(lease, nodeInfo) &&
    Object.entries(nodeInfoAnnotations(nodeInfo)).every(([key, value]) => lease.meta.annotations[key] === value);
  return isPublished ? undefined : nodeInfo;
}

/**
 * Whether changed node info must be published before the next regular renewal.
 *
 * Losing or regaining connectivity on an interface is not urgent, so that a flapping port causes no extra writes. The
 * delay is safe, because a node without connectivity takes no addresses whatever its Lease says. The first report of
 * connectivity on an interface is urgent, because other nodes wait for it. So is every other change.
 */
export function hasUrgentNodeInfo(state: HeartbeatState): boolean {
  const { nodeInfo, lease } = state;
  if (nodeInfo === undefined) return false;
  const published = lease?.nodeInfo.connectivity ?? {};
  const isFirstConnectivity = Object.entries(nodeInfo.connectivity).some(
    ([name, hasConnectivity]) => hasConnectivity && published[name] === undefined,
  );
  const connectivity = isFirstConnectivity ? nodeInfo.connectivity : published;
  return nodeInfoToWrite({ ...state, nodeInfo: { ...nodeInfo, connectivity } }) !== undefined;
}

/**
 * Whether this process should register as the next instance. The first time it overwrites any existing entry, because a
 * rolling update wants the newest process and the older entry may be dead. After that it registers only if the entry is
 * empty, so that two waiting processes do not overwrite each other for ever.
 */
export function shouldQueue(state: HeartbeatState, lease: SpeakerLease): boolean {
  if (state.nodeInfo === undefined || state.shutdown !== "no" || lease.nextInstance === state.instance) return false;
  return lease.nextInstance === "" || !state.queuedOnce;
}

function nextCallWhileWaiting(state: HeartbeatState, now: number): LeaseCall {
  const { lease, nodeInfo } = state;
  // Without node info, other nodes would see a node that cannot announce anything.
  if (!state.isLeaseKnown || state.mustRead || nodeInfo === undefined) return { type: "read" };
  if (lease === undefined) return { type: "create", nodeInfo };
  const isFree = lease.instance === "" || isSamePod(lease.instance, state.instance);
  if (isFree || now - state.lastRenewalSeenMs >= lease.leaseSeconds * 1_000)
    return { type: "take", from: lease, nodeInfo };
  return shouldQueue(state, lease) ? { type: "queue", from: lease } : { type: "read" };
}

function nextCallToStopWaiting(state: HeartbeatState): LeaseCall | "end" {
  const { lease } = state;
  return lease !== undefined && lease.nextInstance === state.instance ? { type: "unqueue", from: lease } : "end";
}

function nextCallWhileActing(state: HeartbeatState, now: number): LeaseCall | "end" {
  const { lease } = state;
  const nodeInfo = state.nodeInfo ?? {
    interfaces: [],
    proxyReady: true,
    kernelOwnedAddresses: [],
    uplinkLost: [],
    segments: {},
    connectivity: {},
    announcesDespiteExcludeLabel: false,
  };
  if (state.mustRead) return { type: "read" };
  // We released the Lease, but the response was lost. Taking the Lease again would undo the release.
  if (state.shutdown === "release" && lease?.instance !== state.instance) return "end";
  if (lease === undefined) return { type: "create", nodeInfo };
  if (lease.instance !== state.instance) return { type: "take", from: lease, nodeInfo };
  const next = lease.nextInstance;
  if (state.shutdown !== "no" && next !== "" && next !== state.instance)
    return { type: "hand-over", from: lease, to: next };
  if (state.shutdown === "release") return { type: "release", from: lease };
  return {
    type: "renew",
    from: lease,
    nodeInfo: nodeInfoToWrite(state),
    leaving: state.shutdown === "requested",
    removesNextInstance: next !== "" && now - state.nextInstanceSinceMs >= NEXT_EXPIRY_MS,
  };
}
