/** Deletes conntrack entries through ctnetlink. The image has no `conntrack` program, and nft cannot delete entries. */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { Family } from "../../lib/address/ip.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import {
  type ConntrackEntry,
  encodeConntrackDelete,
  encodeConntrackDump,
  parseConntrackEntry,
} from "./conntrack-messages.ts";
import { AF_NETLINK, checkSyscall, libc, MSG_DONTWAIT, SOCK_CLOEXEC, SOCK_RAW } from "./libc.ts";
import { HEADER_BYTES, NLMSG_DONE, NLMSG_ERROR, splitMessages } from "./netlink.ts";

const NETLINK_NETFILTER = 12;
/** The kernel fills at most 32 KiB per datagram of a dump. */
const BUFFER_BYTES = 65_536;

/**
 * Deletes the matching entries, and resolves with their number. Needs NET_ADMIN, and rejects with a BerthError "os". It
 * reads all entries once, a few hundred at a time, so that a large table does not stall the main thread.
 */
export async function deleteConntrackEntries(
  family: Family,
  matches: (entry: ConntrackEntry) => boolean,
  includesDirect = false,
): Promise<number> {
  const fds: number[] = [];
  const open = (): number => {
    fds.push(checkSyscall("socket(AF_NETLINK)", libc.socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER)));
    return fds.at(-1) as number;
  };
  try {
    // Deletions have their own socket, which is never read. They fail only for entries that have ended meanwhile.
    const [reader, writer] = [open(), open()];
    let count = 0;
    for await (const message of dump(reader, family)) {
      const entry = parseConntrackEntry(message, family, includesDirect);
      if (entry === undefined || !matches(entry)) continue;
      send(writer, encodeConntrackDelete(message, family));
      count += 1;
    }
    return count;
  } finally {
    for (const fd of fds) libc.close(fd);
  }
}

/** The kernel prepares each datagram during the call before, so reading never has to wait. */
async function* dump(fd: number, family: Family): AsyncGenerator<Uint8Array> {
  const buffer = new Uint8Array(new ArrayBuffer(BUFFER_BYTES));
  send(fd, encodeConntrackDump(family));
  for (;;) {
    const length = checkSyscall("recv(AF_NETLINK)", libc.recv(fd, buffer, BUFFER_BYTES, MSG_DONTWAIT));
    const messages = splitMessages(buffer.subarray(0, length));
    if (!messages.ok) throw new BerthError("os", `ctnetlink: ${messages.reason}`);
    for (const message of messages.value) {
      const view = new DataView(message.buffer, message.byteOffset, message.byteLength);
      const type = view.getUint16(4, true);
      if (type === NLMSG_DONE) return;
      if (type === NLMSG_ERROR) throw new BerthError("os", `ctnetlink: errno ${-view.getInt32(HEADER_BYTES, true)}`);
      yield message;
    }
    await yieldToEventLoop();
  }
}

function send(fd: number, request: Uint8Array): void {
  checkSyscall("send(AF_NETLINK)", libc.send(fd, request, request.length, MSG_DONTWAIT));
}
