/** Renders the results of the commands as text. */
import { formatUsage, type Status } from "../../controller/view/status.ts";
import type { Finding } from "../doctor/checks.ts";
import type { Chain, Link } from "../explain/chain.ts";
import { escapeControlCharacters, formatTable, formatUsageBar } from "./text.ts";

/** Colours the text, or returns it unchanged if the output is not a terminal. */
export type Colourise = (colour: "green" | "yellow" | "red" | "bold", text: string) => string;

/** The colour and symbol for each outcome of a check. "open" means a warning or information. */
const STATE_SYMBOLS = {
  ok: ["green", "✓"],
  open: ["yellow", "•"],
  broken: ["red", "✗"],
} as const;

/**
 * Renders the result of `explain`: a chain of checks (links), each with its label (`what`) and findings, then a
 * conclusion.
 */
export function renderExplanation({ subject, links, conclusion }: Chain, colourise: Colourise): string {
  const width = Math.max(...links.map((link) => link.what.length));
  const renderLink = ({ what, state, lines }: Link): string => {
    const [colour, symbol] = STATE_SYMBOLS[state];
    const indent = " ".repeat(width + 6);
    return `  ${colourise(colour, symbol)} ${what.padEnd(width)}  ${lines.map(escapeControlCharacters).join(`\n${indent}`)}`;
  };
  return [
    colourise("bold", escapeControlCharacters(subject)),
    ...links.map(renderLink),
    "",
    `→ ${escapeControlCharacters(conclusion)}`,
  ].join("\n");
}

export function renderFindings(findings: readonly Finding[], colourise: Colourise): string {
  const lines = findings.map(({ isGood, message }) => {
    const [colour, symbol] = STATE_SYMBOLS[isGood ? "ok" : "broken"];
    return `${colourise(colour, symbol)} ${escapeControlCharacters(message)}`;
  });
  return lines.join("\n");
}

export function renderStatus(
  { problems, pools, addresses, nodes }: Status,
  isWide: boolean,
  colourise: Colourise,
): string {
  const problemLines = problems.map((problem) => `${colourise("red", "✗")} ${escapeControlCharacters(problem)}`);
  // One row for each pool and IP family, showing how many of the addresses are in use.
  const poolRows = pools.flatMap(({ name, use: usageByFamily, addresses: ranges }) =>
    usageByFamily.length === 0
      ? [[name, "", "no usable addresses", ranges]]
      : usageByFamily.map((usage, index) => [
          index === 0 ? name : "",
          // `share` is the fraction of the addresses that is in use.
          formatUsageBar(usage.share),
          formatUsage(usage),
          index === 0 ? ranges : "",
        ]),
  );
  const addressRows = addresses.map((row) => [
    row.address,
    row.services || "<none>",
    row.node || "<none>",
    row.interface,
    row.since,
    /** `since` is when the address last changed nodes, and `reason` is why. */
    ...(isWide ? [row.mac, row.pool, row.reason] : []),
  ]);
  // `speaker` is the state of Berth's agent on the node, and `holds` is how many addresses the node announces.
  const nodeRows = nodes.map(({ name, speaker, holds: addressCount, notes }) => [
    name,
    speaker,
    String(addressCount),
    notes.join(", "),
  ]);
  const wideHeaders = isWide ? ["MAC", "POOL", "REASON"] : [];
  const parts = [
    problemLines.length === 0 ? [`${colourise("green", "✓")} No problems found`] : problemLines,
    formatTable(["POOL", "", "IN USE", "ADDRESSES"], poolRows),
    formatTable(["ADDRESS", "SERVICE", "NODE", "INTERFACE", "SINCE", ...wideHeaders], addressRows),
    formatTable(["NODE", "SPEAKER", "ADDRESSES", ""], nodeRows),
  ];
  return parts
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join("\n"))
    .join("\n\n");
}
