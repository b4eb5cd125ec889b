/** Reads Berth's own workloads for `doctor`. */
import type { KubeApi } from "../../lib/kube/api.ts";
import { isForbidden } from "../../lib/kube/errors.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { parseMeta } from "../../lib/model/decode.ts";
import type { Finding } from "../doctor/checks.ts";
import { checkRollouts, type Workloads } from "../doctor/rollout.ts";
import { itemsOf } from "./cluster.ts";

const BERTH = { labelSelector: "app.kubernetes.io/name=berth" };

export async function examineWorkloads(api: KubeApi): Promise<readonly Finding[]> {
  try {
    return checkRollouts(await readWorkloads(api));
  } catch (thrown) {
    if (!isForbidden(thrown)) throw thrown;
    const message =
      "Berth's pods were not checked: you need permission to list DaemonSets, Deployments, pods and events";
    return [{ isGood: true, message }];
  }
}

async function readWorkloads(api: KubeApi): Promise<Workloads> {
  const [daemonSets, deployments] = await Promise.all([
    itemsOf(api, apiPath("apps/v1", "daemonsets"), BERTH),
    itemsOf(api, apiPath("apps/v1", "deployments"), BERTH),
  ]);
  const [namespace] = [...daemonSets, ...deployments].map((one) => parseMeta(one)?.namespace);
  if (namespace === undefined) return { daemonSets, deployments, pods: [], warnings: [] };
  const [pods, warnings] = await Promise.all([
    itemsOf(api, apiPath("v1", "pods", { namespace }), BERTH),
    itemsOf(api, apiPath("v1", "events", { namespace }), { fieldSelector: "type=Warning" }),
  ]);
  return { daemonSets, deployments, pods, warnings };
}
