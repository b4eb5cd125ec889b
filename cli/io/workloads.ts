/** Reads Berth's own workloads for `doctor`. */
import type { KubeApi } from "../../lib/kube/api.ts";
import { isForbidden } from "../../lib/kube/errors.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { parseMeta } from "../../lib/model/decode.ts";
import type { Finding } from "../doctor/checks.ts";
import { checkRollouts, type Workloads } from "../doctor/rollout.ts";
import { listItems } from "./cluster.ts";

const BERTH_SELECTOR = { labelSelector: "app.kubernetes.io/name=berth" };

export async function checkBerthRollouts(api: KubeApi): Promise<readonly Finding[]> {
  try {
    return checkRollouts(await readWorkloads(api));
  } catch (thrown) {
    if (!isForbidden(thrown)) throw thrown;
    const message =
      "Berth's pods were not checked: you need permission to list DaemonSets, Deployments, pods and events";
    // A skipped check is not a problem, so it counts as good.
    return [{ isGood: true, message }];
  }
}

async function readWorkloads(api: KubeApi): Promise<Workloads> {
  const [daemonSets, deployments] = await Promise.all([
    listItems(api, apiPath("apps/v1", "daemonsets"), BERTH_SELECTOR),
    listItems(api, apiPath("apps/v1", "deployments"), BERTH_SELECTOR),
  ]);
  const [namespace] = [...daemonSets, ...deployments].map((workload) => parseMeta(workload)?.namespace);
  if (namespace === undefined) return { daemonSets, deployments, pods: [], warnings: [] };
  const [pods, warnings] = await Promise.all([
    listItems(api, apiPath("v1", "pods", { namespace }), BERTH_SELECTOR),
    listItems(api, apiPath("v1", "events", { namespace }), { fieldSelector: "type=Warning" }),
  ]);
  return { daemonSets, deployments, pods, warnings };
}
