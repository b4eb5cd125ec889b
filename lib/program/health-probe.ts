/** Queries the health endpoint of another program on this node. */
import { get } from "node:http";

/**
 * Sends a GET without a proxy or keep-alive. Resolves with the HTTP status, with "refused" if nothing listens or the
 * address does not exist, or with "failed" if no valid HTTP response arrives within `timeoutMs`. Never rejects.
 */
export function probeHealth(
  host: string,
  port: number,
  path: string,
  timeoutMs: number,
): Promise<number | "refused" | "failed"> {
  return new Promise((resolve) => {
    const signal = AbortSignal.timeout(timeoutMs);
    const request = get({ host, port, path, agent: false, signal }, (response) => {
      resolve(response.statusCode ?? "failed");
      response.destroy();
    });
    request.on("error", (error: NodeJS.ErrnoException) => resolve(isNotListening(error.code) ? "refused" : "failed"));
  });
}

/** A host without IPv6 on its loopback interface has no ::1, which also means that nothing listens there. */
function isNotListening(code: string | undefined): boolean {
  return code === "ECONNREFUSED" || code === "EADDRNOTAVAIL" || code === "ENETUNREACH" || code === "EAFNOSUPPORT";
}
