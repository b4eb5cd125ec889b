/**
 * The entry point of the thread that runs BFD. The main thread can pause for longer than the detection time, and the
 * frame worker must not be delayed by anything that a router sends.
 */
import { parentPort } from "node:worker_threads";
import { BerthError } from "../../../../lib/runtime/errors.ts";
import type { BfdReport, BfdRequest } from "../../bfd/messages.ts";
import { BfdEndpoint } from "./endpoint.ts";

/** By local address and port. */
const endpoints = new Map<string, BfdEndpoint>();

function report(unopened: readonly BfdReport[] = []): void {
  parentPort?.postMessage([...unopened, ...[...endpoints.values()].flatMap((endpoint) => endpoint.takeReports())]);
}

parentPort?.on("message", ({ targets, isRestart }: BfdRequest) => {
  const groups = Map.groupBy(targets, ({ localAddress, port }) => `${localAddress} ${port}`);
  for (const [key, endpoint] of endpoints) {
    if (groups.has(key) && !endpoint.isStale) continue;
    endpoint.close(isRestart);
    endpoints.delete(key);
  }
  const unopened: BfdReport[] = [];
  for (const [key, group] of groups) {
    const [first] = group;
    if (first === undefined) continue;
    try {
      endpoints.getOrInsertComputed(key, () => new BfdEndpoint(first, report)).configure(group, isRestart);
    } catch (thrown) {
      const state = { isUp: false, error: BerthError.from(thrown).message, failures: 0, sent: 0, received: 0 };
      unopened.push(...group.map(({ address, localAddress }) => ({ address, localAddress, ...state })));
    }
  }
  report(unopened);
  if (targets.length === 0) parentPort?.close();
});
