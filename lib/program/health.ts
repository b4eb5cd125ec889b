/** The HTTP server for /healthz and /readyz (Kubernetes probes) and /metrics (Prometheus). */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { BerthError } from "../runtime/errors.ts";
import type { Logger } from "../runtime/log.ts";
import { METRICS_CONTENT_TYPE, renderMetrics } from "../runtime/metrics.ts";

export interface HealthOptions {
  /** 0 lets the kernel choose a port, which is returned in `HealthServer.port`. */
  readonly port: number;
  /** "" or "::" listens on every address of both families. */
  readonly host: string;
  /** Returns why the program is not ready, or undefined if it is. */
  readonly readinessProblem: () => string | undefined;
  /** Returns why the program must be restarted, or undefined if it is healthy. */
  readonly livenessProblem: () => string | undefined;
  readonly log: Logger;
}

export interface HealthServer {
  readonly port: number;
  close(): Promise<void>;
}

/**
 * Listens with SO_REUSEPORT, because during a rolling update the surge pod shares the host's network, and so the port,
 * with the pod that it replaces. The kernel spreads connections over both, so a probe meant for one pod may reach the
 * other, and nothing may depend on which one responded. If the port cannot be opened, rejects with a BerthError whose
 * code is "os" (operating system error).
 */
export async function startHealthServer(options: HealthOptions): Promise<HealthServer> {
  const server = createServer((request, response) => {
    handleRequest(options, request, response).catch((thrown) => {
      options.log.error({ error: BerthError.from(thrown) }, "Failed to handle health request");
      response.destroy();
    });
  });
  // Stop idle clients from accumulating open connections.
  server.requestTimeout = 5_000;
  server.headersTimeout = 5_000;
  server.maxConnections = 64;
  const host = options.host === "" ? "::" : options.host;
  try {
    await listen(server, options.port, host);
  } catch (thrown) {
    // A kernel without IPv6 (ipv6.disable=1) has no "::".
    if (host !== "::" || errorCode(thrown) !== "EAFNOSUPPORT") throw listenError(options, thrown);
    await listen(server, options.port, "0.0.0.0").catch((fallbackError) => {
      throw listenError(options, fallbackError);
    });
  }
  const bound = server.address();
  const port = typeof bound === "object" && bound !== null ? bound.port : options.port;
  options.log.info({ host, port }, "Serving health checks and metrics");
  return {
    port,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

function listen(server: Server, port: number, host: string): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen({ port, host, reusePort: true }, () => {
      server.off("error", reject);
      resolve();
    });
  });
}

async function handleRequest(
  options: HealthOptions,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  if (request.method !== "GET" && request.method !== "HEAD")
    return send(response, 405, "method not allowed: use GET or HEAD\n");
  const path = (request.url ?? "/").split("?", 1)[0];
  switch (path) {
    case "/healthz":
      return sendProbeResult(response, options.livenessProblem());
    case "/readyz":
      return sendProbeResult(response, options.readinessProblem());
    case "/metrics":
      return send(response, 200, await renderMetrics(), METRICS_CONTENT_TYPE);
    default:
      return send(response, 404, "not found: use /healthz, /readyz or /metrics\n");
  }
}

function sendProbeResult(response: ServerResponse, problem: string | undefined): void {
  if (problem === undefined) send(response, 200, "ok\n");
  else send(response, 503, `${problem}\n`);
}

function send(response: ServerResponse, status: number, body: string, type = "text/plain; charset=utf-8"): void {
  // Close the connection after each response. With keep-alive, a client could stay connected to the old pod's process
  // during a rolling update, although that process is about to exit.
  const headers = { "content-type": type, "content-length": Buffer.byteLength(body), connection: "close" };
  // Node.js caches the Date header with a timer, which would wake the process once more after each probe.
  response.sendDate = false;
  response.writeHead(status, headers).end(body);
}

function listenError(options: HealthOptions, thrown: unknown): BerthError {
  const address = `${options.host === "" ? "[::]" : options.host}:${options.port}`;
  const message = `cannot listen on ${address} for health and metrics: ${BerthError.from(thrown).message}; choose another port`;
  return new BerthError("os", message, { cause: thrown });
}

function errorCode(thrown: unknown): unknown {
  return thrown instanceof Error && "code" in thrown ? thrown.code : undefined;
}
