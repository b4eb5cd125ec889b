/**
 * Sends one ICMP or ICMPv6 echo request through the raw-socket package. Used to check that an interface's default
 * gateway is reachable. Needs NET_RAW.
 */
import { AddressFamily, createSocket, Protocol, type RawSocket, SocketLevel, SocketOption } from "raw-socket";
import { formatIp, type Ip } from "../../lib/address/ip.ts";
import { fail, ok, type Result } from "../../lib/runtime/result.ts";
import { type Echo, encodeEchoRequest, isEchoReply } from "./icmp-echo.ts";

export type PingFailure = "timeout" | "send-failed" | "not-permitted";

export interface Pong {
  readonly roundTripMs: number;
}

/** The ICMP sequence number. With the process ID as the ICMP identifier, it matches a reply to our request. */
let requestCount = 0;

/**
 * Resolves with the round-trip time or the reason for failure, and never rejects. Other ICMP messages are ignored. With
 * an interface name, the request is sent and the reply received only on that interface, whatever the routes say. A
 * link-local target requires this.
 */
export function ping(target: Ip, timeoutMs: number, interfaceName = ""): Promise<Result<Pong, PingFailure>> {
  requestCount++;
  const echo: Echo = { family: target.family, identifier: process.pid & 0xffff, sequence: requestCount & 0xffff };
  const socket = openSocket(target.family);
  if (socket === undefined) return Promise.resolve(fail("not-permitted"));
  if (interfaceName !== "" && !bindToInterface(socket, interfaceName)) {
    socket.close();
    return Promise.resolve(fail("send-failed"));
  }
  return new Promise((resolve) => {
    const startedAt = performance.now();
    const finish = (result: Result<Pong, PingFailure>) => {
      clearTimeout(timer);
      socket.removeAllListeners();
      // The package can emit "error" while it closes. The result is already settled, so ignore it.
      socket.on("error", () => {});
      socket.close();
      resolve(result);
    };
    const timer = setTimeout(() => finish(fail("timeout")), timeoutMs);
    const wanted = formatIp(target);
    socket.on("message", (bytes: Buffer, source: string) => {
      if (source === wanted && isEchoReply(bytes, echo)) finish(ok({ roundTripMs: performance.now() - startedAt }));
    });
    socket.on("error", () => finish(fail("send-failed")));
    const request = Buffer.from(encodeEchoRequest(echo));
    socket.send(request, 0, request.length, wanted, (error) => {
      if (error !== null) finish(fail("send-failed"));
    });
  });
}

function openSocket(family: 4 | 6): RawSocket | undefined {
  try {
    return family === 4
      ? createSocket({ addressFamily: AddressFamily.IPv4, protocol: Protocol.ICMP })
      : createSocket({ addressFamily: AddressFamily.IPv6, protocol: Protocol.ICMPv6 });
  } catch {
    return undefined;
  }
}

/** Returns false if the interface does not exist. */
function bindToInterface(socket: RawSocket, interfaceName: string): boolean {
  const text = Buffer.from(`${interfaceName}\0`);
  try {
    socket.setOption(SocketLevel.SOL_SOCKET, SocketOption.SO_BINDTODEVICE, text, text.length);
    return true;
  } catch {
    return false;
  }
}
