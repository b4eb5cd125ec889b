/** Waits for Helm, the rollout and the pools, and prints their progress. */
import { setTimeout as sleep } from "node:timers/promises";
import { DEFAULT_NAMESPACE, listItems } from "../../cli/cluster/read.ts";
import { checkBerthRollouts } from "../../cli/doctor/read.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import { ignoreNotFound } from "../../lib/kube/errors.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { findCondition, parseConditions } from "../../lib/model/conditions.ts";
import { asInteger, asText, fields, items, type Json } from "../../lib/model/decode.ts";
import { parseIPPool } from "../../lib/model/ip-pool.ts";
import { API_VERSION } from "../../lib/model/meta.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { readNodes } from "./checks.ts";
import { warn } from "./commands.ts";

/** Longer than Helm waits for its Job, so that Helm is never left behind with a pending release. */
const STALL_MS = 330_000;

export const at = (object: Json | undefined, ...path: readonly string[]) =>
  path.reduce((inner, key) => fields(inner)[key], object);

export const listComponent = (api: KubeApi, apiVersion: string, resource: string, component: string) =>
  listItems(api, apiPath(apiVersion, resource, { namespace: DEFAULT_NAMESPACE }), {
    labelSelector: `app.kubernetes.io/name=berth,app.kubernetes.io/component=${component}`,
  });

/** Returns what is not rolled out yet. Pods on nodes that are down do not count. */
async function listPending(api: KubeApi, tag: string): Promise<string[]> {
  const nodes = await readNodes(api);
  // Until Helm has created the CRDs, there are no pools.
  const rawPools = await ignoreNotFound(listItems(api, apiPath(API_VERSION, "ippools")));
  const pools = items(rawPools).flatMap((raw) => parseIPPool(raw) ?? []);
  const isDown = (pod: Json) => nodes.some(({ name, isReady }) => !isReady && name === at(pod, "spec", "nodeName"));
  const isCurrent = (pod: Json) =>
    asText(at(items(at(pod, "spec", "containers"))[0], "image"))?.endsWith(`:${tag}`) &&
    findCondition(parseConditions(at(pod, "status", "conditions")), "Ready")?.status === "True";
  const progress = async (component: string, resource: string, ...desired: readonly string[]) => {
    const [workload] = await listComponent(api, "apps/v1", resource, component);
    if (
      workload === undefined ||
      at(workload, "status", "observedGeneration") !== at(workload, "metadata", "generation")
    )
      return `the ${component}s`;
    const pods = await listComponent(api, "v1", "pods", component);
    const alive = pods.filter((pod) => !isDown(pod) && !/Failed|Succeeded/.test(`${at(pod, "status", "phase")}`));
    const downNodes = new Set(pods.filter(isDown).map((pod) => at(pod, "spec", "nodeName")));
    const wanted = (asInteger(at(workload, ...desired)) ?? 0) - (component === "speaker" ? downNodes.size : 0);
    const ready = alive.filter(isCurrent).length;
    return ready >= wanted && ready === alive.length
      ? []
      : `the ${component}s (${Math.min(ready, wanted)} of ${wanted})`;
  };
  const unobserved = pools.filter(({ meta, status }) => status.observedGeneration !== meta.generation);
  return [
    await progress("controller", "deployments", "spec", "replicas"),
    await progress("speaker", "daemonsets", "status", "desiredNumberScheduled"),
    unobserved.map(({ meta }) => `IPPool ${meta.name}`),
  ].flat();
}

/** Throws if Helm fails, or if nothing changes for a while. */
export async function waitUntilReady(api: KubeApi, tag: string, helm: Promise<void>): Promise<void> {
  const reported = new Set<string>();
  let isApplied = false;
  let progress = { text: "", atMs: Date.now() };
  const applied = helm.then(() => {
    isApplied = true;
    return new Promise<never>(() => {});
  });
  const poll = async (): Promise<void> => {
    for (; ; await sleep(2_000)) {
      // What is read while Helm still runs may be the previous release.
      const pendingHelm = isApplied ? [] : ["Helm"];
      const pending = await listPending(api, tag).catch((thrown) => [`the API (${BerthError.from(thrown).message})`]);
      const text = [...pendingHelm, ...pending].join(", ");
      if (text === "") return;
      if (text !== progress.text) console.log(`Waiting for ${text}`);
      if (text !== progress.text) progress = { text, atMs: Date.now() };
      const stalledMs = Date.now() - progress.atMs;
      if (stalledMs > STALL_MS) throw new BerthError("api-timeout", `timed out waiting for ${text}`);
      // A pod that is just starting fails a few probes, which is not worth a warning.
      for (const { message } of stalledMs > 20_000 ? await checkBerthRollouts(api, DEFAULT_NAMESPACE) : []) {
        if (!reported.has(message)) warn(message);
        reported.add(message);
      }
    }
  };
  await Promise.race([applied, poll()]);
}
