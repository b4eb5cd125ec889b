/**
 * Reads the routes and sysctls of this process's network namespace. /proc has no change notifications, so the callers
 * poll.
 */
import { readFileSync } from "node:fs";
import { parseRouteTable, type RouteTable } from "./route-table.ts";

const IPV4_CONF_DIR = "/proc/sys/net/ipv4/conf";

let lastRoutes: { readonly ipv4: string; readonly ipv6: string; readonly table: RouteTable } | undefined;

/**
 * Returns the same object for as long as the files are unchanged. Routes rarely change, several components poll them,
 * and parsing them costs more than reading them.
 */
export function readRouteTable(): RouteTable {
  const [ipv4, ipv6] = [readFileOrEmpty("/proc/net/route"), readFileOrEmpty("/proc/net/ipv6_route")];
  if (lastRoutes?.ipv4 !== ipv4 || lastRoutes.ipv6 !== ipv6)
    lastRoutes = { ipv4, ipv6, table: parseRouteTable(ipv4, ipv6) };
  return lastRoutes.table;
}

/** Reads the dump of all IPv4 routing tables. Unlike /proc/net/route, it includes local routes. */
export function readFibTrie(): string {
  return readFileOrEmpty("/proc/net/fib_trie");
}

/**
 * Reads the effective value of an IPv4 sysctl for each interface. For these three settings that is the larger of `all`
 * and the interface's own value (Linux, ip-sysctl). Interfaces whose value cannot be read are omitted.
 */
export function readKernelSetting(
  setting: "arp_ignore" | "proxy_arp" | "rp_filter",
  interfaces: readonly string[],
  read: (path: string) => string = (path) => readFileSync(path, "utf8"),
): ReadonlyMap<string, number> {
  const readValue = (name: string): number => {
    try {
      return Number(read(`${IPV4_CONF_DIR}/${name}/${setting}`));
    } catch {
      // The interface was removed after the kernel reported it.
      return Number.NaN;
    }
  };
  const all = readValue("all");
  const values = interfaces.map((name): [string, number] => [name, Math.max(all, readValue(name))]);
  return new Map(values.filter(([, value]) => !Number.isNaN(value)));
}

/** A file is missing if the kernel lacks its IP family. */
function readFileOrEmpty(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
