/** What a speaker reports in its Lease about the features that need nftables. Absent if they are all turned off. */
import { texts } from "./decode.ts";
import { parseCurrentReport } from "./lease-report.ts";
import type { ObjectMeta } from "./meta.ts";

export const NFTABLES_ANNOTATION = "berth.dev/nftables";

/** Named as in the chart's values. */
export const NFTABLES_FEATURES = ["keepConnections", "answerPing"] as const;
export type NftablesFeature = (typeof NFTABLES_FEATURES)[number];

export interface NftablesReport {
  /** The speaker process that wrote the report. The report is void once the Lease names another process. */
  readonly instance: string;
  /** The features whose rules are in place. */
  readonly working: readonly string[];
  /** For each feature that is turned on but does not work, a sentence with the cause and the remedy. */
  readonly problems: readonly string[];
}

/** Returns an empty report unless the process that the Lease names has written one. */
export function readNftablesReport(lease: { readonly meta: ObjectMeta; readonly instance: string }): NftablesReport {
  const { meta, instance } = lease;
  const report = parseCurrentReport(meta.annotations[NFTABLES_ANNOTATION], instance);
  if (report === undefined) return { instance, working: [], problems: [] };
  return { instance, working: texts(report["working"]), problems: texts(report["problems"]) };
}
