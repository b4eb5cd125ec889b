/** Checks a program's own permissions with SelfSubjectAccessReviews, which every service account may create. */
import type { KubeApi } from "../kube/api.ts";
import { apiPath } from "../kube/path.ts";
import { fields } from "../model/decode.ts";

export interface Permission {
  readonly group: string;
  /** As in an RBAC rule: `virtualips` or `virtualips/status`. */
  readonly resource: string;
  readonly verbs: readonly string[];
  /** Absent for all namespaces. */
  readonly namespace?: string;
}

const API_VERSION = "authorization.k8s.io/v1";

/**
 * Returns one message that lists all missing permissions, or no message if none is missing. Rejects if a review fails.
 */
export async function checkPermissions(api: KubeApi, required: readonly Permission[]): Promise<readonly string[]> {
  const missing = (await Promise.all(required.map((permission) => describeMissing(api, permission)))).flat();
  if (missing.length === 0) return [];
  const remedy = "check the pod's serviceAccountName, and apply the RBAC rules of this version's manifest";
  return [`the service account cannot ${missing.join(", ")}: ${remedy}`];
}

async function describeMissing(api: KubeApi, permission: Permission): Promise<readonly string[]> {
  const { group, verbs, namespace = "" } = permission;
  const [resource = "", subresource = ""] = permission.resource.split("/");
  const denied: string[] = [];
  // Check one verb at a time, because each concurrent request would open its own TLS connection.
  for (const verb of verbs) {
    const review = await api.create(apiPath(API_VERSION, "selfsubjectaccessreviews"), {
      apiVersion: API_VERSION,
      kind: "SelfSubjectAccessReview",
      spec: { resourceAttributes: { group, resource, subresource, namespace, verb } },
    });
    if (fields(fields(review)["status"])["allowed"] !== true) denied.push(verb);
  }
  const scope = namespace === "" ? "" : ` in namespace ${namespace}`;
  return denied.length === 0 ? [] : [`${denied.join("/")} ${permission.resource}${scope}`];
}
