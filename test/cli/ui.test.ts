/** Runs `kubectl berth ui` against a fake API server that forwards ports as a kubelet does. */

import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type Server } from "node:http";
import { createRequire } from "node:module";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Duplex } from "node:stream";
import { text } from "node:stream/consumers";
import { afterAll, afterEach, beforeAll, describe, expect } from "@jest/globals";
import { buildCli } from "../../scripts/image/cli.ts";
import { type ServedPage, servePage } from "../controller/web-ui/page-server.ts";
import { json } from "../lib/kube/fake-server.ts";
import { longTest } from "../long-test.ts";
import { HEALTHY_CLUSTER } from "./fixtures.ts";

interface Socket {
  send(data: Buffer): void;
  close(): void;
  on(event: "message", heard: (data: Buffer) => void): void;
  on(event: "close", ended: () => void): void;
}
interface Sockets {
  handleUpgrade(request: IncomingMessage, socket: Duplex, head: Buffer, done: (socket: Socket) => void): void;
}
/** The `ws` package has no type declarations. */
const { WebSocketServer } = createRequire(import.meta.url)("ws") as {
  readonly WebSocketServer: new (options: { readonly noServer: true }) => Sockets;
};

/**
 * What a port-forward to a pod reaches: a local port, no listener, or an API server that forbids it. A "starting"
 * pod has the page enabled but is not ready. A "dead" one is ready, but never responds.
 */
type Backend = number | "no-listener" | "forbidden" | "starting" | "dead";

/** Pods by name, newest last. */
let pods: Readonly<Record<string, Backend>> = {};
/** Berth is installed in the namespace "network". */
let mayReadBinding = true;
const opened: { readonly pod: string; readonly socket: Socket }[] = [];
const sockets = new WebSocketServer({ noServer: true });
let server: Server;
let shown: ServedPage;
let directory = "";
const started: ChildProcess[] = [];

