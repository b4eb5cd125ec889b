/** Looks for other processes' BGP sessions in the kernel's table of TCP sockets. */
import { createReadStream, existsSync } from "node:fs";
import { createInterface } from "node:readline";
import { type Ip, parseIp } from "../../../lib/address/ip.ts";
import type { SessionConfig } from "../engine.ts";

const TCP_ESTABLISHED = "01";
const IPV4_MAPPED = 0xffffn << 32n;

/**
 * Whether `source` has a BGP connection with the router, whichever side opened it. Always false for a link-local router,
 * because the table does not name the interface. Rejects if the table cannot be read.
 */
export async function hasConnection(source: string, { address, port }: SessionConfig): Promise<boolean> {
  const [local, remote] = [parseIp(source), parseIp(address)];
  if (address.includes("%") || !local.ok || !remote.ok) return false;
  const portText = port.toString(16).padStart(4, "0").toUpperCase();
  // An IPv6 socket can carry an IPv4 connection.
  for (const family of remote.value.family === 4 ? ([4, 6] as const) : ([6] as const)) {
    const path = family === 4 ? "/proc/net/tcp" : "/proc/net/tcp6";
    if (!existsSync(path)) continue;
    const [from, to] = [formatInTable(local.value, family), formatInTable(remote.value, family)];
    const pattern = new RegExp(` ${from}:(${portText} ${to}:....|.... ${to}:${portText}) ${TCP_ESTABLISHED} `);
    // A busy node has too many sockets to read them at once.
    const input = createReadStream(path);
    try {
      for await (const line of createInterface({ input })) if (pattern.test(line)) return true;
    } finally {
      input.destroy();
    }
  }
  return false;
}

/** The kernel prints each 32-bit word in the host's byte order, which is little-endian on all supported platforms. */
function formatInTable({ family, value }: Ip, tableFamily: 4 | 6): string {
  const hex = (family === tableFamily ? value : IPV4_MAPPED | value)
    .toString(16)
    .padStart(tableFamily === 4 ? 8 : 32, "0");
  return Buffer.from(hex, "hex").swap32().toString("hex").toUpperCase();
}
