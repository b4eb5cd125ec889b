import { speakerLeaseName } from "../model/speaker-lease.ts";

/** The optional parts of a Kubernetes API path (API concepts, "Resource URIs"). Each is URL-encoded. */
interface PathParts {
  /** Left out for cluster-scoped resources and for lists over all namespaces. */
  readonly namespace?: string;
  readonly name?: string;
  /** For example "status" or "binding". */
  readonly subresource?: string;
}

/** For example, `apiPath("v1", "services")` returns `/api/v1/services`. A version with a group goes under `/apis`. */
export function apiPath(apiVersion: string, resource: string, parts: PathParts = {}): string {
  const segments = [apiVersion.includes("/") ? "apis" : "api", ...apiVersion.split("/")];
  if (parts.namespace !== undefined) segments.push("namespaces", parts.namespace);
  segments.push(resource);
  if (parts.name !== undefined) segments.push(parts.name);
  if (parts.subresource !== undefined) segments.push(parts.subresource);
  return `/${segments.map(encodeURIComponent).join("/")}`;
}

/** The key of an object in an informer: `namespace/name`, or `name` for cluster-scoped objects. */
export function objectKey(namespace: string, name: string): string {
  return namespace === "" ? name : `${namespace}/${name}`;
}

/** Escapes one segment of a JSON pointer (RFC 6901 section 3), for use in JSON patch paths. */
export function pointerSegment(text: string): string {
  return text.replaceAll("~", "~0").replaceAll("/", "~1");
}

export function speakerLeasePath(namespace: string, node: string): string {
  return apiPath("coordination.k8s.io/v1", "leases", { namespace, name: speakerLeaseName(node) });
}

export const KUBELET_LEASE_NAMESPACE = "kube-node-lease";

/** Without `node`, the path of all the kubelets' Leases. */
export function kubeletLeasePath(node?: string): string {
  const parts = node === undefined ? {} : { name: node };
  return apiPath("coordination.k8s.io/v1", "leases", { namespace: KUBELET_LEASE_NAMESPACE, ...parts });
}
