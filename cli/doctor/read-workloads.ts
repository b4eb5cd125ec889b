/** Reads Berth's own workloads for `doctor`. */
import type { KubeApi } from "../../lib/kube/api.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { listItems, unlessForbidden } from "../cluster/read.ts";
import { type Finding, skipped } from "./finding.ts";
import { checkRollouts } from "./rollout.ts";

const BERTH_SELECTOR = { labelSelector: "app.kubernetes.io/name=berth" };

/** @param namespace The namespace in which Berth is installed. */
export async function checkBerthRollouts(api: KubeApi, namespace: string): Promise<readonly Finding[]> {
  const list = (apiVersion: string, resource: string, query: Readonly<Record<string, string>> = BERTH_SELECTOR) =>
    listItems(api, apiPath(apiVersion, resource, { namespace }), query);
  const lists = await unlessForbidden(
    Promise.all([
      list("apps/v1", "daemonsets"),
      list("apps/v1", "deployments"),
      list("v1", "pods"),
      list("v1", "events", { fieldSelector: "type=Warning" }),
    ]),
  );
  if (lists === undefined) {
    const permission = `permission to list DaemonSets, Deployments, pods and events in ${namespace}`;
    return [skipped(`Berth's pods were not checked: you need ${permission}`)];
  }
  const [daemonSets, deployments, pods, warnings] = lists;
  return checkRollouts({ daemonSets, deployments, pods, warnings });
}
