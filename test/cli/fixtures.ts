/** Fixtures for a small cluster: raw API objects, loaded with the CLI's own reader. */

import { observeCluster } from "../../cli/cluster/dead-nodes.ts";
import { readBackends } from "../../cli/cluster/read.ts";
import type { Snapshot } from "../../cli/cluster/snapshot.ts";
import { parseSubject, relatedServices } from "../../cli/cluster/subject.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import { KubeError } from "../../lib/kube/errors.ts";
import type { Json } from "../../lib/model/decode.ts";
import { parseMeta } from "../../lib/model/decode.ts";
import { parseSpeakerLease } from "../../lib/model/speaker-lease.ts";
import { clientOf } from "../lib/kube/memory-api.ts";
import { controller, node, pod, pool, service, slice, speaker, vip } from "../objects.ts";

/** Objects keyed by the last segment of their list's URL path. */
export type Lists = Readonly<Record<string, readonly Json[]>>;

/** Returns the list or the single object that the path names. Namespaces and selectors are ignored. */
export function lookUp(lists: Lists, path: string): Json | undefined {
  if (path.includes("/kube-node-lease/")) return { items: kubeletLeases(lists) };
  const [resource = "", name = ""] = path.split("/").slice(-2);
  const list = lists[name];
  return list === undefined ? lists[resource]?.find((object) => parseMeta(object)?.name === name) : { items: list };
}

/** Every kubelet has renewed its Lease well after the speaker, so an expired speaker's node is alive. */
function kubeletLeases({ leases = [] }: Lists): readonly Json[] {
  return leases
    .flatMap((raw) => parseSpeakerLease(raw) ?? [])
    .map(({ node: name, renewTime }) => ({
      metadata: { name },
      spec: { renewTime: new Date(Date.parse(renewTime) + 60_000).toJSON() },
    }));
}

/**
 * A read-only client for these lists. Unlike MemoryApi, it serves the objects as they are at each request, with their
 * status and any renewal time that follows the clock.
 */
export function fakeApiFor(lists: Lists): KubeApi {
  return clientOf(async (verb, path) => {
    if (verb !== "get") throw new Error("the command only reads");
    const found = lookUp(lists, path);
    if (found === undefined) throw new KubeError("not-found", "404 page not found", { status: 404 });
    return found;
  });
}

export const noSleep = async (): Promise<void> => undefined;

/** Reads the cluster and finds the expired Leases, without really waiting. */
export function observe(api: KubeApi, allowNotInstalled = false): Promise<Snapshot> {
  return observeCluster({ api, sleep: noSleep }, allowNotInstalled);
}

/** Resolves `subject` and reads the cluster as the CLI would for it. */
export async function loadSubject(lists: Lists, subject: string) {
  const api = fakeApiFor(lists);
  const cluster = await observe(api);
  const found = parseSubject(subject, "default", cluster.services);
  if (!found.ok) throw new Error(found.reason);
  const snapshot: Snapshot = { ...cluster, ...(await readBackends(api, relatedServices(cluster, found.value))) };
  return { snapshot, subject: found.value };
}

/** A healthy cluster with two nodes and one pool. */
export const HEALTHY_CLUSTER: Lists = {
  ippools: [pool("lan", ["10.0.0.10-10.0.0.11"])],
  virtualips: [vip("10.0.0.10", "web", { holder: "n1" })],
  services: [service("web", { ip: "10.0.0.10", condition: ["Assigned", "10.0.0.10 from IPPool lan"] })],
  endpointslices: [slice("web", "n2")],
  pods: [pod({ containerPort: 80 })],
  nodes: [node("n1"), node("n2")],
  namespaces: [{ metadata: { name: "default" } }],
  leases: [speaker("n1"), speaker("n2"), controller()],
};
