/** The client's connections to the API server: their number, lifetime and TLS certificates. */
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import type { ServerOptions } from "node:https";
import type { AddressInfo, Socket } from "node:net";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import type { TLSSocket } from "node:tls";
import { afterEach, describe, expect, jest, test } from "@jest/globals";
import type { KubeApi } from "../../../lib/kube/api.ts";
import { createKubeApi } from "../../../lib/kube/client.ts";
import { raceConnections } from "../../../lib/kube/connect.ts";
import { createPortForwarder } from "../../../lib/kube/port-forward.ts";
import { type FakeServer, json, type RequestHandler, startFakeServer } from "./fake-server.ts";

const undo: (() => unknown)[] = [];
afterEach(async () => {
  for (const one of undo.splice(0).reverse()) await one();
});

const fixture = (name: string): string => join(import.meta.dirname, "fixtures", name);
const certificate = (name: string): ServerOptions => ({
  cert: readFileSync(fixture(`${name}.pem`)),
  key: readFileSync(fixture(`${name}.key`)),
});

async function server(answer: RequestHandler, tls?: ServerOptions, port?: number): Promise<FakeServer> {
  const started = await startFakeServer(answer, tls, port);
  undo.push(() => started.close());
  return started;
}

function client(of: FakeServer, user?: Record<string, unknown>, cluster?: Record<string, unknown>): KubeApi {
  const api = createKubeApi({ config: of.config(user, cluster), userAgent: "berth-test/0" });
  undo.push(() => api.closeConnections());
  return api;
}

const good: RequestHandler = (_, response) => json(response, 200, { good: true });
const until = async (condition: () => boolean): Promise<void> => {
  while (!condition()) await new Promise((resolve) => setImmediate(resolve));
};

describe("connections", () => {
  test("reuses one connection for sequential requests", async () => {
    const sockets = new Set<unknown>();
    const one = await server((_, response) => {
      sockets.add(response.socket);
      json(response, 200, {});
    });
    const api = client(one);
    await api.get("/a");
    await api.create("/a", {});
    await api.delete("/a", { preconditions: {} });
    await api.get("/a");
    expect(sockets.size).toBe(1);
  });

  test.each([
    [500, 3],
    [503, 3],
    [429, 1],
    [409, 1],
  ])("after a %i, a request, a watch and another request use %i connections", async (status, expected) => {
    const sockets = new Set<unknown>();
    const one = await server((_, response) => {
      sockets.add(response.socket);
      json(response, status, {});
    });
    const api = client(one);
    await expect(api.get("/a")).rejects.toMatchObject({ status });
    await new Promise((resolve) => api.watch("/a", {}, { onEvent: () => {}, onEnd: resolve }));
    await expect(api.get("/a")).rejects.toMatchObject({ status });
    expect(sockets.size).toBe(expected);
  });

  test("does not reuse idle connections after another one has failed", async () => {
    const sockets = new Set<unknown>();
    const one = await server(({ url }, response) => {
      sockets.add(response.socket);
      if (url === "/reset") response.destroy();
      else json(response, 200, {});
    });
    const api = client(one);
    await Promise.all([api.get("/a"), api.get("/a"), api.get("/a")]);
    await expect(api.create("/reset", {})).rejects.toMatchObject({ code: "api-unreachable" });
    expect(sockets.size).toBe(3);
    await api.get("/a");
    expect(sockets.size).toBe(4);
  });

  test("opens at most 272 and queues further requests", async () => {
    const waiting: (() => void)[] = [];
    const one = await server((_, response) => waiting.push(() => json(response, 200, {})));
    const api = client(one);
    const all = Array.from({ length: 284 }, () => api.get("/a"));
    await until(() => waiting.length === 272);
    for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setImmediate(resolve));
    expect(one.seen).toHaveLength(272);
    expect(one.connections.size).toBe(272);
    for (const answer of waiting.splice(0)) answer();
    await until(() => waiting.length === 12);
    for (const answer of waiting.splice(0)) answer();
    expect(await Promise.all(all)).toHaveLength(284);
  });

  test("opens no second connection because the process was busy while connecting", async () => {
    const one = await server(good);
    const { port } = new URL(one.config().clusters[0]?.server ?? "");
    const opened = jest.fn();
    subscribe("net.client.socket", opened);
    undo.push(() => unsubscribe("net.client.socket", opened));
    await new Promise((resolve) => setImmediate(resolve));
    const connecting = raceConnections({ host: "127.0.0.1", port: Number(port) }, () => true);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300);
    (await connecting).destroy();
    await new Promise((resolve) => setImmediate(resolve));
    expect(opened).toHaveBeenCalledTimes(1);
  });

  test("aborts queued requests together with the active ones", async () => {
    const one = await server(() => {});
    const api = client(one);
    const all = Array.from({ length: 274 }, () => api.get("/a").catch((error: { code: string }) => error.code));
    await until(() => one.seen.length === 272);
    api.closeConnections();
    expect(new Set(await Promise.all(all))).toEqual(new Set(["api-unreachable"]));
    await until(() => one.connections.size === 0);
  });

  test("prefixes request paths with the server URL's path", async () => {
    const one = await server(good);
    const config = one.config();
    Object.assign(config.clusters[0] ?? {}, { server: `${config.clusters[0]?.server}/k8s/clusters/c-1/` });
    await createKubeApi({ config, userAgent: "berth-test/0" }).get("/api/v1/nodes", { query: { limit: "5" } });
    expect(one.seen[0]?.url).toBe("/k8s/clusters/c-1/api/v1/nodes?limit=5");
  });
});

