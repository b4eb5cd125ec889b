/** Reads what is needed to find endpoints on dead nodes. In a healthy cluster this makes no request. */
import { findDeadNodes } from "../../controller/view/dead-nodes.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import { apiPath, kubeletLeasePath } from "../../lib/kube/path.ts";
import { parseMeta } from "../../lib/model/decode.ts";
import { parseRenewal } from "../../lib/model/speaker-lease.ts";
import { parseSliceDetails } from "../service-details.ts";
import type { Snapshot } from "../snapshot.ts";
import { listItems, unlessForbidden } from "./cluster.ts";

/**
 * Adds the kubelets' Leases, if a speaker's Lease has expired and the user may list them. They tell a dead node from a
 * dead speaker.
 */
export async function withKubeletLeases(api: KubeApi, snapshot: Snapshot): Promise<Snapshot> {
  if (![...findDeadNodes(snapshot).values()].includes("speaker-lease")) return snapshot;
  const leases = (await unlessForbidden(listItems(api, kubeletLeasePath()))) ?? [];
  const renewTimes = leases.flatMap((raw) => {
    const [node, renewTime] = [parseMeta(raw)?.name, parseRenewal(raw).renewTime];
    return node === undefined || renewTime === "" ? [] : [[node, renewTime] as const];
  });
  return { ...snapshot, kubeletRenewTimes: new Map(renewTimes) };
}

/** Like `withKubeletLeases`, and also adds all EndpointSlices if a node seems dead and the user may list them. */
export async function withEndpointsOnDeadNodes(api: KubeApi, cluster: Snapshot): Promise<Snapshot> {
  const snapshot = await withKubeletLeases(api, cluster);
  if (findDeadNodes(snapshot).size === 0) return snapshot;
  const slices = (await unlessForbidden(listItems(api, apiPath("discovery.k8s.io/v1", "endpointslices")))) ?? [];
  return { ...snapshot, slices: slices.flatMap((raw) => parseSliceDetails(raw) ?? []) };
}
