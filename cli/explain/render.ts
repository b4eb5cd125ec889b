/** Renders the result of `explain` as text. */

import type { Colourise } from "../output/status.ts";
import { escapeControlCharacters } from "../output/text.ts";
import type { Explanation, Link } from "./explanation.ts";
import { groupPortLinks } from "./traffic.ts";

/** The colour and symbol for each outcome of a check. */
export const STATE_SYMBOLS = {
  ok: ["green", "✓"],
  open: ["yellow", "•"],
  broken: ["red", "✗"],
  skipped: ["yellow", "?"],
} as const;

export function renderExplanation(
  { subject, links, conclusion, nextSteps = [] }: Explanation,
  colourise: Colourise,
): string {
  const shown = groupPortLinks(links);
  const width = Math.max(...shown.map((link) => link.what.length));
  const renderLink = ({ what, state, lines, isSkipped }: Link): string => {
    const [colour, symbol] = STATE_SYMBOLS[isSkipped ? "skipped" : state];
    const indent = " ".repeat(width + 6);
    return `  ${colourise(colour, symbol)} ${what.padEnd(width)}  ${lines.map(escapeControlCharacters).join(`\n${indent}`)}`;
  };
  return [
    colourise("bold", escapeControlCharacters(subject)),
    ...shown.map(renderLink),
    "",
    `→ ${escapeControlCharacters(conclusion)}`,
    ...nextSteps.map((step) => `  - ${escapeControlCharacters(step)}`),
  ].join("\n");
}
