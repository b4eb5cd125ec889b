/**
 * Decides which nodes seem dead, from the speakers' reports and the Leases of speakers and kubelets. A renewal always
 * outweighs a report: the node may be cut off on one network only, or the reporter may be wrong. Times are monotonic
 * milliseconds. Mutated in place and uses no clock.
 */
import type { LeaseTracker } from "../leases/tracker.ts";

/**
 * - "reported": a running speaker reports the node gone, and the node has renewed neither Lease since.
 * - "expired": both Leases have stopped. An API server outage, or a node that has only lost the API server, looks the
 *   same, so pods are marked only if the kubelet's port has stopped replying too.
 */
type Suspicion = "reported" | "expired";

/** A starting kubelet may renew its Lease a moment before it writes the new boot ID to the Node. */
const KUBELET_SETTLE_MS = 3_000;

export class NodeLiveness {
  readonly #speakers: LeaseTracker;
  readonly #kubelets: LeaseTracker;
  /** The nodes that each running speaker reports gone. Bounded, like `#isRefuted`, by the number of Leases. */
  readonly #reports = new Map<string, readonly string[]>();
  /** For each reported node, whether it has renewed a Lease since. That lasts until no speaker reports it any more. */
  #isRefuted = new Map<string, boolean>();

  constructor(speakers: LeaseTracker, kubelets: LeaseTracker) {
    this.#speakers = speakers;
    this.#kubelets = kubelets;
  }

  /** Stores what a speaker reports. Returns the nodes that no speaker reported before. */
  setReport(reporter: string, nodes: readonly string[]): readonly string[] {
    if (nodes.join() === (this.#reports.get(reporter) ?? []).join()) return [];
    if (nodes.length === 0) this.#reports.delete(reporter);
    else this.#reports.set(reporter, nodes);
    const before = this.#isRefuted;
    this.#isRefuted = new Map([...this.#reports.values()].flat().map((node) => [node, before.get(node) === true]));
    return nodes.filter((node) => !before.has(node));
  }

  /** Disregards the current reports about a node, because it has renewed a Lease. */
  refute(node: string): void {
    if (this.#isRefuted.has(node)) this.#isRefuted.set(node, true);
  }

  /** Drops the reports of speakers whose own Lease has expired. */
  expireReports(nowMs: number): void {
    for (const reporter of this.#reports.keys())
      if (this.#speakers.state(reporter, nowMs) === "expired") this.setReport(reporter, []);
  }

  suspicion(node: string, nowMs: number): Suspicion | undefined {
    if (this.#isRefuted.get(node) === false) return "reported";
    // A missing kubelet Lease is no evidence that the kubelet has stopped.
    if (!Number.isFinite(this.#kubelets.renewedMs(node))) return undefined;
    const hasKubeletExpired = this.#kubelets.state(node, nowMs, { timeout: "kubelet" }) === "expired";
    return hasKubeletExpired && this.#speakers.state(node, nowMs) === "expired" ? "expired" : undefined;
  }

  /**
   * Whether the node has run since `sinceMs`, so that its Node object has the current boot ID. The speaker's renewal
   * proves that as well as the kubelet's, and sooner: either its process has survived, or the kubelet has started it.
   */
  hasReturned(node: string, sinceMs: number, nowMs: number): boolean {
    const kubeletMs = this.#kubelets.renewedMs(node);
    return this.#speakers.renewedMs(node) > sinceMs || (kubeletMs > sinceMs && nowMs - kubeletMs >= KUBELET_SETTLE_MS);
  }
}
