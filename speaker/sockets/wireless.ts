import { existsSync } from "node:fs";

/** Whether the interface is a wireless device (cfg80211). rtnetlink does not report this. */
export function isWireless(name: string, exists: (path: string) => boolean = existsSync): boolean {
  return exists(`/sys/class/net/${name}/phy80211`);
}
