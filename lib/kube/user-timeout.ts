/**
 * Lets the kernel notice a dead API server (tcp(7), TCP_USER_TIMEOUT). Keepalive probes alone do not, because none are
 * sent while a request is unacknowledged. A shorter request timeout would also abort the requests of a slow server, whose
 * kernel still acknowledges them.
 *
 * Node.js cannot set this option. Only the controller and the speaker import this file, so the plugin needs no addon.
 */
import type { Socket } from "node:net";
import koffi from "koffi";

const IPPROTO_TCP = 6;
const TCP_USER_TIMEOUT = 18;
/** Allows for three retransmissions on a LAN, or two of the keepalive probes that transport.ts turns on. */
const USER_TIMEOUT_MS = Int32Array.of(3_000);

const setsockopt =
  process.platform === "linux" ? koffi.load(null).func("int setsockopt(int, int, int, void *, uint32_t)") : undefined;

/** If the option cannot be set, the connection still works, and its requests have their own timeouts. */
export function setUserTimeout(socket: Socket): void {
  const fd = (socket as { _handle?: { fd?: number } })._handle?.fd ?? -1;
  setsockopt?.(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, USER_TIMEOUT_MS, USER_TIMEOUT_MS.byteLength);
}
