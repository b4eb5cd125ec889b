/** Queries the health endpoint of another program on this node. */
import { connect } from "node:net";

/** The start of a status line (RFC 9112, section 4), which has a fixed length. */
const STATUS_LINE = /^HTTP\/1\.\d (\d{3})/;
const STATUS_LINE_LENGTH = "HTTP/1.1 200".length;

/**
 * Sends a GET without a proxy or keep-alive. Resolves with the HTTP status, with "refused" if nothing listens or the
 * address does not exist, or with "failed" if no valid HTTP response arrives within `timeoutMs`. Never rejects.
 *
 * It reads only the status line, from a plain socket, because Node's HTTP client takes more CPU time.
 */
export function probeHealth(
  host: string,
  port: number,
  path: string,
  timeoutMs: number,
): Promise<number | "refused" | "failed"> {
  return new Promise((resolve) => {
    const socket = connect({ host, port });
    const finish = (result: number | "refused" | "failed"): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(result);
    };
    const timer = setTimeout(() => finish("failed"), timeoutMs);
    let received = "";
    socket.on("data", (chunk: Buffer) => {
      received += chunk.toString("latin1");
      if (received.length < STATUS_LINE_LENGTH) return;
      const status = STATUS_LINE.exec(received)?.[1];
      finish(status === undefined ? "failed" : Number(status));
    });
    socket.on("end", () => finish("failed"));
    socket.on("error", (error: NodeJS.ErrnoException) => finish(isNotListening(error.code) ? "refused" : "failed"));
    const authority = `${host.includes(":") ? `[${host}]` : host}:${port}`;
    socket.write(`GET ${path} HTTP/1.1\r\nHost: ${authority}\r\nConnection: close\r\n\r\n`);
  });
}

/** A host without IPv6 on its loopback interface has no ::1, which also means that nothing listens there. */
function isNotListening(code: string | undefined): boolean {
  return code === "ECONNREFUSED" || code === "EADDRNOTAVAIL" || code === "ENETUNREACH" || code === "EAFNOSUPPORT";
}
