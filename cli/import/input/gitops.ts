/** Reads what an object of Flux, Argo CD, Helm or the Gateway API delivers to the cluster. */
import { fields, type Json } from "../../../lib/model/decode.ts";
import { readList, readString } from "./fields.ts";
import type { FoundObject } from "./find.ts";
import { installsChart } from "./helm.ts";
import { type Change, namedKinds, readChanges } from "./kustomize.ts";

interface Delivery {
  /** A part of the path of every file that it applies. Absent if it generates its objects. */
  readonly directory?: string;
  readonly changes: readonly Change[];
}

/** A manifest without a namespace does not end up in that of the kubectl context. */
export const DEFAULT_NAMESPACE: Change = { field: "the default namespace", text: "", value: null };
const GENERATING_KINDS = ["HelmRelease", "HelmChart", "HelmChartConfig", "Gateway"];
/** Flux's postBuild is left out, because its variables are visible where they are used. */
const FLUX_CHANGES = /^(targetNamespace|name(Pre|Suf)fix|commonMetadata|spec\.components|patches.*)$/;

/** The chart of the old load balancer itself is left out. */
export function readDeliveries({ raw, at }: FoundObject, product: string): readonly Delivery[] {
  const [kind, spec] = [readString(raw["kind"]) ?? "", fields(raw["spec"])];
  const chart = { name: new RegExp(product, "i") };
  if (GENERATING_KINDS.includes(kind) || /(^|[/\\])Chart\.yaml$/.test(at.file)) {
    const name = readString(fields(raw["metadata"] ?? raw)["name"]) ?? "";
    return chart.name.test(name) || installsChart(spec, chart) ? [] : [{ changes: [] }];
  }
  if (kind === "Kustomization" && "spec" in raw) {
    const changes = readChanges({ ...spec, "spec.components": spec["components"] }).filter(({ field }) =>
      FLUX_CHANGES.test(field),
    );
    return [{ directory: toPathPart(spec["path"]), changes: [...changes, DEFAULT_NAMESPACE] }];
  }
  if (!readString(raw["apiVersion"])?.startsWith("argoproj.io/") || !kind.startsWith("Application")) return [];
  const { source, sources } = kind === "ApplicationSet" ? fields(fields(spec["template"])["spec"]) : spec;
  return readList(sources ?? source).flatMap((item): readonly Delivery[] => {
    const { path, kustomize, plugin, ref } = fields(item);
    if (path === undefined) return ref !== undefined || installsChart(fields(item), chart) ? [] : [{ changes: [] }];
    const { components, ...options } = fields(kustomize);
    const changes = readChanges({ ...options, plugin, "kustomize.components": components });
    return [{ directory: toPathPart(path), changes: [...changes, DEFAULT_NAMESPACE] }];
  });
}

/** Whether the change edits what another object of Flux or Argo CD does to Services, which can be anywhere. */
export function changesDelivery(change: Change): boolean {
  const edits = /targetNamespace|name(Pre|Suf)fix|commonMetadata|destination|spec[./]path|\bService\b/;
  return namedKinds(change).some((kind) => /^(Kustomization|Application(Set)?)$/.test(kind)) && edits.test(change.text);
}

/** The path starts at the repository's root, which the import does not know. A variable in it can stand for anything. */
function toPathPart(path: Json | undefined): string {
  const segments = `${readString(path) ?? ""}/`
    .replace(/[{$*].*/s, "")
    .split("/")
    .slice(0, -1);
  return ["", ...segments.filter((segment) => !/^\.*$/.test(segment)), ""].join("/");
}
