/** The cluster that the command talks to, and what in it is meant. */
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
  /** Where a Service is looked for. */
  readonly namespace: string;
  readonly forward: PortForwarder;
  /** Between two looks at the cluster. */
  readonly sleep: (ms: number) => Promise<void>;
}

export function connect({ kubeconfig, context, namespace }: ConnectionOptions): Session {
  const config = loadKubeConfig(kubeconfig, { context, isInteractive: true });
  const contextNamespace = config.getContextObject(config.getCurrentContext())?.namespace ?? "default";
  const api = createKubeApi({ config, userAgent: "kubectl-berth" });
  return { api, namespace: namespace || contextNamespace, forward: createPortForwarder(config), sleep };
}

/** Reads the cluster with the endpoints of what `text` names. Throws "not-found" where there is nothing of that name. */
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
