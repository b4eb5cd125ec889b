/** The names and formats with which speakers report dead nodes and the controller marks those nodes' pods not ready. */
import { texts } from "./decode.ts";
import { parseCurrentReport } from "./lease-report.ts";
import type { Labels } from "./meta.ts";

/** The setting markPodsNotReady is on while this ConfigMap exists in Berth's namespace. */
export const MARK_PODS_CONFIG_MAP = "berth-mark-pods-not-ready";
/** On the controller's Lease, a MarkPodsStatus. On a Service, see `hasOptedOutOfMarking`. */
export const MARK_PODS_ANNOTATION = "berth.dev/mark-pods-not-ready";
/** "forbidden": the setting is on, but the controller lacks a permission. Older controllers write no status. */
export type MarkPodsStatus = "true" | "false" | "forbidden";
/** The key in that ConfigMap that holds a MarkScope. */
export const MARK_SCOPE_KEY = "scope";
/**
 * On the controller's Lease, for diagnosis: the value of that key, even if it is invalid. It is no MarkPodsStatus,
 * because older speakers and plugins take any status but "true" to mean that no pods are marked.
 */
export const MARK_SCOPE_ANNOTATION = "berth.dev/mark-pods-scope";
/** Whose pods are marked: those of Berth's Services, or of all Services. */
export type MarkScope = "berth" | "all";
/** The reason in the Ready condition of a pod that the controller has marked. */
export const MARK_REASON = "BerthNodeUnreachable";

/** On a speaker's Lease: GonePeers as JSON, or `{}` if there are none. Older speakers omit it. */
export const GONE_PEERS_ANNOTATION = "berth.dev/gone-peers";
export const GONE_PEERS_MAX = 64;

/**
 * The peers on which a speaker has the verdict `gone`, confirmed by witnesses. Such a peer may be alive on another
 * network, in which case it keeps renewing its Lease. Without markPodsNotReady, only holders are probed, so a report
 * ends a few seconds after their addresses have moved.
 */
export interface GonePeers {
  /** The speaker process that wrote the report. The report is void once the Lease names another process. */
  readonly instance: string;
  /** Sorted. */
  readonly nodes: readonly string[];
}

/** The nodes that a Lease reports as gone. `instance` is the process that the Lease names. */
export function readGonePeers(annotations: Labels, instance: string): readonly string[] {
  const report = parseCurrentReport(annotations[GONE_PEERS_ANNOTATION], instance);
  return texts(report?.["nodes"]).slice(0, GONE_PEERS_MAX);
}

/** Any value but "true" opts a Service out, so that a misspelt "false" does not get its pods marked. */
export function hasOptedOutOfMarking(annotations: Labels): boolean {
  return (annotations[MARK_PODS_ANNOTATION] ?? "true").trim().toLowerCase() !== "true";
}

/** No value means "berth". Returns undefined for an invalid one, which must be reported and treated as "berth". */
export function parseMarkScope(text = ""): MarkScope | undefined {
  const scope = text.trim().toLowerCase() || "berth";
  return scope === "berth" || scope === "all" ? scope : undefined;
}

/** `namespace` is Berth's. */
export function invalidMarkScopeMessage(namespace: string, text: string): string {
  const command = `kubectl -n ${namespace} patch configmap ${MARK_PODS_CONFIG_MAP} -p '{"data":{"${MARK_SCOPE_KEY}":"all"}}'`;
  return `ConfigMap ${MARK_PODS_CONFIG_MAP} has the invalid ${MARK_SCOPE_KEY} ${JSON.stringify(text)}, so markPodsNotReady covers only Berth's Services. Use "berth" or "all", for example: ${command}`;
}
