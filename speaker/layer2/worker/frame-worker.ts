/**
 * The entry point of the frame worker. It runs in its own thread, so that a long garbage collection on the main thread
 * never delays a reply. It accounts for a third of the speaker's memory. A helper process would use less, but would put
 * a second language on the path that all traffic depends on.
 */
import { type MessagePort, workerData } from "node:worker_threads";
import { FrameLoop } from "./frame-loop.ts";

const { port } = workerData as { readonly port: MessagePort };
new FrameLoop(port).run();
