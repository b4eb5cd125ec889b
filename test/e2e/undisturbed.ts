/** Checks that clients do not notice an operation on Berth, such as a restart or an update. */
import { expect } from "@jest/globals";
import type { ConnectSummary } from "../lab/network/spawned.ts";
import { type Berth, target } from "./berth.ts";
import { service } from "./manifests.ts";

interface TrafficTargets {
  readonly berth: Berth;
  readonly ns: string;
  /**
   * Annotations for the Service that is created afterwards to check that Berth still works. It selects the "web" pods.
   */
  readonly annotations: Readonly<Record<string, string>>;
  /** All assigned addresses. Each gets traffic. */
  readonly addresses: readonly string[];
}

/** Compares the errors too, so that a failure shows them. */
export function expectNoFailedConnections({ failed, errors }: ConnectSummary): void {
  expect({ failed, errors }).toEqual({ failed: 0, errors: {} });
}

/**
 * Runs a fault while every address gets traffic, including an open stream. No address may move, no connection may fail
 * or be reset, and Berth must still work afterwards.
 * @param name the name of the Service that is created afterwards
 */
export async function expectNoDisruption(
  { berth, ns, annotations, addresses }: TrafficTargets,
  name: string,
  fault: () => Promise<void>,
): Promise<void> {
  const { lab } = berth;
  const before = await berth.snapshot();
  const fresh = addresses.map((address) => lab.connect("c1", target(address), { everyMs: 50 }));
  const streams = addresses.map((address) =>
    lab.connect("c2", target(address, 9000), { mode: "stream", everyMs: 100 }),
  );
  const clients = [...fresh, ...streams];
  for (const client of clients) await client.untilOk(10);
  const faultMs = Date.now();
  await fault();
  for (const client of clients) await client.untilOk(60);
  const summaries = await Promise.all(clients.map((client) => client.finish()));
  const failures = clients.flatMap(({ results }, index) => {
    const address = addresses[index % addresses.length];
    const kind = index < fresh.length ? "connection" : "stream";
    const failed = results.filter(({ ok }) => !ok);
    return failed.map(
      ({ startMs, error }) => `${kind} to ${address}, ${startMs - faultMs} ms into the fault: ${error}`,
    );
  });
  expect(failures).toEqual([]);
  for (const summary of summaries) expectNoFailedConnections(summary);
  // Each stream used a single connection throughout, so none was reset.
  for (const { connections } of summaries.slice(fresh.length)) expect(connections).toBe(1);
  await berth.apply(service(name, { namespace: ns, annotations, app: "web" }));
  await berth.holder(await berth.address(name, ns, 60_000), undefined, 60_000);
  await berth.kubectl("-n", ns, "delete", "service", name, "--wait=true", "--timeout=60s");
  const gone = async () => (await berth.vips()).length === addresses.length;
  await lab.waitUntil("the extra address to be free again", gone);
  expect(await berth.snapshot()).toEqual(before);
}
