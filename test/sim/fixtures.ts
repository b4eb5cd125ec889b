/** Converged clusters for scenarios to start from, their common steps, and the checks that end them. */
import type { ExternalTrafficPolicy, Holder, VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { SpeakerInput } from "../../speaker/layer2/node/state.ts";
import { Cluster, type ClusterOptions } from "./world/cluster.ts";
import { nodeObject } from "./world/objects.ts";

export const ADDRESS = "10.0.0.100";
/** Longer than any scenario. */
export const FOR_LONG_MS = 1_000_000;
/** The labels of the nodes that `preferEdgeNodes` prefers. */
export const EDGE = { edge: "yes" };

/** The seeds from 1 to `count`. */
export function firstSeeds(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index + 1);
}

export interface Scenario {
  readonly cluster: Cluster;
  /** The holder of ADDRESS. */
  readonly holder: string;
  readonly others: readonly string[];
}

export function settledCluster(options: Partial<ClusterOptions> = {}): Scenario {
  const cluster = new Cluster({ nodes: 3, addresses: 1, drift: 0.02, ...options });
  cluster.run(12_000);
  const holder = cluster.holder(ADDRESS) ?? "";
  cluster.resetOutages();
  cluster.moves.length = 0;
  return { cluster, holder, others: cluster.names.filter((name) => name !== holder) };
}

/** Three nodes and no clients. The first node holds every address, and the others are eligible. */
export function clusterWithOneHolder(options: Omit<ClusterOptions, "nodes">): Cluster {
  const cluster = new Cluster({ ...options, nodes: 3, hosts: false });
  for (const node of ["n2", "n3"]) cluster.api.putNode(node, nodeObject({ outOfService: true }));
  cluster.run(10_000);
  for (const node of ["n2", "n3"]) cluster.api.putNode(node, nodeObject());
  cluster.run(1_000);
  cluster.resetOutages();
  cluster.moves.length = 0;
  return cluster;
}

/** Returns the invariant violations so far, plus any address that is not announced by exactly its holder. */
export function allViolations(cluster: Cluster): readonly string[] {
  return [...cluster.invariants.violations, ...cluster.invariants.convergenceErrors()];
}

/** The distinct nodes that the clients' caches point to. */
export function cachedNodes(cluster: Cluster, address = ADDRESS): readonly string[] {
  return [...new Set(cluster.hosts.map((host) => host.nodeOf(address) ?? ""))].sort();
}

/** The VirtualIP of ADDRESS, which must have a holder record. */
export function vipOf(cluster: Cluster): VirtualIP & { readonly holder: Holder } {
  const vip = cluster.api.vips.get(ADDRESS);
  if (vip?.holder === undefined) throw new Error(`${ADDRESS} has no holder record`);
  return { ...vip, holder: vip.holder };
}

/** The addresses whose record names the node. */
export function heldBy(cluster: Cluster, node: string): readonly string[] {
  return [...cluster.api.vips.keys()].filter((address) => cluster.holder(address) === node);
}

/** Runs in steps of `stepMs` until the condition holds. Throws if it does not within `limitMs`. */
export function runUntil(cluster: Cluster, condition: () => boolean, limitMs: number, stepMs = 1): void {
  for (let elapsedMs = 0; !condition(); elapsedMs += stepMs) {
    if (elapsedMs >= limitMs) throw new Error(`not within ${limitMs} ms: ${condition}`);
    cluster.run(stepMs);
  }
}

/** Makes the holder of ADDRESS ineligible, and runs until the record names a successor, which it returns. */
export function beginHandOver(cluster: Cluster, holder: string): string {
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  runUntil(cluster, () => cluster.holder(ADDRESS) !== holder, 3_000);
  return cluster.holder(ADDRESS) ?? "";
}

/** Runs until a successor starts to announce ADDRESS, and sends an announcement from the old holder at that moment. */
export function crossAnnouncements(cluster: Cluster, holder: string): void {
  runUntil(cluster, () => cluster.invariants.announcingNodes(ADDRESS).length === 2, 5_000, 0.1);
  cluster.network.announce(holder, ADDRESS, "request");
}

export function post(cluster: Cluster, node: string, input: SpeakerInput): void {
  for (const process of cluster.processes.get(node) ?? []) process.post(input);
}

export function setTrafficPolicy(cluster: Cluster, externalTrafficPolicy: ExternalTrafficPolicy): void {
  for (const vip of cluster.api.vips.values()) {
    cluster.api.putVip({ ...vip, services: vip.services.map((service) => ({ ...service, externalTrafficPolicy })) });
  }
}

export function preferEdgeNodes(cluster: Cluster): void {
  const preferred = [{ weight: 10, selector: { matchLabels: EDGE, matchExpressions: [] } }];
  for (const vip of cluster.api.vips.values()) cluster.api.putVip({ ...vip, l2: { ...vip.l2, preferred } });
}

interface Announcement {
  readonly atMs: number;
  readonly node: string;
  readonly form: string;
}

/** Returns a list that collects the announcements sent on the first segment from now on. */
export function recordAnnouncements({ network, timeline }: Cluster): readonly Announcement[] {
  const sent: Announcement[] = [];
  const announce = network.announce.bind(network);
  network.announce = (node, address, form) => {
    sent.push({ atMs: timeline.now, node, form });
    announce(node, address, form);
  };
  return sent;
}

/** Runs the cluster, and returns the most detector probes a second that any node sent or was sent. */
export function measureProbeRate(cluster: Cluster, forMs: number): number {
  const { network } = cluster;
  const counts = new Map<string, number>();
  const send = network.sendDetectorProbe.bind(network);
  network.sendDetectorProbe = (from, probe, arrive) => {
    for (const key of [from, `to ${probe.mac}`]) counts.set(key, (counts.get(key) ?? 0) + 1);
    send(from, probe, arrive);
  };
  cluster.run(forMs);
  return Math.max(...counts.values()) / (forMs / 1_000);
}

/** The reasons of the moves after the first `since`. */
export function moveReasons(cluster: Cluster, since = 0): readonly string[] {
  return cluster.moves.slice(since).map(({ reason }) => reason);
}
