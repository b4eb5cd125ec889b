/** Prints results to the terminal, and defines the exit codes. */
import { styleText } from "node:util";
import { dump } from "js-yaml";
import type { Colourise } from "./status.ts";
import { escapeControlCharacters } from "./text.ts";

export const EXIT_FAILED = 1;
/** The command line was invalid. */
export const EXIT_USAGE = 2;
export const EXIT_DOCTOR_FOUND_PROBLEMS = 3;

export interface OutputOptions {
  readonly output?: "json" | "yaml" | "wide";
}

export function printLine(line: string): void {
  console.log(escapeControlCharacters(line));
}

export function printResult(format: OutputOptions["output"], result: object, renderText: () => string): void {
  if (format === "json") console.log(JSON.stringify(result, null, 2));
  else if (format === "yaml") console.log(dump(result, { lineWidth: -1 }).trimEnd());
  else console.log(renderText());
}

/** Adds no colour if the output is not a terminal or NO_COLOR is set. */
export function colourise(...[colour, text]: Parameters<Colourise>): string {
  return styleText(colour, text, { stream: process.stdout });
}
