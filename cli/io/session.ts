/** Connects to the cluster, and resolves the Service or address named on the command line. */
import { setTimeout as sleep } from "node:timers/promises";
import type { KubeApi } from "../../lib/kube/api.ts";
import { createKubeApi } from "../../lib/kube/client.ts";
import { loadKubeConfig } from "../../lib/kube/kubeconfig.ts";
import { createPortForwarder, type PortForwarder } from "../../lib/kube/port-forward.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import type { Snapshot } from "../snapshot.ts";
import { parseSubject, relatedServices, type Subject } from "../subject.ts";
import { readCluster, readSlices } from "./cluster.ts";

export interface ConnectionOptions {
  readonly kubeconfig?: string;
  readonly context?: string;
  readonly namespace?: string;
}

export interface Session {
  readonly api: KubeApi;
  /** The namespace in which Service names are looked up. */
  readonly namespace: string;
  /** Connects to a pod's port through the API server, like `kubectl port-forward`. */
  readonly forward: PortForwarder;
  /** Waits between polls of the cluster. */
  readonly sleep: (ms: number) => Promise<void>;
}

export function connect({ kubeconfig, context, namespace }: ConnectionOptions): Session {
  const config = loadKubeConfig(kubeconfig, { context, isInteractive: true });
  const contextNamespace = config.getContextObject(config.getCurrentContext())?.namespace ?? "default";
  const api = createKubeApi({ config, userAgent: "kubectl-berth" });
  return { api, namespace: namespace || contextNamespace, forward: createPortForwarder(config), sleep };
}

/**
 * Reads the cluster's objects into a snapshot, including the EndpointSlices for the Service or address that `text`
 * names (the subject of the command). Throws "not-found" if `text` is neither an existing Service nor a valid address.
 */
export async function resolveSubject(
  { api, namespace }: Session,
  text: string,
): Promise<{ readonly snapshot: Snapshot; readonly subject: Subject }> {
  const cluster = await readCluster(api);
  const subject = parseSubject(text, namespace, cluster.services);
  if (!subject.ok) throw new BerthError("not-found", subject.reason);
  const slices = await readSlices(api, relatedServices(cluster, subject.value));
  return { snapshot: { ...cluster, slices }, subject: subject.value };
}
