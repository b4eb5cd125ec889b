/** The main thread's end of the frame worker. */
import { closeSync, writeSync } from "node:fs";
import { MessageChannel, type MessagePort, Worker } from "node:worker_threads";
import { BerthError } from "../../lib/runtime/errors.ts";
import type { FromWorker, ToWorker } from "../frames/messages.ts";
import { MAX_MISSED_TICKS, WorkerWatchdog } from "./worker-watch.ts";

const ALIVE_INTERVAL_MS = 1000;
const EVENTFD_INCREMENT = Uint8Array.from([1, 0, 0, 0, 0, 0, 0, 0]);

/** Beside this file: as source when this is source, else as the second output file of the bundler. */
export function defaultWorkerUrl(): URL {
  return new URL(import.meta.url.endsWith(".ts") ? "./frame-worker.ts" : "./frame-worker.js", import.meta.url);
}

export class FramePort {
  readonly #port: MessagePort;
  readonly #worker: Worker;
  readonly #aliveTimer: NodeJS.Timeout;
  readonly #exited: Promise<void>;
  readonly #watchdog = new WorkerWatchdog();
  #isHung = false;
  #callback: (message: FromWorker) => void = () => {};
  #wakeFd: number | undefined;
  #lossSeen = 0;
  #closing = false;

  /** Starts the worker. What goes wrong in it arrives as `failed`; after a fatal one the worker answers nothing any more. */
  constructor(options: { readonly workerUrl?: URL } = {}) {
    const { port1, port2 } = new MessageChannel();
    this.#port = port1;
    const url = options.workerUrl ?? defaultWorkerUrl();
    this.#worker = new Worker(url, { workerData: { port: port2 }, transferList: [port2], name: "berth-frames" });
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

  /** One callback; messages come in the order in which the worker sent them. Set it before the first `await`. */
  onMessage(callback: (message: FromWorker) => void): void {
    this.#callback = callback;
  }

  /** Hands the message over and wakes the worker. After the worker has ended nothing happens. */
  send(message: ToWorker): void {
    this.#port.postMessage(message.type === "table" ? { ...message, lossSeen: this.#lossSeen } : message);
    if (this.#wakeFd !== undefined) writeSync(this.#wakeFd, EVENTFD_INCREMENT);
  }

  /**
   * Stops the worker: nothing is answered from here on. Resolves when its sockets are closed; at once if it is known to hang, for then they end with the
   * process. One that hangs just now keeps the process until the kubelet kills it.
   */
  async close(): Promise<void> {
    if (this.#isHung) return;
    if (!this.#closing) this.send({ type: "stop" });
    this.#closing = true;
    await this.#exited;
  }

  #onAliveTimer(): void {
    this.send({ type: "main-alive" });
    if (this.#closing || !this.#watchdog.tick()) return;
    this.#isHung = true;
    const message = `the frame worker is stuck: its loop has not run for ${(MAX_MISSED_TICKS * ALIVE_INTERVAL_MS) / 1_000} s`;
    this.#callback({ type: "failed", message, fatal: true });
  }

  #receive(message: FromWorker): void {
    this.#watchdog.onWorkerMessage();
    if (message.type === "worker-alive") return;
    if (message.type === "ready") this.#wakeFd = message.wakeFd;
    if (message.type === "lost") this.#lossSeen = message.loss;
    // The worker acts alone where this thread does not run (held-news.ts).
    if (message.type === "heard" && message.how === "announcement") this.send({ type: "main-alive" });
    this.#callback(message);
  }

  /** The worker leaves the eventfd open, so that its number cannot belong to another file before this. */
  #onWorkerExit(): void {
    clearInterval(this.#aliveTimer);
    this.#port.close();
    if (this.#wakeFd !== undefined) closeSync(this.#wakeFd);
    this.#wakeFd = undefined;
  }
}
