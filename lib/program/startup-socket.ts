/**
 * The server and the client for the socket on which a program answers its Kubernetes startup probe.
 *
 * The speaker uses the host network. During a rolling update its old and new pod share the node's TCP ports, so the old
 * pod could answer an HTTP probe that is meant for the new one. The probe therefore uses an abstract Unix socket
 * (unix(7)) named after the pod. Unlike a marker file, the socket needs no volume and disappears with the process, so a
 * restarted container cannot pass the probe merely because the previous one did.
 */
import { once } from "node:events";
import { createServer, get, type Server } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

export const STARTUP_SOCKET_VARIABLE = "BERTH_STARTUP_SOCKET";

const POLL_MS = 250;
const REQUEST_TIMEOUT_MS = 2_000;

const socketPath = (name: string): string => `\0berth-startup-${name}`;

/** @param problem Returns why the program has not started yet, or undefined once it has. */
export async function serveStartupSocket(name: string, problem: () => string | undefined): Promise<Server> {
  const server = createServer((_, response) => {
    const reason = problem();
    response.writeHead(reason === undefined ? 200 : 503, { connection: "close" }).end(reason);
  });
  server.maxConnections = 8;
  server.timeout = REQUEST_TIMEOUT_MS;
  await once(server.listen(socketPath(name)), "listening");
  return server;
}

/** Resolves with undefined as soon as the program has started, or after `waitMs` with the reason why it has not. */
export async function waitForStartup(name: string, waitMs: number): Promise<string | undefined> {
  const deadlineMs = performance.now() + waitMs;
  for (;;) {
    const problem = await readProblem(name).catch(() => "the process is not responding on its startup socket");
    if (problem === undefined || performance.now() >= deadlineMs) return problem;
    await sleep(POLL_MS);
  }
}

function readProblem(name: string): Promise<string | undefined> {
  return new Promise((resolve, reject) => {
    const options = { socketPath: socketPath(name), agent: false, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) };
    get(options, (response) => {
      text(response).then((body) => resolve(response.statusCode === 200 ? undefined : body), reject);
    }).on("error", reject);
  });
}
