/** Renders the result of `doctor` as text. */
import { STATE_SYMBOLS } from "../explain/render.ts";
import type { Colourise } from "../output/render.ts";
import { escapeControlCharacters } from "../output/text.ts";
import type { Finding } from "./finding.ts";

export function renderFindings(findings: readonly Finding[], colourise: Colourise): string {
  const lines = findings.map(({ isGood, isSkipped, isWarning, message }) => {
    const goodState = isWarning ? "open" : "ok";
    const [colour, symbol] = STATE_SYMBOLS[isSkipped ? "skipped" : isGood ? goodState : "broken"];
    return `${colourise(colour, symbol)} ${escapeControlCharacters(message)}`;
  });
  return lines.join("\n");
}
