/**
 * The setting markPodsNotReady. It runs the PodMarker and its watches while the ConfigMap exists and the controller has
 * the permissions. A flag would need a restart, which applying one manifest cannot cause.
 */

import type { Informer } from "../../lib/kube/api.ts";
import { createInformer } from "../../lib/kube/informer.ts";
import { apiPath, KUBELET_LEASE_NAMESPACE, kubeletLeasePath } from "../../lib/kube/path.ts";
import { createLoop, DONE, type Loop, type Outcome } from "../../lib/kube/reconcile-loop.ts";
import {
  invalidMarkScopeMessage,
  MARK_PODS_ANNOTATION,
  MARK_PODS_CONFIG_MAP,
  MARK_SCOPE_ANNOTATION,
  MARK_SCOPE_KEY,
  type MarkPodsStatus,
  type MarkScope,
  parseMarkScope,
} from "../../lib/model/dead-nodes.ts";
import { asText, fields, type Json } from "../../lib/model/decode.ts";
import { SERVICE_NAME_LABEL } from "../../lib/model/endpoint-slice.ts";
import { nodeOfLeaseKey, parseRenewal } from "../../lib/model/speaker-lease.ts";
import { truncateToBytes } from "../../lib/model/text.ts";
import { checkPermissions, type Permission } from "../../lib/preflight/permissions.ts";
import type { LeaseSummary } from "../leases/summary.ts";
import { LeaseTracker } from "../leases/tracker.ts";
import type { WatchEvent } from "../watches.ts";
import { parsePodSlice } from "./objects.ts";
import { PodMarker, type PodMarkerDeps } from "./pod-marker.ts";

interface MarkPodsDeps extends Omit<PodMarkerDeps, "slices" | "kubeletRenewals" | "scope"> {
  readonly leases: Informer<LeaseSummary>;
}

const PERMISSIONS: readonly Permission[] = [
  { group: "", resource: "pods", verbs: ["get"] },
  { group: "", resource: "pods/status", verbs: ["patch"] },
  { group: "coordination.k8s.io", resource: "leases", verbs: ["list", "watch"], namespace: KUBELET_LEASE_NAMESPACE },
];
const RECHECK_FORBIDDEN_MS = 5_000;
const RECHECK_ALLOWED_MS = 60_000;
/** A ConfigMap may hold more than fits into the Lease's annotations. */
const SCOPE_MAX_BYTES = 63;

function parseSetting(raw: Json): { readonly scopeText: string } {
  const text = asText(fields(fields(raw)["data"])[MARK_SCOPE_KEY]) ?? "";
  return { scopeText: truncateToBytes(text.trim(), SCOPE_MAX_BYTES) };
}

export class MarkPodsSetting {
  readonly #deps: MarkPodsDeps;
  readonly #configMap: Informer<ReturnType<typeof parseSetting>>;
  readonly #loop: Loop;
  #status: MarkPodsStatus = "false";
  /** As of the last reconcile, so that each change is logged once. */
  #loggedScopeText = "";
  /** The watches that the marker needs. Empty unless the status is "true". */
  #watches: readonly Informer<unknown>[] = [];
  /** Exists once those watches and the speakers' Leases have synced. */
  #marker: PodMarker | undefined;
  /** Creates the marker if they have. Undefined unless the status is "true". */
  #createMarker: (() => void) | undefined;

  constructor(deps: MarkPodsDeps) {
    this.#deps = deps;
    this.#loop = createLoop({ ...deps, name: "mark-pods-setting", concurrency: 1, reconcile: () => this.#reconcile() });
    const options = {
      path: apiPath("v1", "configmaps", { namespace: deps.namespace }),
      query: { fieldSelector: `metadata.name=${MARK_PODS_CONFIG_MAP}` },
      // The manifests of earlier versions lack the permission.
      isOptional: true,
      parse: parseSetting,
      onChange: () => this.#loop.add("setting"),
      onSynced: () => {},
    };
    this.#configMap = createInformer(deps.api, options, deps);
  }

