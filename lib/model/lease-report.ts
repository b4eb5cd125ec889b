/** A report is a JSON object in an annotation of a speaker's Lease. Its `instance` is the process that wrote it. */
import { fields, type JsonObject, parseJson } from "./decode.ts";

/**
 * Returns undefined unless the report was written by `instance`, the process that the Lease names. Another process's
 * report is stale, because a speaker that is older or has the feature turned off neither updates nor removes it.
 */
export function parseCurrentReport(annotation: string | undefined, instance: string): JsonObject | undefined {
  if (annotation === undefined || instance === "") return undefined;
  const report = fields(parseJson(annotation));
  return report["instance"] === instance ? report : undefined;
}
