/**
 * The entry point of the worker. It runs in its own thread, so that a long garbage collection on the main thread never
 * delays a reply. The thread accounts for a third of the process's memory. A native helper process would use less, but
 * code that all traffic depends on would then be written in a second language.
 */
import { type MessagePort, workerData } from "node:worker_threads";
import { AliveTimes } from "./alive-times.ts";
import { FrameLoop } from "./frame-loop.ts";

const { port, alive } = workerData as { readonly port: MessagePort; readonly alive: SharedArrayBuffer };
new FrameLoop(port, new AliveTimes(alive)).run();
