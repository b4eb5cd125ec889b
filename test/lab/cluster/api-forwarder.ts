/**
 * `api-forwarder.ts IP…` accepts connections on the API server's port, and passes each to the first of these servers
 * that accepts it. It stands in for the load balancer of k3s's agents, and for a user who points kubectl at a live server.
 */
import { connect, createServer, type Socket } from "node:net";
import { apiPort } from "../plan.ts";

const CONNECT_TIMEOUT_MS = 200;

function forward(client: Socket, [host, ...others]: readonly string[]): void {
  if (host === undefined) return void client.destroy();
  const server = connect({ host, port: apiPort, timeout: CONNECT_TIMEOUT_MS });
  const tryNext = (): void => forward(client, others);
  server.on("timeout", () => server.destroy()).on("error", () => {});
  server.on("close", tryNext).on("connect", () => {
    server.setTimeout(0).off("close", tryNext);
    server.on("close", () => client.end());
    client.on("close", () => server.destroy());
    client.pipe(server).pipe(client);
  });
}

createServer((client) => {
  client.on("error", () => {});
  forward(client, process.argv.slice(2));
}).listen(apiPort);
