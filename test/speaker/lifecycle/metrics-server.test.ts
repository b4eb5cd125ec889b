/** Another program occupies the metrics port, as MetalLB's speaker with FRR does with 7473. */
import { createServer, type Server } from "node:net";
import { expect, test } from "@jest/globals";
import type { Json } from "../../../lib/model/decode.ts";
import type { HealthServer } from "../../../lib/program/health.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { serveMetrics } from "../../../speaker/lifecycle/metrics-server.ts";

async function otherProgram(): Promise<{ readonly server: Server; readonly port: number }> {
  const server = createServer();
  await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", resolve));
  const address = server.address();
  return { server, port: typeof address === "object" && address !== null ? address.port : 0 };
}

test("keeps running, emits a pod event every fifty minutes, and serves metrics once the port is free", async () => {
  const { server, port } = await otherProgram();
  const created: { readonly path: string; readonly event: Json }[] = [];
  const served = Promise.withResolvers<HealthServer>();
  let waits = Promise.withResolvers<() => void>();
  let now = 0;
  serveMetrics({
    port,
    host: "127.0.0.1",
    readinessProblem: () => undefined,
    livenessProblem: () => undefined,
    log: silentLogger,
    api: { create: async (path: string, event: Json) => void created.push({ path, event }) as never },
    clock: { monotonicMs: () => now, wallMs: () => now },
    pod: { namespace: "berth-system", name: "berth-speaker-x", uid: "u" },
    scheduler: {
      after: (delayMs, run) => {
        now += delayMs;
        waits.resolve(run);
        return () => {};
      },
    },
    onListening: served.resolve,
  });
  for (let minute = 1; minute <= 51; minute++) {
    const retry = await waits.promise;
    expect(created).toHaveLength(minute <= 50 ? 1 : 2);
    waits = Promise.withResolvers();
    if (minute === 51) await new Promise((resolve) => server.close(resolve));
    retry();
  }
  expect(created[0]).toMatchObject({
    path: "/apis/events.k8s.io/v1/namespaces/berth-system/events",
    event: {
      reason: "MetricsPortTaken",
      note: expect.stringContaining(`127.0.0.1:${port}`),
      regarding: { kind: "Pod", name: "berth-speaker-x", uid: "u" },
    },
  });
  const health = await served.promise;
  const response = await fetch(`http://127.0.0.1:${health.port}/metrics`);
  expect([health.port, response.status]).toEqual([port, 200]);
  await health.close();
});
