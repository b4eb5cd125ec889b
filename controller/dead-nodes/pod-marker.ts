/**
 * Marks the pods of dead nodes not ready, and undoes the marks when a node renews a Lease and is Ready. It runs on
 * every replica, because the active controller may have died with the node, and electing another takes 15 s. The writes
 * are idempotent. The work queue's keys are node names, and SCAN_KEY.
 *
 * A node that is cut off on one network but still reaches the API server keeps renewing its Leases, so its pods stay
 * marked for only about 3 s. A mark has no effect on a Service with `publishNotReadyAddresses`.
 *
 * Only the controller spares last ready pods and Services that opt out, and keeps to the scope. The admission policy
 * does not enforce these rules.
 */

import { ignoreNotFound } from "../../lib/kube/errors.ts";
import type { Cache } from "../../lib/kube/informer.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { createLoop, DONE, type Loop, type Outcome } from "../../lib/kube/reconcile-loop.ts";
import type { MarkScope } from "../../lib/model/dead-nodes.ts";
import { type Json, parseMeta } from "../../lib/model/decode.ts";
import type { ObjectMeta } from "../../lib/model/meta.ts";
import type { NodeAddressList } from "../../lib/model/node.ts";
import type { Service } from "../../lib/model/service.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import type { Warning } from "../events/warning.ts";
import { hasUnseenRenewal, type LeaseReadDeps } from "../leases/read-lease.ts";
import type { LeaseSummary } from "../leases/summary.ts";
import type { LeaseTracker } from "../leases/tracker.ts";
import { podMarksUndone, podsMarked } from "../metrics.ts";
import { decideMarks, isMajoritySuspected, notReadyPods, type ServiceView } from "./decide.ts";
import { KubeletPorts, type KubeletPortsDeps } from "./kubelet-ports.ts";
import { NodeLiveness } from "./liveness.ts";
import { type NodeStatus, type PodRef, type PodSlice, parseNodeStatus } from "./objects.ts";
import { markPatch, type PodPatcher, undoPatch } from "./patches.ts";

export interface PodMarkerDeps extends LeaseReadDeps, Omit<KubeletPortsDeps, "readNode"> {
  readonly classLess: boolean;
  readonly services: Cache<Service>;
  readonly nodes: Cache<NodeAddressList>;
  readonly leases: Cache<LeaseSummary>;
  readonly slices: Cache<PodSlice>;
  readonly kubeletRenewals: LeaseTracker;
  /** May change at any time. Existing marks then stay until their node returns. */
  scope(): MarkScope;
  warn(warning: Warning): void;
}

/** Not a valid node name. A scan notices expired Leases. */
const SCAN_KEY = ":scan";
const SCAN_INTERVAL_MS = 1_000;
const CONCURRENT_WRITES = 8;

/** A node whose pods may have marks, by this process or another. */
interface Outage {
  /** When the node last seemed dead, or this process started. */
  suspectedMs: number;
  /** The pods that this process has tried to mark, by UID. The EndpointSlices may not show that yet. */
  readonly pods: Map<string, PodRef>;
  /** The UIDs of the pods that are marked, or need no mark. A pod that its kubelet then makes ready is left so. */
  readonly done: Set<string>;
  /** The UIDs of the pods for which an objection has been logged. */
  readonly logged: Set<string>;
}

export class PodMarker {
  readonly #deps: PodMarkerDeps;
  readonly #liveness: NodeLiveness;
  readonly #kubeletPorts: KubeletPorts;
  readonly #loop: Loop;
  /** By node. Bounded by the number of Nodes. */
  readonly #outages = new Map<string, Outage>();
  /** As of the last scan. */
  #wasMajoritySuspected = false;

