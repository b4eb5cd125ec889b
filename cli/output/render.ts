/** Renders the result of `status` as text. */
import { formatSessionRow } from "../../controller/view/bgp.ts";
import { formatAnnouncers, formatUsage, type Status } from "../../controller/view/status.ts";
import { formatAge } from "./age.ts";
import { escapeControlCharacters, formatTable, formatUsageBar } from "./text.ts";

/** Colours the text, or returns it unchanged if the output is not a terminal. */
export type Colourise = (colour: "green" | "yellow" | "red" | "bold", text: string) => string;

export function renderStatus(
  { problems, pools, addresses, nodes, bgpSessions }: Status,
  isWide: boolean,
  nowMs: number,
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
  const addressRows = addresses.map((row) =>
    [
      row.address,
      row.services,
      formatAnnouncers(row),
      row.interface,
      // `since` is when the address last changed nodes, and `reason` is why.
      row.since && formatAge(row.since, nowMs),
      row.reason,
      ...(isWide ? [row.mac, row.pool, row.ports] : []),
    ].map((cell) => cell || "<none>"),
  );
  // `speaker` is the state of Berth's agent on the node, and `holds` is how many addresses the node announces.
  const nodeRows = nodes.map(({ name, speaker, holds: addressCount, bgpRoutes, notes }) => [
    name,
    speaker,
    bgpRoutes === 0 ? String(addressCount) : `${addressCount} in layer 2, ${bgpRoutes} by BGP`,
    notes.join(", "),
  ]);
  const sessionRows = bgpSessions
    .map(formatSessionRow)
    .map((row) => [row.peer, row.address, row.state, row.bfd, row.nodes].map((cell) => cell || "<none>"));
  const wideHeaders = isWide ? ["MAC", "POOL", "PORTS"] : [];
  const parts = [
    problemLines.length === 0 ? [`${colourise("green", "✓")} No problems found`] : problemLines,
    formatTable(["POOL", "", "IN USE", "ADDRESSES"], poolRows),
    formatTable(["ADDRESS", "SERVICE", "NODE", "INTERFACE", "SINCE", "REASON", ...wideHeaders], addressRows),
    formatTable(["NODE", "SPEAKER", "ADDRESSES", ""], nodeRows),
    formatTable(["BGPPEER", "ROUTER", "SESSION", "BFD", "NODES"], sessionRows),
  ];
  return parts
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join("\n"))
    .join("\n\n");
}
