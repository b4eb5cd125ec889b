/** Resolves the Service or address named on the command line. */
import { BerthError } from "../../lib/runtime/errors.ts";
import type { Session } from "../connect/session.ts";
import { observeCluster } from "./dead-nodes.ts";
import { readBackends } from "./read.ts";
import type { Snapshot } from "./snapshot.ts";
import { parseSubject, relatedServices, type Subject } from "./subject.ts";

/**
 * Reads the cluster's objects into a snapshot, including the backends of the Service or address that `text` names.
 * Throws "not-found" if `text` is neither an existing Service nor a valid address.
 */
export async function resolveSubject(
  { api, namespace, sleep }: Session,
  text: string,
): Promise<{ readonly snapshot: Snapshot; readonly subject: Subject }> {
  const cluster = await observeCluster({ api, sleep });
  const subject = parseSubject(text, namespace, cluster.services);
  if (!subject.ok) throw new BerthError("not-found", subject.reason);
  const backends = await readBackends(api, relatedServices(cluster, subject.value));
  return { snapshot: { ...cluster, ...backends }, subject: subject.value };
}