  get leaseAnnotations(): Readonly<Record<string, string>> {
    const scope = this.#scopeText === "" ? {} : { [MARK_SCOPE_ANNOTATION]: this.#scopeText };
    return { [MARK_PODS_ANNOTATION]: this.#status, ...scope };
  }

  get informers(): readonly Informer<unknown>[] {
    return [this.#configMap, ...this.#watches];
  }

  /** While this is true, the informer of the speakers' Leases must not be stopped. */
  get needsLeases(): boolean {
    return this.#status === "true" || this.#marker !== undefined;
  }

  /** Call it whenever the caches in the dependencies have synced. The first call starts watching the setting. */
  onSynced(): void {
    this.#configMap.start();
    this.#loop.start();
    this.#createMarker?.();
  }

  async stop(): Promise<void> {
    this.#configMap.stop();
    await this.#loop.stop();
    await this.#stopMarking();
  }

  onWatchEvent({ resource, key, isRenewal }: WatchEvent): void {
    if (resource !== "leases") return;
    const node = nodeOfLeaseKey(key) ?? "";
    // Undefined if the Lease was deleted.
    const gonePeers = this.#deps.leases.get(key)?.gonePeers;
    if (isRenewal) this.#marker?.onRenewal(node);
    if (isRenewal || gonePeers === undefined) this.#marker?.onReport(node, gonePeers ?? []);
  }

  get #scopeText(): string {
    return this.#configMap.list()[0]?.scopeText ?? "";
  }

  #logScopeChange(): void {
    const { log, namespace } = this.#deps;
    const text = this.#scopeText;
    if (text === this.#loggedScopeText) return;
    this.#loggedScopeText = text;
    const scope = parseMarkScope(text);
    if (scope === undefined) log.warn({}, invalidMarkScopeMessage(namespace, text));
    else log.info({ scope }, "The scope of markPodsNotReady has changed");
  }

  async #reconcile(): Promise<Outcome> {
    const { api, log } = this.#deps;
    this.#logScopeChange();
    const isOn = this.#configMap.list().length > 0;
    const [problem] = isOn ? await checkPermissions(api, PERMISSIONS) : [];
    const status = problem === undefined ? (`${isOn}` as const) : "forbidden";
    if (status !== this.#status) {
      this.#status = status;
      if (problem === undefined) log.info({}, `markPodsNotReady is ${isOn ? "on" : "off"}`);
      else log.warn({ problem }, "markPodsNotReady lacks a permission: apply deploy/optional/mark-pods-not-ready.yaml");
      if (status === "true") this.#startMarking();
      else await this.#stopMarking();
    }
    return isOn ? { type: "requeue", afterMs: status === "true" ? RECHECK_ALLOWED_MS : RECHECK_FORBIDDEN_MS } : DONE;
  }

  #startMarking(): void {
    const deps = this.#deps;
    const kubeletRenewals = new LeaseTracker();
    const scope = (): MarkScope => parseMarkScope(this.#scopeText) ?? "berth";
    const onSynced = (): void => {
      if (slices.synced && kubeletLeases.synced && deps.leases.synced)
        this.#marker ??= new PodMarker({ ...deps, slices, kubeletRenewals, scope });
    };
    this.#createMarker = onSynced;
    const onKubeletLease = (key: string): void => {
      const node = key.slice(key.indexOf("/") + 1);
      if (kubeletRenewals.observe(node, kubeletLeases.get(key), deps.clock.monotonicMs()))
        this.#marker?.onRenewal(node);
    };
    const leaseOptions = { path: kubeletLeasePath(), parse: parseRenewal, onChange: onKubeletLease, onSynced };
    const kubeletLeases = createInformer(deps.api, leaseOptions, deps);
    const sliceOptions = {
      path: apiPath("discovery.k8s.io/v1", "endpointslices"),
      query: { labelSelector: SERVICE_NAME_LABEL },
      parse: parsePodSlice,
      onChange: () => {},
      onSynced,
    };
    const slices = createInformer(deps.api, sliceOptions, deps);
    this.#watches = [kubeletLeases, slices];
    for (const watch of [...this.#watches, deps.leases]) watch.start();
  }

  async #stopMarking(): Promise<void> {
    for (const watch of this.#watches) watch.stop();
    this.#watches = [];
    this.#createMarker = undefined;
    await this.#marker?.stop();
    this.#marker = undefined;
  }
}
