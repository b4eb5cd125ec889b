/**
 * Runs one burst or one restart, each against a fresh API server. The API server takes most of the time, because it
 * counts all cluster IPs for each new one: 6 ms at 4,000 Services and 17 ms at 10,000.
 *
 * `BERTH_BENCH_NODE_FLAGS="--cpu-prof --cpu-prof-dir=DIR"` profiles the controller. DIR must be writable by user 65532.
 */
import { spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { imageEnvironment } from "../../../scripts/image/names.ts";
import { runOrThrow } from "../../lab/host/run.ts";
import { cpuSeconds, killedWithParent, shippedNodeCommand, stopProcess } from "../processes.ts";
import { ApiServer } from "./api-server.ts";
import { MeasuredController } from "./controller.ts";
import { type Actor, countWrites, type Round, sumOf, type Writes, writesBetween } from "./plan.ts";

/** The baseline client's concurrent requests. More do not make it faster. */
const IDEAL_CONCURRENCY = 64;
/** The status of a pool follows within a second. */
const AFTER_MS = 1_500;
const LOAD_TIMEOUT_MS = 600_000;

export interface RunningActor {
  readonly pid: number;
  stop(): Promise<void>;
}

function file(name: string): string {
  return fileURLToPath(new URL(name, import.meta.url));
}

/** Creates the Services with sixteen clients, and returns when all are created or all have their addresses. */
export async function load(
  server: ApiServer,
  size: number,
  until: "created" | "addressed",
): Promise<Pick<Round, "seconds" | "latenciesMs">> {
  const argv = killedWithParent([process.execPath, file("load.ts"), server.adminKubeconfig, String(size), until]);
  return JSON.parse(await runOrThrow(argv, { timeoutMs: LOAD_TIMEOUT_MS }));
}

/** Runs a burst against an empty API server. `after` can then use the resulting objects. */
export async function burstRound(
  cluster: string,
  actor: Actor,
  size: number,
  after: (server: ApiServer, running: RunningActor | undefined) => Promise<void>,
): Promise<Round> {
  const server = await ApiServer.start(cluster);
  let running: RunningActor | undefined;
  try {
    running = await startActor(actor, server);
    const before = countWrites(await server.metrics());
    const until = actor === "bare" ? "created" : "addressed";
    const cpuBeforeS = running === undefined ? 0 : cpuSeconds(running.pid);
    const timing = await load(server, size, until);
    await sleep(AFTER_MS);
    const cpuS = running === undefined ? 0 : cpuSeconds(running.pid) - cpuBeforeS;
    const writes = writesBetween(before, countWrites(await server.metrics()));
    await after(server, running);
    return { ...timing, writes, cpuS };
  } finally {
    await running?.stop();
    await server.stop();
  }
}

export interface Restart {
  readonly seconds: number;
  readonly writes: Writes;
}

/** Starts a controller and stops it again, which releases its Lease. */
export async function restartRound(server: ApiServer, size: number): Promise<Restart> {
  const before = countWrites(await server.metrics());
  const startedMs = performance.now();
  const controller = MeasuredController.start(server);
  try {
    await controller.settled(size);
    const seconds = (performance.now() - startedMs) / 1_000;
    await sleep(AFTER_MS);
    return { seconds, writes: writesBetween(before, countWrites(await server.metrics())) };
  } finally {
    await controller.stop();
  }
}

export function writesOf(restarts: readonly Restart[]): number {
  return Math.max(...restarts.map(({ writes }) => sumOf(writes)));
}

async function startActor(actor: Actor, server: ApiServer): Promise<RunningActor | undefined> {
  if (actor === "bare") return undefined;
  if (actor === "asked") await server.reportForeignHosts();
  if (actor === "berth" || actor === "asked") {
    const controller = MeasuredController.start(server);
    await controller.settled(0);
    return controller;
  }
  const node = shippedNodeCommand("controller");
  const argv = killedWithParent([...node, file("ideal.ts"), server.controllerKubeconfig, String(IDEAL_CONCURRENCY)]);
  const [command = "", ...args] = argv;
  const env = { ...imageEnvironment, PATH: process.env["PATH"] };
  const child = spawn(command, args, { stdio: ["ignore", "pipe", "inherit"], env });
  const watching = new Promise((resolve, reject) => {
    child.stdout.once("data", resolve);
    child.once("exit", (code) => reject(new Error(`the ideal client exited with ${code}`)));
  });
  await watching;
  return { pid: child.pid ?? 0, stop: () => stopProcess(child) };
}
