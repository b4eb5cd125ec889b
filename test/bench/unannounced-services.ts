/**
 * Hundreds of Services that no node announces, so that they load the controller but not the speakers.
 *
 * Deleting 500 takes 16 s, against 12 s for Kubernetes alone (one run).
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Berth } from "../e2e/berth.ts";
import { namespace, pool } from "../e2e/manifests.ts";
import { type Figure, percentile, runs, tenths } from "./figures.ts";

const NAME = "bench-unannounced";
const APPLIED_AT_ONCE = 250;
/** Keeps the conditions and events of their creation out of the measurement of their deletion. */
const SETTLE_MS = 5_000;

/** A large cluster has more Services than there are node ports. */
function unannouncedService(name: string, spec: object): object {
  const ports = [{ name: "http", port: 80, protocol: "TCP" }];
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name, namespace: NAME, annotations: { "berth.dev/pool": NAME } },
    spec: { type: "LoadBalancer", allocateLoadBalancerNodePorts: false, ports, ...spec },
  };
}

async function create(berth: Berth, count: number, spec: object): Promise<void> {
  const noNode = { nodeSelector: { matchLabels: { "berth.dev/bench": "none" } } };
  await berth.apply(namespace(NAME), pool(NAME, ["10.250.0.0/20"], { autoAssign: false, l2: noNode }));
  const services = Array.from({ length: count }, (_, index) => unannouncedService(`s${index}`, spec));
  for (let first = 0; first < count; first += APPLIED_AT_ONCE)
    await berth.apply(...services.slice(first, first + APPLIED_AT_ONCE));
}

async function untilAllocated(berth: Berth, count: number): Promise<void> {
  const countAllocated = async () =>
    (await berth.vips()).filter(({ spec }) => spec.address.startsWith("10.250.")).length;
  const probe = async () => (await countAllocated()) === count;
  await berth.lab.waitUntil(`${count} addresses`, probe, { timeoutMs: 120_000, everyMs: 1_000 });
}

/** Returns when all have their addresses. With a selector each has an EndpointSlice as well. */
export async function createUnannouncedServices(
  berth: Berth,
  count: number,
  spec: object = { selector: { app: "none" } },
): Promise<void> {
  await create(berth, count, spec);
  await untilAllocated(berth, count);
}

/** Returns the seconds until their namespace is gone and their addresses are released. */
export async function deleteUnannouncedServices(berth: Berth): Promise<number> {
  await sleep(SETTLE_MS);
  const startedAt = performance.now();
  await berth.deleteNamespaceAndWait(NAME);
  await untilAllocated(berth, 0);
  const seconds = (performance.now() - startedAt) / 1_000;
  await berth.kubectl("delete", "ippool", NAME);
  return seconds;
}

/** `ideal` is the time that Kubernetes alone needs, for Services of a class that no controller handles. */
export const deleteFigure: Figure = {
  name: "delete/500",
  unit: "s",
  async measure(berth) {
    const [samples, ideal]: [number[], number[]] = [[], []];
    for (let round = 0; round < runs(5); round += 1) {
      await create(berth, 500, { loadBalancerClass: "example.com/none" });
      ideal.push(await deleteUnannouncedServices(berth));
      await createUnannouncedServices(berth, 500, {});
      samples.push(await deleteUnannouncedServices(berth));
    }
    return { samples, also: { ideal: tenths(percentile(ideal, 0.5)) } };
  },
};
