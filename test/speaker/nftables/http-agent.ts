/** The process behind HttpClient. With the argument "serve", it is an HTTP server on port 8080 instead. */
import { once } from "node:events";
import { createServer } from "node:http";
import { connect, type Socket } from "node:net";
import { createInterface } from "node:readline";
import type { Command, Outcomes } from "./http-client.ts";

/** Allows for several retransmissions. */
const TIMEOUT_MS = 5_000;
const sockets = new Map<string, Socket>();

async function execute({ action }: Command, host: string, localPort: number): Promise<void> {
  const key = `${host} ${localPort}`;
  if (action !== "request")
    sockets.set(
      key,
      connect({ host, port: 80, localPort })
        .resume()
        .on("error", () => undefined),
    );
  const socket = sockets.get(key);
  if (socket === undefined || socket.destroyed) throw socket?.errored ?? new Error("closed");
  // With HTTP/1.0 the server closes first, so the client may reuse the port at once.
  socket.write(`GET / HTTP/${action === "open-and-close" ? "1.0" : "1.1"}\r\nHost: web\r\n\r\n`);
  await once(socket, action === "open-and-close" ? "close" : "data", { signal: AbortSignal.timeout(TIMEOUT_MS) });
}

if (process.argv[2] === "serve") {
  const server = createServer({ keepAliveTimeout: 0 }, (_, response) => response.end("ok"));
  await once(server.listen(8080), "listening");
  console.log("{}");
}
for await (const line of createInterface({ input: process.stdin })) {
  const command: Command = JSON.parse(line);
  const attempts = command.addresses.flatMap((host) => command.ports.map((port) => execute(command, host, port)));
  const outcomes: Outcomes = {};
  for (const result of await Promise.allSettled(attempts)) {
    const outcome = result.status === "fulfilled" ? "ok" : (result.reason.code ?? result.reason.message);
    outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
  }
  console.log(JSON.stringify(outcomes));
}
for (const socket of sockets.values()) if (!socket.destroyed) socket.resetAndDestroy();
process.exit(0);
