import { readFileSync } from "node:fs";

const IPV4_CONF_DIR = "/proc/sys/net/ipv4/conf";

/**
 * A setting of IPv4 by interface, the larger one of `all` and its own, as the kernel takes these three (Linux, ip-sysctl). What
 * cannot be read is left out.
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
      // The interface went away between the kernel's message and this.
      return Number.NaN;
    }
  };
  const all = readValue("all");
  const values = interfaces.map((name): [string, number] => [name, Math.max(all, readValue(name))]);
  return new Map(values.filter(([, value]) => !Number.isNaN(value)));
}
