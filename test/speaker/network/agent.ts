/**
 * Runs a frame worker as a separate process, for tests in a network namespace. Messages to and from the worker are JSON
 * lines on stdin and stdout. Log lines about dropped frames are sent as `logged`. There are two extra commands:
 * - {"block": ms} blocks the main thread, so that it cannot signal to the worker that it is alive.
 * - {"ticks": true} returns the share of the main thread's 20 ms timer ticks that fired since the last such command,
 *   and their maximum delay.
 */
import { createInterface } from "node:readline";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { DropLog } from "../../../speaker/layer2/io/drop-log.ts";
import { FramePort } from "../../../speaker/layer2/worker/frame-port.ts";
import type { FromWorker, ToWorker } from "../../../speaker/layer2/worker/messages.ts";

export type AgentMessage =
  | FromWorker
  | { readonly type: "ticks"; readonly share: number; readonly lateMs: number }
  | { readonly type: "logged"; readonly fields: Record<string, unknown> };

const workerUrl = process.argv[2];
const port = new FramePort(workerUrl === undefined ? {} : { workerUrl: new URL(workerUrl) });
const print = (message: AgentMessage) => process.stdout.write(`${JSON.stringify(message)}\n`);
const drops = new DropLog({ ...silentLogger, warn: (fields) => print({ type: "logged", fields }) });
port.onMessage((message) => {
  print(message);
  if (message.type === "counters") drops.update(message, performance.now());
});
const TICK_MS = 20;
let [ticks, lateMs, tickedAt, reportedAt] = [0, 0, performance.now(), performance.now()];
setInterval(() => {
  const now = performance.now();
  [ticks, lateMs, tickedAt] = [ticks + 1, Math.max(lateMs, now - tickedAt - TICK_MS), now];
}, TICK_MS).unref();

const lines = createInterface({ input: process.stdin });
lines.on("line", (line) => {
  const message = JSON.parse(line) as ToWorker | { readonly block: number } | { readonly ticks: true };
  if ("ticks" in message) {
    const now = performance.now();
    print({ type: "ticks", share: (ticks * TICK_MS) / (now - reportedAt), lateMs });
    [ticks, lateMs, reportedAt] = [0, 0, now];
    return;
  }
  if ("block" in message) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, message.block);
    return;
  }
  port.send(message);
});
lines.on("close", () => void port.close());
