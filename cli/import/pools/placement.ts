/**
 * Carries over the nodes on which another load balancer's speakers run. Berth's speakers run on every node, so the
 * restriction moves into each pool's `l2.nodeSelector` and each BGPPeer's `nodeSelector`.
 */

import { fields, type JsonObject } from "../../../lib/model/decode.ts";
import { parseNode } from "../../../lib/model/node.ts";
import { type LabelSelector, matchesSelector, parseLabelSelector } from "../../../lib/model/selector.ts";
import { readList, readStringMap } from "../input/fields.ts";
import { type FoundConfig, type FoundObject, podSpecOf } from "../input/find.ts";
import { addNote, formatShortList, type Report } from "../input/report.ts";
import { isBgpOnly, type PoolDraft } from "./pools.ts";
import {
  formatSelector,
  fromExpressions,
  intersectSelectors,
  matchesEverything,
  mergeSelectors,
  toExpressions,
} from "./selectors.ts";

/** Berth's speakers select Linux nodes themselves. */
const OS_LABEL = /^(beta\.)?kubernetes\.io\/os$/;
/** Taints that Kubernetes sets while a node has a problem or is cordoned. They say nothing about placement. */
const CONDITION_TAINT = /^node\.kubernetes\.io\//;
const REMEDY =
  "To prevent that, label the nodes that should announce, and select the label in spec.l2.nodeSelector, or in a BGPPeer's spec.nodeSelector";

/**
 * Returns the speakers' nodes, or undefined for all nodes. `speakers` are DaemonSets, Pods, or the speaker's
 * section of Helm values, which has the same fields as a pod's spec.
 */
export function readPlacement(
  report: Report,
  speakers: readonly FoundObject[],
  { clusterObjects }: FoundConfig,
): LabelSelector | undefined {
  const selector = readNodeSelector(report, speakers);
  noteTaints(report, speakers, clusterObjects, selector);
  return selector;
}

export function restrictToNodes<T extends PoolDraft>(pool: T, selector: LabelSelector | undefined): T {
  if (selector === undefined || isBgpOnly(pool)) return pool;
  const nodeSelector = intersectSelectors(pool.l2?.nodeSelector, selector);
  return { ...pool, l2: { interfaces: [], preferred: [], ...pool.l2, nodeSelector } };
}

/** Returns the speakers' workloads or, if the input has none, the given section of the chart's values. */
export function speakersOrHelmValues({ speakers, settings }: FoundConfig, section: string): readonly FoundObject[] {
  if (speakers.length > 0) return speakers;
  const values = settings.map(({ raw, at }) => ({ raw: fields(raw[section]), at }));
  return values.filter(({ raw }) => "nodeSelector" in raw || "affinity" in raw);
}

/** Returns undefined if the speakers run everywhere, or if no single selector describes their nodes. */
function readNodeSelector(report: Report, speakers: readonly FoundObject[]): LabelSelector | undefined {
  const subject = [...new Set(speakers.map(({ at }) => at.object || at.file))].join(", ");
  const alternatives = speakers.flatMap(({ raw }) => readAlternatives(raw));
  const merged = mergeSelectors(alternatives.filter((alternative) => alternative !== undefined));
  if (speakers.length === 0 || merged.some(matchesEverything)) return undefined;
  const nodes = `nodes matching ${merged.map(formatSelector).join("; or ")}`;
  const isReadable = !alternatives.includes(undefined);
  if (isReadable && merged.length === 1) {
    addNote(
      report,
      subject,
      `Runs only on ${nodes}, so the IPPools select these nodes in spec.l2.nodeSelector, and any BGPPeers in spec.nodeSelector`,
    );
    return merged[0];
  }
  const text = `Runs only on ${isReadable ? nodes : "some nodes"}, which cannot be converted to one label selector. Berth will also announce from the other nodes. ${REMEDY}`;
  addNote(report, subject, text);
  return undefined;
}

/** A node must match one of the selectors. Undefined stands for a restriction that no label selector can express. */
function readAlternatives(raw: JsonObject): readonly (LabelSelector | undefined)[] {
  // A static Pod runs on the nodes that have its manifest.
  if (raw["kind"] === "Pod") return [undefined];
  const pod = raw["kind"] === "DaemonSet" ? podSpecOf(raw) : raw;
  const required = fields(fields(pod["affinity"])["nodeAffinity"])["requiredDuringSchedulingIgnoredDuringExecution"];
  const terms = readList(fields(required)["nodeSelectorTerms"]).map(fields);
  return (terms.length === 0 ? [{}] : terms).map(({ matchExpressions, matchFields }: JsonObject) => {
    const selector = parseLabelSelector({ matchLabels: readStringMap(pod["nodeSelector"]), matchExpressions });
    if (selector === undefined || readList(matchFields).length > 0) return undefined;
    return fromExpressions(toExpressions(selector).filter(({ key }) => !OS_LABEL.test(key)));
  });
}

/** Berth's speakers tolerate every taint, so they also run on nodes that the DaemonSets stay away from. */
function noteTaints(
  report: Report,
  speakers: readonly FoundObject[],
  clusterObjects: readonly FoundObject[],
  selector: LabelSelector | undefined,
): void {
  const daemonSets = speakers.filter(({ raw }) => raw["kind"] === "DaemonSet");
  const tolerations = daemonSets.flatMap(({ raw }) => readList(podSpecOf(raw)["tolerations"]).map(readStringMap));
  const isTolerated = (taint: { key: string; value: string; effect: string }) =>
    tolerations.some(
      ({ key, operator, value = "", effect }) =>
        (!key || key === taint.key) &&
        (operator === "Exists" || value === taint.value) &&
        (!effect || effect === taint.effect),
    );
  const names = clusterObjects
    .flatMap(({ raw }) => parseNode(raw) ?? [])
    .filter(({ meta }) => matchesSelector(selector, meta.labels))
    .filter(({ taints }) =>
      taints.some(
        (taint) => taint.effect !== "PreferNoSchedule" && !CONDITION_TAINT.test(taint.key) && !isTolerated(taint),
      ),
    )
    .map(({ meta }) => meta.name);
  if (daemonSets[0] === undefined || names.length === 0) return;
  const text = `Does not tolerate the taints of node ${formatShortList(names)}, but Berth will also announce from there. ${REMEDY}`;
  addNote(report, daemonSets[0].at.object, text);
}