describe("kubectl berth ui", () => {
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), "berth-ui-"));
    await buildCli(join(directory, "kubectl-berth"));
    shown = await servePage(HEALTHY_CLUSTER);
    server = createServer(({ url = "" }, response) => {
      if (url.includes("/clusterrolebindings/") && mayReadBinding)
        return json(response, 200, { subjects: [{ namespace: "network" }] });
      if (!url.includes("/namespaces/network/")) return json(response, 403, { message: "forbidden" });
      const items = Object.keys(pods).map((name, at) => ({
        metadata: { name, creationTimestamp: `2026-01-01T00:00:0${at}Z` },
        spec: { containers: [{ env: [{ name: "BERTH_UI", value: String(pods[name] !== "no-listener") }] }] },
        status: { conditions: [{ type: "Ready", status: pods[name] === "starting" ? "False" : "True" }] },
      }));
      return json(response, 200, { items });
    });
    server.on("upgrade", (request: IncomingMessage, stream: Duplex, head: Buffer) => {
      const pod = /\/pods\/([^/]+)\/portforward\?ports=7474$/.exec(request.url ?? "")?.[1] ?? "";
      const backend = pods[pod] ?? "forbidden";
      if (backend === "forbidden") stream.end("HTTP/1.1 403 Forbidden\r\ncontent-length: 0\r\n\r\n");
      else sockets.handleUpgrade(request, stream, head, (socket) => forward(pod, backend, socket));
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    writeConfig("kubeconfig", (server.address() as AddressInfo).port);
  });
  afterEach(() => {
    mayReadBinding = true;
    for (const child of started.splice(0)) child.kill();
  });
  afterAll(async () => {
    shown.close();
    for (const { socket } of opened) socket.close();
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
    rmSync(directory, { recursive: true });
  });

  /**
   * Channel 0 carries data and channel 1 errors. The first message on each names the port (k8s.io/kubelet,
   * cri/streaming/portforward).
   */
  function forward(pod: string, backend: Backend, socket: Socket): void {
    opened.push({ pod, socket });
    if (backend === "dead") return;
    for (const channel of [0, 1]) socket.send(Buffer.from([channel, 7474 & 255, 7474 >> 8]));
    if (typeof backend !== "number") {
      socket.send(
        Buffer.concat([Buffer.from([1]), Buffer.from("dial tcp4 127.0.0.1:7474: connect: connection refused")]),
      );
      socket.close();
      return;
    }
    const stream = connect(backend, "127.0.0.1");
    stream.on("data", (data: Buffer) => socket.send(Buffer.concat([Buffer.from([0]), data])));
    stream.on("close", () => socket.close());
    socket.on("message", (data) => pods[pod] !== "dead" && stream.write(data.subarray(1)));
    socket.on("close", () => stream.destroy());
  }

  function writeConfig(name: string, port: number): void {
    const cluster = { name: "fake", cluster: { server: `http://127.0.0.1:${port}`, "insecure-skip-tls-verify": true } };
    const context = { name: "fake", context: { cluster: "fake", user: "user" } };
    const config = { clusters: [cluster], contexts: [context], users: [{ name: "user", user: {} }] };
    writeFileSync(join(directory, name), JSON.stringify({ ...config, "current-context": "fake" }));
  }

  function run(port: string, config = "kubeconfig", ...flags: readonly string[]): ChildProcess {
    const args = [join(directory, "kubectl-berth"), "ui", "--port", port, ...flags];
    const child = spawn(process.execPath, args, { env: { KUBECONFIG: join(directory, config) } });
    started.push(child);
    return child;
  }

  longTest("prints the page's URL and keeps working when another controller takes over", async () => {
    const page = Number(new URL(shown.url).port);
    pods = { old: "no-listener", first: page };
    const child = run("0");
    const line = await new Promise<string>((resolve) => child.stdout?.once("data", (data) => resolve(String(data))));
    const [url = ""] = /^http:\/\/localhost:\d+\//.exec(line) ?? [];
    expect(line).toBe(`${url} serves the Berth status page. Press Ctrl+C to stop\n`);
    const pools = async () => ((await (await fetch(`${url}state`)).json()) as { readonly pools: unknown }).pools;
    expect(await pools()).toMatchObject([{ name: "lan" }]);
    pods = { second: page };
    for (const { socket } of opened) socket.close();
    // The first request may still use the previous connection.
    expect(await pools().catch(pools)).toMatchObject([{ name: "lan" }]);
    expect(new Set(opened.map(({ pod }) => pod))).toEqual(new Set(["first", "second"]));
    const ended = new Promise((resolve) => child.once("exit", (_, signal) => resolve(signal)));
    child.kill("SIGINT");
    expect(await ended).toBe("SIGINT");
  });

  async function readUrl({ stdout }: ChildProcess): Promise<string> {
    const line = await new Promise((resolve) => stdout?.once("data", resolve).once("end", resolve));
    return String(line).split(" ")[0] ?? "";
  }

  longTest(
    "changes to the other controller if a ready one stops responding",
    async () => {
      const page = Number(new URL(shown.url).port);
      pods = { other: page, newest: page };
      const url = await readUrl(run("0"));
      pods = { other: page, newest: "dead" };
      await expect(fetch(url)).rejects.toThrow();
      expect((await fetch(url)).ok).toBe(true);
    },
    20_000,
  );

  longTest(
    "waits for the rollout that enables the page",
    async () => {
      pods = { outdated: "no-listener", updated: "starting" };
      server.once("upgrade", () => {
        pods = { ...pods, updated: Number(new URL(shown.url).port) };
      });
      expect((await fetch(await readUrl(run("0")))).ok).toBe(true);
    },
    20_000,
  );

  longTest.each([
    [
      "fails when the page is disabled",
      { a: "no-listener" },
      "0",
      1,
      "kubectl -n network set env deployment/berth-controller BERTH_UI=true",
    ],
    [
      "fails when no controller is ready",
      {},
      "0",
      1,
      "no controller pod is ready. Check the pods: kubectl -n network get pods",
    ],
    ["fails without permission to forward ports", { a: "forbidden" }, "0", 1, "get and create pods/portforward"],
    ["fails when the local port is in use", {}, "taken", 1, "Use --port to choose another port"],
    ["rejects an invalid port", {}, "http", 2, "It must be a whole number from 0 to 65535"],
  ] as const)("%s", async (_, backend, port, code, message) => {
    pods = backend;
    const child = run(port === "taken" ? String((server.address() as AddressInfo).port) : port);
    await expectExit(child, code, message);
  });

  longTest("needs -n if the account cannot look up Berth's namespace", async () => {
    mayReadBinding = false;
    pods = { a: "no-listener" };
    await expectExit(run("0"), 1, "If Berth runs in another namespace, name it with -n");
    await expectExit(run("0", "kubeconfig", "-n", "network"), 1, "kubectl -n network set env");
  });

  longTest("reports an unresponsive API server instead of assuming that the page is disabled", async () => {
    const gone = createServer();
    await new Promise<void>((resolve) => gone.listen(0, "127.0.0.1", resolve));
    writeConfig("gone", (gone.address() as AddressInfo).port);
    await new Promise((resolve) => gone.close(resolve));
    await expectExit(run("0", "gone"), 1, "ECONNREFUSED");
  });

  async function expectExit(child: ChildProcess, code: number, message: string): Promise<void> {
    const ended = new Promise((resolve) => child.once("close", resolve));
    const [out, error] = await Promise.all([child.stdout, child.stderr].map((stream) => (stream ? text(stream) : "")));
    expect({ code: await ended, out, error }).toEqual({ code, out: "", error: expect.stringContaining(message) });
  }
});
