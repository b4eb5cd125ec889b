import { readFileSync } from "node:fs";

const IPV4_CONF_DIR = "/proc/sys/net/ipv4/conf";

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
