/** Finds out why Berth's pods do not start, which is what stalls a rolling update. */

import { asInteger, asText, fields, items, type Json, parseMeta } from "../../lib/model/decode.ts";
import type { ObjectMeta } from "../../lib/model/meta.ts";
import { formatList } from "../output/text.ts";
import type { Finding } from "./finding.ts";

/** Berth's own objects, as the API server lists them. */
interface Workloads {
  readonly daemonSets: readonly Json[];
  readonly deployments: readonly Json[];
  readonly pods: readonly Json[];
  /** The Warning events in Berth's namespace. */
  readonly warnings: readonly Json[];
}

const COMPONENT_LABEL = "app.kubernetes.io/component";
const MAX_OUTPUT_CHARACTERS = 500;

/** Returns one finding per problem. A pod that is still starting and has shown no fault yet is not reported. */
export function checkRollouts({ daemonSets, deployments, pods, warnings }: Workloads): readonly Finding[] {
  const check = (kind: "daemonset" | "deployment", workload: Json): readonly Finding[] => {
    const meta = parseMeta(workload);
    if (meta === undefined) return [];
    const workloadPods = pods.filter((pod) => parseMeta(pod)?.labels[COMPONENT_LABEL] === meta.labels[COMPONENT_LABEL]);
    const unready = workloadPods.filter((pod) => findCondition(pod, "Ready")["status"] !== "True" && !hasEnded(pod));
    const problems = describePods(unready, warnings);
    const creationError = unready.length === 0 ? creationFailure(workload, warnings) : undefined;
    if (creationError !== undefined) {
      const remedy = creationError.includes("violates PodSecurity")
        ? `. To allow Berth's pods, run: kubectl label namespace ${meta.namespace} pod-security.kubernetes.io/enforce=privileged --overwrite`
        : "";
      problems.push(`${kind}/${meta.name} cannot create a pod: ${creationError}${remedy}`);
    }
    const undo = `. To undo the update: ${undoCommand(kind, meta)}`;
    return problems.map((problem) => ({ isGood: false, message: isUpdating(workload) ? problem + undo : problem }));
  };
  return [
    ...daemonSets.flatMap((daemonSet) => check("daemonset", daemonSet)),
    ...deployments.flatMap((deployment) => check("deployment", deployment)),
  ];
}

/** `rollout undo` makes kubectl the manager of the fields that it restores, so Helm 4's next upgrade would conflict. */
function undoCommand(kind: string, { name, namespace, annotations }: ObjectMeta): string {
  const release = oneLine(annotations["meta.helm.sh/release-name"]);
  if (release === "") return `kubectl -n ${namespace} rollout undo ${kind}/${name}`;
  return `helm rollback ${release} -n ${oneLine(annotations["meta.helm.sh/release-namespace"])}`;
}

/** Whether pods of an earlier revision are left. DaemonSets and Deployments name their counters differently. */
function isUpdating(workload: Json): boolean {
  const count = (name: string): number => asInteger(statusOf(workload)[name]) ?? 0;
  return (
    count("updatedNumberScheduled") < count("currentNumberScheduled") || count("updatedReplicas") < count("replicas")
  );
}

/**
 * Returns why the API server refused to create a pod, if it did. A Deployment reports this in a condition. A DaemonSet
 * only emits an event, which remains after the fault is fixed, so the event counts only while pods are missing.
 */
function creationFailure(workload: Json, warnings: readonly Json[]): string | undefined {
  const { updatedNumberScheduled, desiredNumberScheduled } = statusOf(workload);
  const lacksPods = (asInteger(updatedNumberScheduled) ?? 0) < (asInteger(desiredNumberScheduled) ?? 0);
  return lacksPods ? latestWarning(workload, warnings) : asText(findCondition(workload, "ReplicaFailure")["message"]);
}

/** Pods with the same cause share a message. */
function describePods(pods: readonly Json[], warnings: readonly Json[]): string[] {
  const causeOf = (pod: Json) =>
    containerFailure(pod) ?? asText(findCondition(pod, "PodScheduled")["message"]) ?? latestWarning(pod, warnings);
  return [...Map.groupBy(pods, causeOf)].flatMap(([cause, group]) => {
    if (cause === undefined) return [];
    const names = group.map((pod) => {
      const node = asText(fields(fields(pod)["spec"])["nodeName"]);
      return `${parseMeta(pod)?.name}${node === undefined ? "" : ` on node ${node}`}`;
    });
    const subject = names.length === 1 ? `Pod ${names[0]} is` : `Pods ${formatList(names)} are`;
    return `${subject} not ready: ${cause}`;
  });
}

function containerFailure(pod: Json): string | undefined {
  const { state, lastState } = fields(items(statusOf(pod)["containerStatuses"])[0]);
  const waiting = fields(fields(state)["waiting"]);
  const exit = fields(waiting["reason"] === "CrashLoopBackOff" ? lastState : state)["terminated"];
  if (exit === undefined)
    return waiting["message"] ? `${waiting["reason"]}: ${oneLine(waiting["message"])}` : undefined;
  const { exitCode, reason, message } = fields(exit);
  const output = message === undefined ? "" : `: ${lastOutput(message)}`;
  return `its container exited with code ${exitCode} (${reason})${output}`;
}

/**
 * Condenses a container's termination message, which holds the end of its log. Drops debug and info lines and stack
 * frames, which would crowd out the error.
 */
function lastOutput(log: Json): string {
  const lines = (asText(log) ?? "").split("\n").filter((line) => !/^\s+at |^\{"level":"(debug|info)"/.test(line));
  return oneLine(lines.join(" ")).slice(-MAX_OUTPUT_CHARACTERS);
}

function latestWarning(object: Json, warnings: readonly Json[]): string | undefined {
  const uid = parseMeta(object)?.uid;
  const events = warnings.map(fields).filter(({ involvedObject }) => fields(involvedObject)["uid"] === uid);
  const timeOf = (event: (typeof events)[number]): string => asText(event["lastTimestamp"] ?? event["eventTime"]) ?? "";
  const latest = events.toSorted((a, b) => timeOf(a).localeCompare(timeOf(b))).at(-1);
  return latest && oneLine(latest["message"]);
}

/** Evicted pods, and those of a node that was shut down, remain listed after they have been replaced. */
function hasEnded(pod: Json): boolean {
  const { phase } = statusOf(pod);
  return phase === "Failed" || phase === "Succeeded" || "deletionTimestamp" in fields(fields(pod)["metadata"]);
}

function findCondition(object: Json, type: string) {
  return fields(items(statusOf(object)["conditions"]).find((entry) => fields(entry)["type"] === type));
}

function statusOf(object: Json) {
  return fields(fields(object)["status"]);
}

function oneLine(text: Json | undefined): string {
  return (asText(text) ?? "").replace(/[\s\p{Cc}]+/gu, " ").trim();
}
