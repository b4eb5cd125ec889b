import { MARK_PODS_CONFIG_MAP, MARK_SCOPE_ANNOTATION, type MarkScope } from "../../lib/model/dead-nodes.ts";
import type { LeaseObject } from "./api-objects.ts";
import { type Berth, berthNamespace } from "./berth.ts";

/** Sets the scope of markPodsNotReady, which must be on, as the manual says, and waits until that has taken effect. */
export async function setMarkScope(berth: Berth, scope: MarkScope): Promise<void> {
  const patch = JSON.stringify({ data: { scope } });
  await berth.kubectl("-n", berthNamespace, "patch", "configmap", MARK_PODS_CONFIG_MAP, "-p", patch);
  const path = `/apis/coordination.k8s.io/v1/namespaces/${berthNamespace}/leases/berth-controller`;
  const isSet = async () =>
    (await berth.lab.get<LeaseObject>(path)).metadata.annotations?.[MARK_SCOPE_ANNOTATION] === scope;
  await berth.lab.waitUntil(`the scope of markPodsNotReady to be ${scope}`, isSet, { timeoutMs: 30_000 });
}
