/** Reads the addresses of the node's interfaces. */
import { readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { parseIp } from "../../../lib/address/ip.ts";
import type { InterfaceAddress } from "../protocol/local-addresses.ts";

/** IFA_F_TEMPORARY, IFA_F_DADFAILED, IFA_F_DEPRECATED and IFA_F_TENTATIVE. */
const UNSTABLE_FLAGS = 0x01 | 0x08 | 0x20 | 0x40;

/** In the kernel's order, which puts an interface's primary IPv4 address first. Throws if a system call fails. */
export function readInterfaceAddresses(): readonly InterfaceAddress[] {
  const addresses = Object.entries(networkInterfaces()).flatMap(([label, entries = []]) => {
    // An IPv4 address can have a label such as "lo:1".
    const [interfaceName = ""] = label.split(":");
    return entries
      .map(({ address }) => parseIp(address))
      .flatMap((ip) => (ip.ok ? [{ interfaceName, ip: ip.value }] : []));
  });
  // The file does not exist on a node without IPv6.
  const lines = addresses.some(({ ip }) => ip.family === 6)
    ? readFileSync("/proc/net/if_inet6", "utf8").split("\n")
    : [];
  const unstable = new Set(
    lines
      .map((line) => line.split(/\s+/))
      .filter(([, , , , flags = "0"]) => (Number.parseInt(flags, 16) & UNSTABLE_FLAGS) !== 0)
      .map(([hex]) => BigInt(`0x${hex}`)),
  );
  return addresses.map((address) => ({ ...address, isStable: !unstable.has(address.ip.value) }));
}
