/** Serves the status page as a controller does, with real watches on an in-memory API server. */

import type { AddressInfo } from "node:net";
import { createWatches, type WatchEvent } from "../../../controller/watches.ts";
import { startWebUi } from "../../../controller/web-ui/server.ts";
import type { WatchHandlers } from "../../../lib/kube/api.ts";
import { fields, type Json } from "../../../lib/model/decode.ts";
import { systemClock } from "../../../lib/runtime/clock.ts";
import { type Logger, silentLogger } from "../../../lib/runtime/log.ts";
import { systemRandom } from "../../../lib/runtime/random.ts";
import { fakeApiFor, type Lists } from "../../cli/fixtures.ts";
import { vip } from "../../objects.ts";

export interface ServedPage {
  readonly url: string;
  /** Updates an object in one of the lists. */
  change(resource: string, object: Json): void;
  /** Simulates `ms` milliseconds without any update from the API server. */
  simulateApiOutage(ms: number): void;
  /** Simulates `ms` milliseconds in which only the controller renews its Lease. */
  advance(ms: number): void;
  close(): void;
}

/** The VirtualIP of the Service `web` after a failover to n2. */
export function vipAfterFailover(): Json {
  const holder = { node: "n2", epoch: 2, since: "2026-01-01T00:50:00Z", reason: "holder-unreachable" };
  return { ...fields(vip("10.0.0.10", "web")), status: { holder } };
}

const last = (path: string): string => path.slice(path.lastIndexOf("/") + 1);

export async function servePage(lists: Lists, leaseSeconds = 10): Promise<ServedPage> {
  const watching = new Map<string, WatchHandlers>();
  const watch = (path: string, _: unknown, handlers: WatchHandlers) => {
    watching.set(last(path), handlers);
    return { close: () => handlers.onEnd(undefined) };
  };
  const { promise: synced, resolve: onSynced } = Promise.withResolvers<void>();
  const { promise: listens, resolve: onListening } = Promise.withResolvers<AddressInfo>();
  const log: Logger = {
    ...silentLogger,
    info: (what: object) => "listens" in what && onListening(what.listens as AddressInfo),
  };
  let skippedMs = 0;
  const clock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + skippedMs };
  const deps = { clock, random: systemRandom, log: silentLogger };
  const api = { ...fakeApiFor(lists), watch };
  const onWatchEvent = (event: WatchEvent) => page.onWatchEvent(event);
  const watches = createWatches(api, "berth-system", { onWatchEvent, onSynced }, deps, true);
  let silentMs = 0;
  const seen = () => {
    const renewTime = new Date(systemClock.wallMs() - silentMs).toISOString();
    const lease = { resourceVersion: "1", holder: "c/1", transitions: 0, leaseSeconds, renewTime };
    return { lease, changedMs: clock.monotonicMs() - silentMs };
  };
  const page = startWebUi({
    ...deps,
    namespace: "berth-system",
    api,
    watches,
    observedLease: seen,
    log,
    port: 0,
  });
  watches.start();
  await synced;
  page.onSynced();
  const { port } = await listens;
  let version = 1_000;
  return {
    url: `http://127.0.0.1:${port}/`,
    change: (resource, object) => {
      version += 1;
      const metadata = { ...fields(fields(object)["metadata"]), resourceVersion: String(version) };
      watching.get(resource)?.onEvent("MODIFIED", { ...fields(object), metadata });
    },
    simulateApiOutage: (ms) => {
      silentMs = ms;
      skippedMs += ms;
    },
    advance: (ms) => {
      skippedMs += ms;
    },
    close: () => {
      watches.stop();
      page.close();
    },
  };
}
