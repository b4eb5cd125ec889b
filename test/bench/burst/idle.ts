/** Measures the requests of an idle controller, using the API server's audit log. */
import { setTimeout as sleep } from "node:timers/promises";
import { ApiServer } from "./api-server.ts";
import { MeasuredController } from "./controller.ts";
import { countRequests, type RequestCounts } from "./plan.ts";
import { load } from "./rounds.ts";

const SERVICES = 100;
/** Long enough for the start-up work to finish: the pool's status, old events and the sweep. */
const BEFORE_MS = 15_000;
const IDLE_MS = 120_000;

interface IdleRound {
  readonly seconds: number;
  readonly requests: RequestCounts;
}

/** Runs a controller in an idle cluster whose Services all have their addresses. */
export async function idleRound(cluster: string): Promise<IdleRound> {
  const server = await ApiServer.start(cluster, { isAudited: true });
  let controller: MeasuredController | undefined;
  try {
    controller = MeasuredController.start(server);
    await load(server, SERVICES, "addressed");
    await controller.settled(SERVICES);
    await sleep(BEFORE_MS);
    const before = server.audit().length;
    await sleep(IDLE_MS);
    // Throws if the controller has exited, which would also result in no requests.
    await controller.settled(SERVICES);
    return { seconds: IDLE_MS / 1_000, requests: countRequests(server.audit().slice(before)) };
  } finally {
    await controller?.stop();
    await server.stop();
  }
}
