/** What a short outage of the only API server costs that server: a real client, leader election and eight informers. */
import type { ServerResponse } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "@jest/globals";
import { Leader } from "../../../controller/leader/leader-loop.ts";
import { createKubeApi } from "../../../lib/kube/client.ts";
import { createInformer } from "../../../lib/kube/informer.ts";
import { systemClock } from "../../../lib/runtime/clock.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { longTest } from "../../long-test.ts";
import { seededRandom } from "../../seeded-random.ts";
import { json, startFakeServer } from "./fake-server.ts";

const INFORMERS = 8;
const OUTAGE_MS = 8_000;
const LEASE = { metadata: { name: "berth-controller", resourceVersion: "5" }, spec: { holderIdentity: "pod/1" } };

type Outage = "hangs" | "replies 503" | "fails writes";

/** Returns how many connections were opened and how many lists were sent from the start of the outage. */
async function runOutage(outage: Outage): Promise<{ connections: number; lists: number }> {
  let isDown = false;
  const sockets = new Set<unknown>();
  const watches = new Set<ServerResponse>();
  const held: (() => void)[] = [];
  const server = await startFakeServer(({ method, url }, response) => {
    sockets.add(response.socket);
    const serve = (): void => {
      if (url.includes("/leases")) json(response, 200, LEASE);
      else if (!url.includes("watch=true")) json(response, 200, { metadata: { resourceVersion: "5" }, items: [] });
      else if (!response.destroyed) watches.add(response.on("close", () => watches.delete(response)));
    };
    if (!isDown || (outage === "fails writes" && method === "GET")) serve();
    else if (outage === "hangs") held.push(serve);
    else json(response, outage === "replies 503" ? 503 : 500, {});
  });
  const api = createKubeApi({ config: server.config(), userAgent: "berth-test/0" });
  const deps = { clock: systemClock, random: seededRandom(1), log: silentLogger };
  const handlers = { parse: () => true, onChange: () => {}, onSynced: () => {} };
  const informers = Array.from({ length: INFORMERS }, () =>
    createInformer(api, { path: "/things", ...handlers }, deps),
  );
  const leader = new Leader({
    ...{ ...deps, api, namespace: "berth-system", name: "berth-controller", identity: "pod/1" },
    leaseSeconds: 10,
    onEvent: ({ type }) => {
      if (type === "api-responded") for (const informer of informers) informer.retryNow();
    },
  });
  const untilWorking = async (): Promise<void> => {
    while (watches.size < INFORMERS || !leader.isLeading()) await sleep(20);
  };
  for (const part of [leader, ...informers]) part.start();
  await untilWorking();
  const [connectionsBefore, requestsBefore] = [sockets.size, server.seen.length];
  isDown = true;
  if (outage === "replies 503") for (const watch of watches) watch.destroy();
  await sleep(OUTAGE_MS);
  isDown = false;
  for (const serve of held) serve();
  await untilWorking();
  const lists = server.seen.slice(requestsBefore).filter(({ url }) => url.startsWith("/things?limit")).length;
  const connections = sockets.size - connectionsBefore;
  for (const informer of informers) informer.stop();
  await leader.stop();
  api.closeConnections();
  await server.close();
  return { connections, lists };
}

longTest(
  "the watches resume without a list, and reconnect no faster than their back-off allows",
  async () => {
    const [hangs, notReady, full] = await Promise.all([
      runOutage("hangs"),
      runOutage("replies 503"),
      runOutage("fails writes"),
    ]);
    expect([hangs.lists, notReady.lists, full.lists]).toEqual([0, 0, 0]);
    // Each watch is replaced once, and each Lease request that times out needs a new connection.
    expect(hangs.connections).toBeLessThanOrEqual(INFORMERS + 5);
    // Lease requests are at least 240 ms apart.
    const leaseRequests = OUTAGE_MS / 240 + 2;
    expect(full.connections).toBeLessThanOrEqual(leaseRequests);
    // A watch's back-off doubles from 100 ms.
    expect(notReady.connections).toBeLessThanOrEqual(leaseRequests + INFORMERS * 9);
  },
  30_000,
);
