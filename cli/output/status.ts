/** Renders the result of `status` as text. */
import { formatSessionRow } from "../../controller/view/bgp.ts";
import { formatAffected } from "../../controller/view/problems.ts";
import { formatAnnouncers, formatUsage, type NodeRow, type Status } from "../../controller/view/status.ts";
import { MODE_NAMES } from "../../lib/model/bgp/rules.ts";
import { joinWithLimit } from "../../lib/model/text.ts";
import { formatAge } from "./age.ts";
import { escapeControlCharacters, formatTable, formatUsageBar, MAX_NODES_LISTED } from "./text.ts";

const MAX_NODES_PER_CELL = 2;
const MAX_AFFECTED_LINES = 10;

/** Colours the text, or returns it unchanged if the output is not a terminal. */
export type Colourise = (colour: "green" | "yellow" | "red" | "bold", text: string) => string;

export function renderStatus(status: Status, isWide: boolean, nowMs: number, colourise: Colourise): string {
  const { problemDetails, pools, nodes, bgpSessions } = status;
  const problemLines = problemDetails.flatMap(({ message, affected }) => [
    `${colourise("red", "✗")} ${escapeControlCharacters(message)}`,
    ...renderAffected(affected.map(formatAffected), isWide ? affected.length : MAX_AFFECTED_LINES),
  ]);
  const warningLines = pools.flatMap(({ name, warnings }) =>
    warnings.map((message) => `${colourise("yellow", "•")} ${escapeControlCharacters(`IPPool ${name}: ${message}`)}`),
  );
  // One row for each pool and IP family, showing how many of the addresses are in use.
  const poolRows = pools.flatMap(({ name, mode, use: usageByFamily, addresses: ranges }) =>
    usageByFamily.length === 0
      ? [[name, MODE_NAMES[mode], "", "no usable addresses", ranges]]
      : usageByFamily.map((usage, index) => [
          ...(index === 0 ? [name, MODE_NAMES[mode]] : ["", ""]),
          formatUsageBar(usage.share),
          formatUsage(usage),
          index === 0 ? ranges : "",
        ]),
  );
  const sessionRows = bgpSessions
    .map(formatSessionRow)
    .map((row) => [row.peer, row.address, row.state, row.bfd, row.nodes].map((cell) => cell || "<none>"));
  const parts = [
    [...(problemLines.length === 0 ? [`${colourise("green", "✓")} No problems found`] : problemLines), ...warningLines],
    formatTable(["POOL", "MODE", "", "IN USE", "ADDRESSES"], poolRows),
    addressTable(status, isWide, nowMs),
    formatTable(["NODE", "SPEAKER", "ADDRESSES", ""], nodeRows(nodes, isWide)),
    formatTable(["BGPPEER", "ROUTER", "SESSION", "BFD", "NODES"], sessionRows),
  ];
  return parts
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join("\n"))
    .join("\n\n");
}

/** The indented lines under a problem that name what it affects. */
export function renderAffected(texts: readonly string[], maxLines = MAX_AFFECTED_LINES): readonly string[] {
  const shown =
    texts.length <= maxLines ? texts : [...texts.slice(0, maxLines - 1), `and ${texts.length - maxLines + 1} more`];
  return shown.map((text) => `    ${escapeControlCharacters(text)}`);
}

/** The reason for the last move is only in the wide table, because "holder-unreachable" reads as a current fault. */
function addressTable({ addresses, pendingServices }: Status, isWide: boolean, nowMs: number): readonly string[] {
  const columns = ["ADDRESS", "SERVICE", "STATUS", "NODE", "INTERFACE", "SINCE"];
  if (isWide) columns.push("LAST MOVE", "MAC", "POOL", "PORTS");
  if (isWide && addresses.some(({ dhcp }) => dhcp)) columns.push("DHCP MAC", "DHCP SERVER", "LEASE END");
  const rows: readonly Readonly<Record<string, string>>[] = [
    ...addresses.map((row) => ({
      ADDRESS: row.address,
      SERVICE: row.services,
      STATUS: row.status,
      NODE: formatAnnouncers(row),
      INTERFACE: row.interface,
      SINCE: row.since && formatAge(row.since, nowMs),
      "LAST MOVE": row.reason,
      MAC: row.mac,
      POOL: row.pool,
      PORTS: row.ports,
      ...(row.dhcp && { "DHCP MAC": row.dhcp.mac, "DHCP SERVER": row.dhcp.server, "LEASE END": row.dhcp.end }),
    })),
    ...pendingServices.map((row) => ({
      ADDRESS: "<pending>",
      SERVICE: row.service,
      STATUS: row.status,
      PORTS: row.ports,
    })),
  ];
  return formatTable(
    columns,
    rows.map((row) => columns.map((column) => row[column] || "<none>")),
  );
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
