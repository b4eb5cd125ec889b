/** Renders the result of `status` as text. */
import { formatSessionRow } from "../../controller/view/bgp.ts";
import { formatAnnouncers, formatUsage, type NodeRow, type Status } from "../../controller/view/status.ts";
import { joinWithLimit } from "../../lib/model/text.ts";
import { formatAge } from "./age.ts";
import { escapeControlCharacters, formatTable, formatUsageBar, MAX_NODES_LISTED } from "./text.ts";

const MAX_NODES_PER_CELL = 2;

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
  const sessionRows = bgpSessions
    .map(formatSessionRow)
    .map((row) => [row.peer, row.address, row.state, row.bfd, row.nodes].map((cell) => cell || "<none>"));
  const wideHeaders = isWide ? ["MAC", "POOL", "PORTS"] : [];
  const parts = [
    problemLines.length === 0 ? [`${colourise("green", "✓")} No problems found`] : problemLines,
    formatTable(["POOL", "", "IN USE", "ADDRESSES"], poolRows),
    formatTable(["ADDRESS", "SERVICE", "NODE", "INTERFACE", "SINCE", "REASON", ...wideHeaders], addressRows),
    formatTable(["NODE", "SPEAKER", "ADDRESSES", ""], nodeRows(nodes, isWide)),
    formatTable(["BGPPEER", "ROUTER", "SESSION", "BFD", "NODES"], sessionRows),
  ];
  return parts
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join("\n"))
    .join("\n\n");
}

/** In a large cluster, nodes in the same state share a row, unless they hold a layer 2 address or `isWide` is set. */
function nodeRows(nodes: readonly NodeRow[], isWide: boolean): readonly (readonly string[])[] {
  const stateCells = ({ speaker, holds, bgpRoutes, notes }: NodeRow): readonly string[] => [
    speaker,
    bgpRoutes === 0 ? String(holds) : `${holds} in layer 2, ${bgpRoutes} by BGP`,
    notes.join(", "),
  ];
  const listsAll = isWide || nodes.length <= MAX_NODES_LISTED;
  const groups = Map.groupBy(nodes, (node) => (listsAll || node.holds > 0 ? node.name : stateCells(node).join()));
  return [...groups.values()].map((group) => [
    joinWithLimit(
      group.map(({ name }) => name),
      MAX_NODES_PER_CELL,
    ),
    ...group.slice(0, 1).flatMap(stateCells),
  ]);
}
