/** What a controller checks before it joins the leader election. */
import type { KubeApi } from "../lib/kube/api.ts";
import { checkCrds, IP_POOL_CRD, VIRTUAL_IP_CRD } from "../lib/preflight/crds.ts";
import { checkPermissions, type Permission } from "../lib/preflight/permissions.ts";

/** Only what allocation depends on. A controller that cannot emit events, for example, still starts. */
function requiredPermissions(namespace: string): readonly Permission[] {
  return [
    { group: "", resource: "services", verbs: ["get", "list", "watch"] },
    { group: "", resource: "services/status", verbs: ["patch"] },
    { group: "", resource: "nodes", verbs: ["get", "list", "watch"] },
    { group: "", resource: "namespaces", verbs: ["list", "watch"] },
    { group: "berth.dev", resource: "ippools", verbs: ["list", "watch", "patch"] },
    { group: "berth.dev", resource: "ippools/status", verbs: ["patch"] },
    { group: "berth.dev", resource: "virtualips", verbs: ["get", "list", "watch", "create", "patch", "delete"] },
    { group: "berth.dev", resource: "virtualips/status", verbs: ["patch"] },
    { group: "coordination.k8s.io", resource: "leases", verbs: ["get", "list", "watch", "create", "patch"], namespace },
  ];
}

/** What would keep this controller from working, each with its remedy. */
export async function controllerPreflight(api: KubeApi, namespace: string): Promise<readonly string[]> {
  const checks = [checkPermissions(api, requiredPermissions(namespace)), checkCrds(api, [IP_POOL_CRD, VIRTUAL_IP_CRD])];
  return (await Promise.all(checks)).flat();
}
