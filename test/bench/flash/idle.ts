/**
 * What an idle cluster writes to kine, and the CPU that Berth uses meanwhile.
 *
 * The figures cover three minutes without a compaction. The bytes include the kubelets' events. Without those, a
 * cluster with `leaseSeconds: 40` writes 2.1 times the bytes of one without Berth. Much of the CPU time does not depend
 * on Leases: a speaker spends 4.8 millicores on probing its peers, and the kubelet's health checks cost it 0.5 and the
 * controllers 0.7.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { apiGet } from "../../lab/cluster/api-probe.ts";
import type { Lab } from "../../lab/lab.ts";
import { requestKey, sumRequests } from "../api-requests.ts";
import { sum } from "../figures.ts";
import { bytesWritten } from "../processes.ts";
import type { VersusFixture } from "../versus/fixture.ts";
import { DAY_MS, leaseWritesPerDay, millicoresOf, SETTLE_MS } from "../versus/idle.ts";
import type { Results } from "./results.ts";

/** One write in this time counts as 480 a day. */
const WINDOW_MS = 180_000;
const WRITE_VERBS = new Set(["POST", "PUT", "PATCH", "APPLY", "DELETE"]);

async function readCounters(lab: Lab) {
  const kine = lab.programProcess("kine");
  if (kine === undefined) throw new Error("kine is not running");
  const requests = sumRequests(await apiGet("/metrics", 10_000), ({ verb, resource, subresource }) =>
    WRITE_VERBS.has(verb) ? requestKey(verb, resource, subresource) : undefined,
  );
  // The API server has no watch cache for Events, so this is kine's own revision.
  const { metadata } = await lab.get<{ metadata: { resourceVersion: string } }>("/api/v1/events?limit=1");
  return { requests, revision: Number(metadata.resourceVersion), bytes: bytesWritten(kine.pid), atMs: Date.now() };
}

/**
 * `writes` also lists the write requests by resource. They do not add up exactly: the API server renews its own endpoint
 * without a request, and stores no access review.
 */
export async function measureDatastore(lab: Lab): Promise<Results> {
  const before = await readCounters(lab);
  await sleep(WINDOW_MS);
  const after = await readCounters(lab);
  const perDay = (count: number): number => Math.round((count * DAY_MS) / (after.atMs - before.atMs));
  const requests = Object.entries(after.requests)
    .map(([key, count]) => [key, perDay(count - (before.requests[key] ?? 0))] as const)
    .filter(([, count]) => count > 0);
  return {
    "idle/writes": { samples: [perDay(after.revision - before.revision)], also: Object.fromEntries(requests) },
    "idle/bytes": { samples: [perDay(after.bytes - before.bytes) / 1e6] },
  };
}

/** Call it when Berth's processes are new. Each speaker is one sample, and the two controllers are added up. */
export function measureIdleBerth(fixture: VersusFixture): Promise<Results> {
  return fixture.withService({}, async () => {
    await sleep(SETTLE_MS);
    const [speakers, controllers] = [await fixture.pids("speaker"), await fixture.pids("controller")];
    const [datastore, leaseWrites, speakerCpu, controllerCpu] = await Promise.all([
      measureDatastore(fixture.lab),
      leaseWritesPerDay(fixture, WINDOW_MS),
      millicoresOf(speakers, WINDOW_MS),
      millicoresOf(controllers, WINDOW_MS),
    ]);
    return {
      ...datastore,
      "idle/lease-writes": { samples: [leaseWrites] },
      "idle/controller/cpu": { samples: [sum(controllerCpu)] },
      "idle/speaker/cpu": { samples: speakerCpu },
    };
  });
}
