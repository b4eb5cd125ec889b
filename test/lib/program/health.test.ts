import { afterEach, describe, expect, test } from "@jest/globals";
import { type HealthServer, startHealthServer } from "../../../lib/program/health.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";

const open: HealthServer[] = [];
afterEach(async () => {
  await Promise.all(open.splice(0).map((server) => server.close()));
});

async function start(problems: { ready?: string; alive?: string } = {}, port = 0): Promise<HealthServer> {
  const server = await startHealthServer({
    port,
    host: "127.0.0.1",
    readinessProblem: () => problems.ready,
    livenessProblem: () => problems.alive,
    log: silentLogger,
  });
  open.push(server);
  return server;
}

async function request(server: HealthServer, path: string, method = "GET"): Promise<[number, string]> {
  const response = await fetch(`http://127.0.0.1:${server.port}${path}`, { method });
  return [response.status, await response.text()];
}

describe("startHealthServer", () => {
  test.each([
    [{}, "/healthz", 200, "ok\n"],
    [{}, "/readyz", 200, "ok\n"],
    [{ ready: "no Lease yet" }, "/readyz", 503, "no Lease yet\n"],
    [{ ready: "no Lease yet" }, "/healthz", 200, "ok\n"],
    [{ alive: "worker is stuck" }, "/healthz?verbose", 503, "worker is stuck\n"],
    [{}, "/", 404, "not found: use /healthz, /readyz or /metrics\n"],
  ])("%j %s -> %i", async (problems, path, status, body) => {
    expect(await request(await start(problems), path)).toEqual([status, body]);
  });

  test("sends the body's length in bytes, and no Date header", async () => {
    const { port } = await start({ ready: "é" });
    const response = await fetch(`http://127.0.0.1:${port}/readyz`);
    expect([response.headers.get("content-length"), response.headers.get("date")]).toEqual(["3", null]);
    expect(await response.text()).toBe("é\n");
  });

  test("metrics are served, other methods are not", async () => {
    const server = await start();
    const [status, body] = await request(server, "/metrics");
    expect(status).toBe(200);
    expect(body).toContain("berth_process_resident_memory_bytes");
    expect((await request(server, "/metrics", "POST"))[0]).toBe(405);
  });

  test("two processes share the port during a surge update, and the remaining one responds", async () => {
    const first = await start();
    const second = await start({}, first.port);
    expect(second.port).toBe(first.port);
    await first.close();
    expect(await request(second, "/healthz")).toEqual([200, "ok\n"]);
  });

  test("names a non-local bind address in the error", async () => {
    const wrong = startHealthServer({
      port: 8080,
      host: "192.0.2.1",
      readinessProblem: () => undefined,
      livenessProblem: () => undefined,
      log: silentLogger,
    });
    await expect(wrong).rejects.toMatchObject({ code: "os", message: expect.stringContaining("192.0.2.1:8080") });
  });
});
