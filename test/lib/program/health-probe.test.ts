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