describe("TLS", () => {
  test("connects only to a server with a trusted CA", async () => {
    const one = await server(good, certificate("old-server"));
    expect(await client(one, {}, { caFile: fixture("old-ca.pem") }).get("/a")).toEqual({ good: true });
    const otherCaClient = client(one, {}, { caFile: fixture("new-ca.pem") });
    await expect(otherCaClient.get("/a")).rejects.toMatchObject({ code: "api-unreachable" });
    const trusting = client(one, {}, { caFile: fixture("new-ca.pem"), skipTLSVerify: true });
    expect(await trusting.get("/a")).toEqual({ good: true });
    const named = client(one, {}, { caFile: fixture("old-ca.pem"), tlsServerName: "another.example" });
    await expect(named.get("/a")).rejects.toMatchObject({ code: "api-unreachable" });
  });

  test("trusts an intermediate CA without its root, as kubectl does", async () => {
    const trusted = { caFile: fixture("intermediate-ca.pem") };
    const one = await server(good, certificate("intermediate-server"));
    expect(await client(one, {}, trusted).get("/a")).toEqual({ good: true });
    const other = await server(good, certificate("old-server"));
    await expect(client(other, {}, trusted).get("/a")).rejects.toMatchObject({ code: "api-unreachable" });
  });

  test("port forwarding trusts an intermediate CA too", async () => {
    const one = await server((_, response) => json(response, 403, {}), certificate("intermediate-server"));
    const forward = createPortForwarder(one.config({}, { caFile: fixture("intermediate-ca.pem") }));
    await expect(forward({ namespace: "a", name: "b" }, 80, new PassThrough())).rejects.toMatchObject({ status: 403 });
  });

  test("presents the client certificate, also for watches", async () => {
    const names: unknown[] = [];
    const tls = { ...certificate("old-server"), ca: readFileSync(fixture("old-ca.pem")), requestCert: true };
    const one = await server((_, response) => {
      names.push((response.socket as TLSSocket).getPeerCertificate().subject?.CN);
      json(response, 200, {});
    }, tls);
    const user = { certFile: fixture("client.pem"), keyFile: fixture("client.key") };
    const api = client(one, user, { caFile: fixture("old-ca.pem") });
    await api.get("/a");
    await new Promise<void>((resolve) => {
      api.watch("/a", {}, { onEvent: () => {}, onEnd: () => resolve() });
    });
    expect(names).toEqual(["berth-test-client", "berth-test-client"]);
  });

  test("trusts a rotated CA after reloading, and lets active requests finish", async () => {
    const directory = mkdtempSync(join(tmpdir(), "berth-ca-"));
    undo.push(() => rmSync(directory, { recursive: true }));
    const caFile = join(directory, "ca.pem");
    copyFileSync(fixture("old-ca.pem"), caFile);
    const late = Promise.withResolvers<() => void>();
    const first = await server((seen, response) => {
      if (seen.url === "/late") late.resolve(() => json(response, 200, { late: true }));
      else json(response, seen.url === "/refused" ? 401 : 200, { of: "first" });
    }, certificate("old-server"));
    const api = client(first, {}, { caFile });
    const hanging = api.get("/late");
    const answerLate = await late.promise;
    copyFileSync(fixture("new-ca.pem"), caFile);
    // A 401 makes the client reload its credentials.
    await expect(api.get("/refused")).rejects.toMatchObject({ status: 401 });
    await expect(api.get("/a")).rejects.toMatchObject({ code: "api-unreachable" });
    await until(() => first.connections.size === 1);
    answerLate();
    expect(await hanging).toEqual({ late: true });
    await until(() => first.connections.size === 0);
    const port = Number(new URL(first.config().clusters[0]?.server ?? "").port);
    await first.close();
    await server(good, certificate("new-server"), port);
    expect(await api.get("/a")).toEqual({ good: true });
  });

  test("does not reuse a connection that timed out", async () => {
    const used: unknown[] = [];
    const one = await server((request, response) => {
      used.push(response.socket);
      if (request.url !== "/hangs") json(response, 200, {});
    });
    const api = client(one);
    await api.get("/a");
    await expect(api.get("/hangs", { timeoutMs: 50 })).rejects.toMatchObject({ code: "api-timeout" });
    await api.get("/b");
    expect(used.map((socket) => used.indexOf(socket))).toEqual([0, 0, 2]);
  });

  test("times out a request whose handshake never finishes", async () => {
    const sockets = new Set<Socket>();
    const mute = createServer((socket) => sockets.add(socket));
    await new Promise<void>((resolve) => mute.listen(0, "127.0.0.1", resolve));
    undo.push(() => {
      for (const socket of sockets) socket.destroy();
      mute.close();
    });
    const one = await server(good, certificate("old-server"));
    const config = one.config({}, { caFile: fixture("old-ca.pem") });
    const { port } = mute.address() as AddressInfo;
    Object.assign(config.clusters[0] ?? {}, { server: `https://127.0.0.1:${port}` });
    const api = createKubeApi({ config, userAgent: "berth-test/0" });
    await expect(api.get("/a", { timeoutMs: 50 })).rejects.toMatchObject({ code: "api-timeout" });
  });
});
