/** Recognises the values of a Helm chart that installs only a product's speakers. */
import { asText, fields, type JsonObject } from "../../../lib/model/decode.ts";

export interface SpeakerChart {
  /** Matches the chart's name or URL. */
  readonly name: RegExp;
  /** Recognises the values by their content, for files that do not name the chart. */
  readonly isValues: (raw: JsonObject) => boolean;
}

/** The path of the values in Flux's HelmRelease, k3s's HelmChart and Argo CD's Application. */
export const VALUES_PATH = /^spec\.(sources?(\[\d+\])?\.helm\.)?values(Content|Object)?$/;
/** The fields of those objects that take values from elsewhere, or set them one by one. */
export const INDIRECT_VALUES_PATH =
  /^spec\.(valuesFrom|valuesSecrets|set|chart\.spec\.valuesFiles|sources?(\[\d+\])?\.helm\.(valueFiles|parameters))$/;

/** `raw` is the spec of a HelmRelease or a HelmChart, or the source of an Application. */
export function installsChart(raw: JsonObject, chart: Pick<SpeakerChart, "name"> | undefined): boolean {
  if (chart === undefined) return false;
  const names = [raw["chart"], fields(fields(raw["chart"])["spec"])["chart"], fields(raw["chartRef"])["name"]];
  return names.some((name) => chart.name.test(asText(name) ?? ""));
}
