/** Renders the result of `doctor` as text. */

import { formatAffected } from "../../controller/view/problems.ts";
import { STATE_SYMBOLS } from "../explain/render.ts";
import { type Colourise, renderAffected } from "../output/status.ts";
import { escapeControlCharacters, formatCount } from "../output/text.ts";
import type { Finding } from "./finding.ts";

const SYMBOLS = { ...STATE_SYMBOLS, recommendation: ["bold", "→"] } as const;

export function renderFindings(findings: readonly Finding[], colourise: Colourise): string {
  const lines = findings.flatMap((finding) => {
    const [colour, symbol] = SYMBOLS[stateOf(finding)];
    const { message, cause = message, affected = [] } = finding;
    // The list may be cut short, so the addresses with a test result come first.
    const details = affected
      .toSorted((left, right) => Number(left.connection === undefined) - Number(right.connection === undefined))
      .map((entry) => `${formatAffected(entry)}${entry.connection === undefined ? "" : `: ${entry.connection}`}`);
    return [`${colourise(colour, symbol)} ${escapeControlCharacters(cause)}`, ...renderAffected(details)];
  });
  return [...lines, "", colourise("bold", formatCounts(findings))].join("\n");
}

function stateOf({ isGood, isSkipped, isWarning, isRecommendation }: Finding): keyof typeof SYMBOLS {
  if (isRecommendation) return "recommendation";
  if (isSkipped) return "skipped";
  if (!isGood) return "broken";
  return isWarning ? "open" : "ok";
}

function formatCounts(findings: readonly Finding[]): string {
  const { broken = [], open = [], ok = [], skipped = [] } = Object.groupBy(findings, stateOf);
  return `${formatCount(broken.length, "problem")}, ${formatCount(open.length, "warning")}, ${ok.length} passed, ${skipped.length} skipped`;
}