  /** Starts at once, so the caches must have synced. */
  constructor(deps: PodMarkerDeps) {
    this.#deps = deps;
    this.#liveness = new NodeLiveness(deps.renewals, deps.kubeletRenewals);
    this.#kubeletPorts = new KubeletPorts({ ...deps, readNode: (name) => this.#readNode(name) });
    const reconcile = async (key: string) => (key === SCAN_KEY ? this.#scan() : this.#reconcileNode(key));
    this.#loop = createLoop({ ...deps, name: "dead-nodes", concurrency: 8, reconcile });
    // Existing reports may already have been refuted, and an earlier process may have left marks.
    for (const { node, gonePeers } of deps.leases.list())
      for (const reported of this.#liveness.setReport(node, gonePeers)) this.#liveness.refute(reported);
    for (const { name } of deps.nodes.list()) this.#outageOf(name);
    this.#loop.add(SCAN_KEY);
    this.#loop.start();
  }

  /** Call it when the node's speaker or kubelet has renewed its Lease. */
  onRenewal(node: string): void {
    this.#liveness.refute(node);
    if (this.#outages.has(node)) this.#loop.add(node);
  }

  /** Call it when a speaker has renewed its Lease, or the Lease was deleted. */
  onReport(reporter: string, gonePeers: readonly string[]): void {
    for (const node of this.#liveness.setReport(reporter, gonePeers)) this.#loop.add(node);
  }

  async stop(): Promise<void> {
    await Promise.all([this.#loop.stop(), this.#kubeletPorts.stop()]);
  }

  #scan(): Outcome {
    const { nodes, clock, log } = this.#deps;
    this.#liveness.expireReports(clock.monotonicMs());
    for (const { name } of nodes.list()) this.#kubeletPorts.track(name);
    const suspects = this.#suspects();
    const isMajority = isMajoritySuspected(nodes.list(), suspects, clock.wallMs());
    if (isMajority && !this.#wasMajoritySuspected)
      log.info({ suspects: suspects.size }, "Leaving all pods ready, because more than half of the nodes seem dead");
    this.#wasMajoritySuspected = isMajority;
    for (const name of suspects.union(this.#outages)) {
      // In an API server outage every node is a suspect, and reconciling each of them would take quadratic time.
      if (isMajority && suspects.has(name)) this.#outageOf(name).suspectedMs = clock.monotonicMs();
      else this.#loop.add(name);
    }
    return { type: "requeue", afterMs: SCAN_INTERVAL_MS };
  }

  async #reconcileNode(name: string): Promise<Outcome> {
    const now = this.#deps.clock.monotonicMs();
    const outage = this.#outages.get(name);
    if (this.#deps.nodes.get(name) === undefined) this.#outages.delete(name);
    else if (this.#liveness.suspicion(name, now) !== undefined) await this.#markPods(name);
    else if (outage !== undefined && this.#liveness.hasReturned(name, outage.suspectedMs, now))
      await this.#undoMarks(name, outage);
    return DONE;
  }

  async #markPods(name: string): Promise<void> {
    const { clock } = this.#deps;
    const outage = this.#outageOf(name);
    outage.suspectedMs = clock.monotonicMs();
    const candidates = new Set(this.#podsToMark(name, outage).map(({ uid }) => uid));
    if (candidates.size === 0) return;
    const [node, isRenewed] = await Promise.all([this.#readNode(name), hasUnseenRenewal(this.#deps, name)]);
    if (node === undefined || isRenewed) return;
    const isReported = this.#liveness.suspicion(name, clock.monotonicMs()) === "reported";
    if (!isReported && !(await this.#kubeletPorts.hasStoppedReplying(node))) return;
    const cause = isReported
      ? "it does not reply to the speakers' probes"
      : "its Leases have expired and its kubelet's port does not reply";
    // The other replica may have marked them meanwhile.
    for (const { uid } of notReadyPods(this.#deps.slices.list(), name)) if (candidates.has(uid)) outage.done.add(uid);
    await inBatches(this.#podsToMark(name, outage), (batch) => {
      // Decide again, because the node may have renewed a Lease meanwhile.
      const uids = new Set(this.#podsToMark(name, outage).map(({ uid }) => uid));
      return batch.filter(({ uid }) => uids.has(uid)).map((pod) => this.#markPod(pod, node, outage, cause));
    });
  }

  #podsToMark(node: string, { done, logged }: Outage): readonly PodRef[] {
    const { nodes, clock, log } = this.#deps;
    const suspects = this.#suspects();
    if (isMajoritySuspected(nodes.list(), suspects, clock.wallMs())) return [];
    const decisions = decideMarks({ ...this.#serviceView(), node, suspects }).filter(({ pod }) => !done.has(pod.uid));
    for (const { pod, objection } of decisions) {
      if (objection === undefined || logged.has(pod.uid)) continue;
      logged.add(pod.uid);
      log.info({ node, namespace: pod.namespace, pod: pod.name }, `Leaving the pod ready, because ${objection}`);
    }
    return decisions.flatMap(({ pod, objection }) => (objection === undefined ? pod : []));
  }

  async #markPod(pod: PodRef, node: NodeStatus, outage: Outage, cause: string): Promise<void> {
    outage.pods.set(pod.uid, pod);
    const meta = await this.#patchPod(pod, node, markPatch).catch((thrown: unknown) => {
      if (BerthError.from(thrown).code !== "conflict") throw thrown;
      // The other replica was probably faster. After a back-off, a live kubelet would already have undone its mark.
      return this.#patchPod(pod, node, markPatch);
    });
    outage.done.add(pod.uid);
    if (meta === undefined) return;
    podsMarked.inc({});
    // The time makes the event for a second outage differ, so that it is not dropped as a repetition.
    const time = new Date(this.#deps.clock.wallMs()).toISOString();
    const message = `Marked the pod not ready at ${time}, because node ${node.name} seems dead: ${cause}`;
    this.#deps.warn({ kind: "Pod", apiVersion: "v1", meta, reason: "MarkedNotReady", action: "MarkPod", message });
  }

  async #undoMarks(name: string, outage: Outage): Promise<void> {
    outage.done.clear();
    const notReady = notReadyPods(this.#deps.slices.list(), name).filter(({ uid }) => !outage.pods.has(uid));
    const pods = [...outage.pods.values(), ...notReady];
    const node = pods.length === 0 ? undefined : await this.#readNode(name);
    if (node?.ready === false) {
      // Try again after the next renewal.
      outage.suspectedMs = this.#deps.clock.monotonicMs();
      return;
    }
    if (node !== undefined) await inBatches(pods, (batch) => batch.map((pod) => this.#undoMark(pod, node)));
    this.#outages.delete(name);
  }

  async #undoMark(pod: PodRef, node: NodeStatus): Promise<void> {
    if ((await this.#patchPod(pod, node, undoPatch)) === undefined) return;
    podMarksUndone.inc({});
    this.#deps.log.info({ node: node.name, namespace: pod.namespace, pod: pod.name }, "Made the pod ready again");
  }

  /** Returns the pod's metadata if it was changed. */
  async #patchPod(ref: PodRef, node: NodeStatus, patcher: PodPatcher): Promise<ObjectMeta | undefined> {
    const { api, clock } = this.#deps;
    const path = apiPath("v1", "pods", ref);
    const patch = patcher((await ignoreNotFound(api.get(path))) ?? null, ref, node, clock.wallMs());
    const patched: Json | undefined = patch && (await ignoreNotFound(api.patch(`${path}/status`, "json", patch)));
    return parseMeta(patched ?? null);
  }

  async #readNode(name: string): Promise<NodeStatus | undefined> {
    return parseNodeStatus((await ignoreNotFound(this.#deps.api.get(apiPath("v1", "nodes", { name })))) ?? null);
  }

  #outageOf(node: string): Outage {
    const suspectedMs = this.#deps.clock.monotonicMs();
    const outage = this.#outages.get(node) ?? { suspectedMs, pods: new Map(), done: new Set(), logged: new Set() };
    this.#outages.set(node, outage);
    return outage;
  }

  #suspects(): ReadonlySet<string> {
    const now = this.#deps.clock.monotonicMs();
    const names = this.#deps.nodes.list().map(({ name }) => name);
    return new Set(names.filter((name) => this.#liveness.suspicion(name, now) !== undefined));
  }

  #serviceView(): ServiceView {
    const { slices, services, classLess, scope } = this.#deps;
    return { slices: slices.list(), serviceOf: (key) => services.get(key), classLess, scope: scope() };
  }
}

/** Rejects only after all batches, so that a pod whose write is refused does not hold up the others. */
async function inBatches(pods: readonly PodRef[], write: (batch: readonly PodRef[]) => Promise<void>[]): Promise<void> {
  const writes: Promise<void>[] = [];
  for (let at = 0; at < pods.length; at += CONCURRENT_WRITES) {
    writes.push(...write(pods.slice(at, at + CONCURRENT_WRITES)));
    await Promise.allSettled(writes);
  }
  await Promise.all(writes);
}
