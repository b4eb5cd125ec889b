/** Builds the lines of /proc/net/route and /proc/net/ipv6_route. */
import { ipToBytes } from "../../../lib/address/ip.ts";
import { parseCidr } from "../../../lib/address/range.ts";
import { parseRouteTable, type RouteTable } from "../../../speaker/host/route-table.ts";

const HEADING = "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT";

function toHex(address: string): string {
  const cidr = parseCidr(`${address}/0`);
  if (!cidr.ok) throw new Error(cidr.reason);
  const bytes = ipToBytes(cidr.value.address);
  return address.includes(":") ? bytes.toHex() : bytes.reverse().toHex().toUpperCase();
}

function procLine(route: string): string {
  const [name, cidr = "", ...words] = route.split(" ");
  const wordAfter = (word: string) => (words.includes(word) ? words[words.indexOf(word) + 1] : undefined);
  const [address = "", length] = cidr.split("/");
  const [via, metric] = [wordAfter("via"), Number(wordAfter("metric") ?? 0)];
  const flags = (words.includes("down") ? 0 : 1) + (via === undefined ? 0 : 2);
  if (!address.includes(":")) {
    const mask = new Uint8Array(new Uint32Array([2 ** 32 - 2 ** (32 - Number(length))]).buffer).toHex().toUpperCase();
    return `${name}\t${toHex(address)}\t${toHex(via ?? "0.0.0.0")}\t000${flags}\t0\t0\t${metric}\t${mask}\t0\t0\t0`;
  }
  const hex = (value: number, digits: number): string => value.toString(16).padStart(digits, "0");
  const destination = `${toHex(address)} ${hex(Number(length), 2)}`;
  return `${destination} ${toHex("::")} 00 ${toHex(via ?? "::")} ${hex(metric, 8)} 00000001 00000000 ${hex(flags, 8)}     ${name}`;
}

/** Takes routes of the form "INTERFACE CIDR [via GATEWAY] [metric N] [down]", and parses the files that list them. */
export function routeTable(routes: readonly string[]): RouteTable {
  const ipv4 = routes.filter((route) => !route.includes(":")).map(procLine);
  const ipv6 = routes.filter((route) => route.includes(":")).map(procLine);
  return parseRouteTable([HEADING, ...ipv4, ""].join("\n"), [...ipv6, ""].join("\n"));
}
