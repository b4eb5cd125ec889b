/**
 * Replaces the lab's Go tools in the demo without kubelets. `serve PORT NODE` stands in for a pod. `connect ADDRESS`
 * opens a connection for every request and prints each result. After SIGTERM, it lets the requests in flight end.
 */
import { createServer, get, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { REQUEST_TIMEOUT_MS, REQUESTS_PER_SECOND } from "../bench/dead-node/clients.ts";
import type { ConnectResult } from "../lab/network/spawned.ts";

async function request(host: string): Promise<void> {
  const startMs = Date.now();
  const response = new Promise<IncomingMessage>((resolve, reject) => {
    get({ host, agent: false, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) }, resolve).on("error", reject);
  });
  const node = await response.then(text).catch(() => "");
  const result: ConnectResult = { startMs, ok: node !== "", latencyMs: Date.now() - startMs, node };
  console.log(JSON.stringify(result));
}

const [mode, where = "", nodeName] = process.argv.slice(2);
if (mode === "serve") createServer((_, response) => response.end(nodeName)).listen(Number(where));
else {
  const timer = setInterval(() => void request(where), 1_000 / REQUESTS_PER_SECOND);
  process.on("SIGTERM", () => clearInterval(timer));
}
