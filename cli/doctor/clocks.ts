/** The check of `kubectl berth doctor` for clock skew. */

import type { Snapshot } from "../cluster/snapshot.ts";
import { formatList } from "../output/text.ts";
import { type Finding, warning } from "./finding.ts";

/** A renewal time that is a few seconds off looks like a recent renewal, so a smaller skew cannot be measured. */
const MIN_SKEW_MS = 10_000;

/** Compares each clock with the nodes' median. This machine breaks a tie, and has a vote if there are few nodes. */
export function checkClocks({ clockOffsetsMs = new Map() }: Snapshot): readonly Finding[] {
  const nodeClocks = [...clockOffsetsMs].map(([node, offsetMs]) => ({ name: `node ${node}`, offsetMs }));
  const clocks = [...nodeClocks, { name: "this machine", offsetMs: 0 }];
  const voters = nodeClocks.length >= 3 ? nodeClocks : clocks;
  const sorted = voters.map(({ offsetMs }) => offsetMs).sort((left, right) => left - right);
  const middle = (sorted.length - 1) / 2;
  const [lower = 0, upper = 0] = [sorted[Math.floor(middle)], sorted[Math.ceil(middle)]];
  const medianMs = Math.abs(lower) < Math.abs(upper) ? lower : upper;
  const skews = clocks.flatMap(({ name, offsetMs }) => {
    const skewMs = offsetMs - medianMs;
    const seconds = Math.round(Math.abs(skewMs) / 1_000);
    return Math.abs(skewMs) >= MIN_SKEW_MS ? `${name} is about ${seconds} s ${skewMs > 0 ? "ahead" : "behind"}` : [];
  });
  if (skews.length === 0) return [];
  return [
    warning(
      `Clock skew: ${formatList(skews)}. Failover is not affected, but ages and timestamps are wrong. Check NTP there: timedatectl status`,
    ),
  ];
}
