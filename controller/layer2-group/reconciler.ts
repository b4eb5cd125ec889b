/**
 * Annotates the Leases of the speakers that may leave the layer 2 group (see lib/model/layer2-group.ts). It has its own
 * work queue, so that a thousand such writes do not delay Services.
 */

import { isDeepStrictEqual } from "node:util";
import type { KubeApi } from "../../lib/kube/api.ts";
import { ignoreNotFound } from "../../lib/kube/errors.ts";
import type { Cache } from "../../lib/kube/informer.ts";
import { speakerLeasePath } from "../../lib/kube/path.ts";
import { createLoop, DONE, type Loop, type Outcome } from "../../lib/kube/reconcile-loop.ts";
import { LAYER2_KEY } from "../../lib/model/layer2-group.ts";
import type { NodeAddressList } from "../../lib/model/node.ts";
import { nodeOfLeaseKey, speakerLeaseName } from "../../lib/model/speaker-lease.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import type { Random } from "../../lib/runtime/random.ts";
import { KeyCodec } from "../cluster/queue-key.ts";
import type { Pools } from "../ipam/pools/pools.ts";
import type { LeaseSummary } from "../leases/summary.ts";
import type { LeaseTracker } from "../leases/tracker.ts";
import type { WatchEvent } from "../watches.ts";
import { type GroupCandidate, planLayer2Group } from "./members.ts";

interface Layer2ReconcilerDeps {
  readonly api: KubeApi;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** The namespace of the speakers' Leases. */
  readonly namespace: string;
  readonly leases: Cache<LeaseSummary>;
  readonly renewals: LeaseTracker;
  readonly nodes: Cache<NodeAddressList>;
  pools(): Pools;
  /** This process is the leader, and its caches have synced. */
  isActive(): boolean;
}

type Layer2Key =
  | { readonly type: "plan" }
  /** Updates the annotation of the named node's Lease. "label" also removes a stale label. */
  | { readonly type: "annotation" | "label"; readonly name: string };

const layer2Keys = new KeyCodec<Layer2Key>();

export class Layer2Reconciler {
  readonly #deps: Layer2ReconcilerDeps;
  readonly #loop: Loop;
  /** By node, the input of the last plan. */
  #planned = new Map<string, GroupCandidate>();
  #group: ReadonlySet<string> = new Set();
  #beganMs = Number.NEGATIVE_INFINITY;

  constructor(deps: Layer2ReconcilerDeps) {
    this.#deps = deps;
    const { clock, random, log } = deps;
    const reconcile = (text: string) => this.#reconcile(layer2Keys.parse(text));
    this.#loop = createLoop({ name: "layer2", concurrency: 4, reconcile, clock, random, log });
    this.#loop.start();
  }

  onWatchEvent({ resource, key }: WatchEvent): void {
    const node = resource === "nodes" ? key : resource === "leases" ? nodeOfLeaseKey(key) : undefined;
    if (resource === "ippools" || (node !== undefined && this.#hasChanged(node))) this.#enqueue({ type: "plan" });
  }

  /** Call it on becoming leader. Each Lease gets the full timeout, since an API server outage may have just ended. */
  begin(): void {
    this.#beganMs = this.#deps.clock.monotonicMs();
    this.sweep();
  }

  /**
   * Call it regularly, to notice expired Leases and stale labels. A speaker normally updates its own label, but one
   * from before the group, which runs after a rollback, does not.
   */
  sweep(): void {
    this.#enqueue({ type: "plan" });
    for (const { node, layer2Label } of this.#deps.leases.list())
      if (layer2Label === "false") this.#enqueue({ type: "label", name: node });
  }

  #enqueue(key: Layer2Key): void {
    this.#loop.add(layer2Keys.format(key));
  }

  async #reconcile(key: Layer2Key): Promise<Outcome> {
    if (!this.#deps.isActive()) return DONE;
    if (key.type === "plan") this.#plan();
    else await this.#updateLease(key.name, key.type === "label");
    return DONE;
  }

  /** Whether the node's speaker differs from the input of the last plan. */
  #hasChanged(node: string): boolean {
    const lease = this.#leaseOf(node);
    return !isDeepStrictEqual(lease && this.#candidate(lease), this.#planned.get(node));
  }

  #plan(): void {
    const { leases, pools } = this.#deps;
    const speakers = leases.list().map((lease) => this.#candidate(lease));
    this.#planned = new Map(speakers.map((speaker) => [speaker.node, speaker]));
    // After an invalid edit, the addresses are still announced by the last valid spec.
    const configs = [...pools().values()].flatMap(({ effectiveConfig }) => effectiveConfig ?? []);
    this.#group = planLayer2Group(configs, speakers);
    for (const { node, mayLeave } of speakers)
      if (mayLeave === this.#group.has(node)) this.#enqueue({ type: "annotation", name: node });
  }

  async #updateLease(node: string, checksLabel: boolean): Promise<void> {
    const { api, namespace, log } = this.#deps;
    const lease = this.#leaseOf(node);
    if (lease === undefined || !this.#planned.has(node)) return;
    const isNeeded = this.#group.has(node);
    const hasStaleLabel = checksLabel && isNeeded && lease.layer2Label === "false";
    if (lease.mayLeaveLayer2 !== isNeeded && !hasStaleLabel) return;
    const metadata = {
      annotations: { [LAYER2_KEY]: isNeeded ? null : "false" },
      ...(hasStaleLabel ? { labels: { [LAYER2_KEY]: null } } : {}),
    };
    const path = speakerLeasePath(namespace, node);
    await ignoreNotFound(api.patch(path, "merge", { metadata }));
    log.info({ node }, isNeeded ? "Layer 2 pools need the node's speaker" : "No layer 2 pool needs the node's speaker");
  }

  #leaseOf(node: string): LeaseSummary | undefined {
    return this.#deps.leases.get(`${this.#deps.namespace}/${speakerLeaseName(node)}`);
  }

  #candidate({ node, instance, leaving, interfacesJson, mayLeaveLayer2, layer2Label }: LeaseSummary): GroupCandidate {
    const state = this.#deps.renewals.state(node, this.#deps.clock.monotonicMs(), { sinceMs: this.#beganMs });
    return {
      node,
      labels: this.#deps.nodes.get(node)?.labels ?? {},
      isLive: state !== "expired" && instance !== "" && !leaving,
      isUnconfirmed: state === "unconfirmed",
      mayLeave: mayLeaveLayer2,
      isOlderVersion: layer2Label === undefined,
      interfacesJson,
    };
  }
}
