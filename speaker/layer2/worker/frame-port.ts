/**
 * The main thread's handle on the worker. Starts and stops it, exchanges messages with it and checks that it is alive.
 */
import { closeSync, writeSync } from "node:fs";
import { MessageChannel, type MessagePort, Worker } from "node:worker_threads";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { bootMs } from "../../sockets/libc.ts";
import { EVENTFD_INCREMENT } from "../../sockets/poller.ts";
import { Acknowledger } from "./acknowledger.ts";
import { AliveTimes } from "./alive-times.ts";
import type { FromWorker, ToWorker } from "./messages.ts";

const ALIVE_INTERVAL_MS = 1000;
/**
 * A tick is one second, and the worker shows that it is alive every second. The worker recovers from shorter stalls
 * without a restart.
 */
export const MAX_MISSED_TICKS = 10;

/**
 * The worker's entry point is next to this file: the TypeScript source when running from source, otherwise a separate
 * JavaScript bundle.
 */
function defaultWorkerUrl(): URL {
  return new URL(import.meta.url.endsWith(".ts") ? "./frame-worker.ts" : "./frame-worker.js", import.meta.url);
}

export class FramePort {
  readonly #port: MessagePort;
  readonly #worker: Worker;
  readonly #aliveTimer: NodeJS.Timeout;
  readonly #exited: Promise<void>;
  readonly #watchdog = new WorkerWatchdog();
  readonly #alive = new AliveTimes();
  #workerSeenAt = 0;
  #isHung = false;
  #callback: (message: FromWorker) => void = () => {};
  /** An eventfd that the worker polls along with its sockets. Writing to it wakes the worker to read its messages. */
  #wakeFd: number | undefined;
  readonly #acknowledger = new Acknowledger();
  #closing = false;

  /**
   * Starts the worker. Its errors arrive as `failed` messages. After a fatal one the worker no longer replies to any
   * request.
   */
  constructor(options: { readonly workerUrl?: URL } = {}) {
    const { port1, port2 } = new MessageChannel();
    this.#port = port1;
    const url = options.workerUrl ?? defaultWorkerUrl();
    this.#worker = new Worker(url, {
      workerData: { port: port2, alive: this.#alive.buffer },
      transferList: [port2],
      name: "berth-frames",
    });
    port1.on("message", (message: FromWorker) => this.#receive(message));
    this.#worker.on("error", (error) => {
      const message = `the frame worker exited: ${BerthError.from(error).message}`;
      this.#callback({ type: "failed", message, fatal: true });
    });
    this.#exited = new Promise((resolve) => {
      this.#worker.on("exit", () => {
        this.#onWorkerExit();
        resolve();
      });
    });
    this.#aliveTimer = setInterval(() => this.#onAliveTimer(), ALIVE_INTERVAL_MS);
  }

  /**
   * Sets the only message callback. Messages arrive in the order they were sent. Call this right after the constructor,
   * with no `await` in between, because messages that arrive earlier are dropped.
   */
  onMessage(callback: (message: FromWorker) => void): void {
    this.#callback = callback;
  }

  /** Sends the message and wakes the worker. Does nothing after the worker has exited. */
  send(message: ToWorker): void {
    this.#port.postMessage(this.#acknowledger.stamp(message));
    this.#wakeWorker();
  }

  #wakeWorker(): void {
    if (this.#wakeFd !== undefined) writeSync(this.#wakeFd, EVENTFD_INCREMENT);
  }

  /**
   * Stops the worker, which ends all replies. Resolves when its sockets are closed, or at once if it is known to be
   * hung, since they then close with the process. A worker that hangs during this call keeps the process alive until
   * the kubelet kills it.
   */
  async close(): Promise<void> {
    if (this.#isHung) return;
    if (!this.#closing) this.send({ type: "stop" });
    this.#closing = true;
    await this.#exited;
  }

  #onAliveTimer(): void {
    this.#alive.mainAt = bootMs();
    const { workerAt } = this.#alive;
    if (workerAt > this.#workerSeenAt) this.#watchdog.onWorkerAlive();
    this.#workerSeenAt = workerAt;
    if (this.#closing || !this.#watchdog.tick()) return;
    this.#isHung = true;
    const message = `the frame worker is stuck: its loop has not run for ${(MAX_MISSED_TICKS * ALIVE_INTERVAL_MS) / 1_000} s`;
    this.#callback({ type: "failed", message, fatal: true });
  }

  #receive(message: FromWorker): void {
    this.#watchdog.onWorkerAlive();
    if (message.type === "ready") {
      this.#wakeFd = message.wakeFd;
      // The worker has not been woken for the messages sent so far.
      this.#wakeWorker();
    }
    const response = this.#acknowledger.onMessage(message);
    if (response !== undefined) this.send(response);
    this.#callback(message);
  }

  /**
   * The eventfd is closed here, not by the worker, so that its number cannot be reused while this thread still writes
   * to it.
   */
  #onWorkerExit(): void {
    clearInterval(this.#aliveTimer);
    this.#port.close();
    if (this.#wakeFd !== undefined) closeSync(this.#wakeFd);
    this.#wakeFd = undefined;
  }
}

/**
 * The main thread's watchdog. A hung worker replies to nothing, but the main thread keeps renewing the node's Lease, so
 * the node looks healthy and would be given addresses again and again. The process must therefore exit, and the kubelet
 * restarts it.
 *
 * The watchdog counts ticks of the main thread's timer, not elapsed time, so that it does not fire when both threads
 * were delayed. A process that was paused for a minute sees a single tick. On a loaded machine, where both threads wait
 * for a CPU, the ticks are delayed as much as the worker.
 */
export class WorkerWatchdog {
  /**
   * Ticks since the worker's last sign of life. Undefined before its first message. A worker that hangs that early is
   * not restarted, but the pod then never becomes ready or acquires its Lease, so it is given no addresses.
   */
  #missedTicks: number | undefined;

  onWorkerAlive(): void {
    this.#missedTicks = 0;
  }

  /** Counts a timer tick. Returns true exactly once, when the worker has missed too many. */
  tick(): boolean {
    if (this.#missedTicks === undefined) return false;
    this.#missedTicks += 1;
    return this.#missedTicks === MAX_MISSED_TICKS;
  }
}
