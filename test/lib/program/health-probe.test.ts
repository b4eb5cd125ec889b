import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { expect, test } from "@jest/globals";
import { startHealthServer } from "../../../lib/program/health.ts";
import { probeHealth } from "../../../lib/program/health-probe.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";

test("returns a health endpoint's status, or refused when nothing listens", async () => {
  const server = await startHealthServer({
    port: 0,
    host: "127.0.0.1",
    readinessProblem: () => "not yet",
    livenessProblem: () => undefined,
    log: silentLogger,
  });
  const request = (path: string) => probeHealth("127.0.0.1", server.port, path, 5_000);
  expect([await request("/healthz"), await request("/readyz")]).toEqual([200, 503]);
  await server.close();
  expect(await request("/healthz")).toBe("refused");
});

test.each<[string, (socket: Socket) => void, number, number | string]>([
  ["splits its status line", (s) => s.write("HTTP/1.0 2", () => setTimeout(() => s.end("00 OK\r\n"), 5)), 60_000, 200],
  ["speaks another protocol", (s) => s.write("SSH-2.0-OpenSSH_10.0\r\n"), 60_000, "failed"],
  ["closes within the status line", (s) => s.end("HTTP/1.1 20"), 60_000, "failed"],
  ["resets the connection", (s) => s.resetAndDestroy(), 60_000, "failed"],
  ["never responds", () => {}, 20, "failed"],
])("handles a server that %s, and closes the connection", async (_, respond, timeoutMs, expected) => {
  const server = createServer((socket) => socket.on("error", () => {}).once("data", () => respond(socket)));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const result = await probeHealth("127.0.0.1", (server.address() as AddressInfo).port, "/healthz", timeoutMs);
  await once(server.close(), "close");
  expect(result).toBe(expected);
});
