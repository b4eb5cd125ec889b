/**
 * `failover/mass-500`: a node with 500 addresses of both families and traffic policies dies. Measures when another node
 * announced each address, and what the clients of four of them saw.
 *
 * A capture that drops a frame fails its run, because the second round of announcements, 1.1 s later, would then count
 * as the first.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { Berth } from "../../e2e/berth.ts";
import { backend, namespace, onlyOn, pool, service } from "../../e2e/manifests.ts";
import { type Figure, type Measurement, runs } from "../figures.ts";
import { findWrongStatuses } from "./announced.ts";
import { claimsOf } from "./claims.ts";
import { MatrixFixture, SERVICES, VICTIM } from "./fixture.ts";
import { worstOf } from "./guarantees.ts";
import { printServices, samplesOf } from "./lines.ts";
import { MASS } from "./rows.ts";
import type { RunResult } from "./run.ts";

const ns = "bench-mass";
/** The number of addresses besides those that have clients. */
const COUNT = 500 - SERVICES.length;
const APPLIED_AT_ONCE = 100;
const LISTEN_MS = 15_000;
const RECORDED_MS = 60_000;
/** How many of the addresses have their Announced condition checked. Each check starts a capture. */
const STATUS_SAMPLE_SIZE = 8;
const ATTEMPTS_MAX = 5;
const GOAL_MS = 2_000;
const annotations = { "berth.dev/pool": ns };
const RANGES = ["10.99.4.0/22", "fd99:4::/112"];

/** One run. Times are in milliseconds from the pull of the cable. */
interface MassRun {
  /** For each of the 500 addresses, when another node first announced it. */
  readonly claimedMs: readonly number[];
  /** When the last record named another node. */
  readonly recordedMs: number;
  readonly byService: RunResult["byService"];
}

function massPool(node: string | undefined): object {
  return pool(ns, RANGES, { autoAssign: false, l2: { interfaces: ["eth0"], ...onlyOn(node) } });
}

function massService(index: number): object {
  const isLocal = index % 4 >= 2;
  return service(`s${index}`, {
    namespace: ns,
    annotations,
    ipFamilies: [index % 2 === 0 ? "IPv4" : "IPv6"],
    app: isLocal ? "local" : "cluster",
    policy: isLocal ? "Local" : "Cluster",
  });
}

/**
 * Creates the Services, with all addresses on the victim. They are in no node's subnet, so the pool names the
 * interface.
 */
async function build(berth: Berth): Promise<readonly string[]> {
  await berth.apply(
    namespace(ns),
    massPool(VICTIM),
    backend("cluster", ["n1"], ns),
    backend("local", ["n1", "n2", VICTIM], ns),
  );
  for (const app of ["cluster", "local"]) await berth.rollout(app, ns);
  const all = Array.from({ length: COUNT }, (_, index) => massService(index));
  for (let first = 0; first < COUNT; first += APPLIED_AT_ONCE)
    await berth.apply(...all.slice(first, first + APPLIED_AT_ONCE));
  return untilAllOnVictim(berth);
}

async function untilAllOnVictim(berth: Berth): Promise<readonly string[]> {
  const all = async (): Promise<readonly string[] | undefined> => {
    const own = (await berth.vips()).filter(({ spec }) => spec.services.some(({ namespace }) => namespace === ns));
    const there = own.filter(({ status }) => status?.holder?.node === VICTIM);
    return there.length === COUNT ? there.map(({ spec }) => spec.address) : undefined;
  };
  return berth.lab.waitFor(`${COUNT} addresses on ${VICTIM}`, all, { timeoutMs: 180_000, everyMs: 1_000 });
}

/** How many of the 500 have a record that names the victim. */
async function onVictim(berth: Berth, addresses: readonly string[]): Promise<number> {
  const held = (await berth.vips()).filter(({ status }) => status?.holder?.node === VICTIM);
  return held.filter(({ spec }) => addresses.includes(spec.address)).length;
}

/** Moves every address to the victim, and then makes the other nodes eligible again. */
async function moveAllToVictim(berth: Berth, fixture: MatrixFixture, addresses: readonly string[]): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    await berth.apply(massPool(VICTIM));
    await untilAllOnVictim(berth);
    await fixture.moveAllToVictim();
    await berth.apply(massPool(undefined));
    await sleep(8_000);
    const held = await onVictim(berth, addresses);
    if (held === addresses.length) return;
    // A victim that has just returned may become the holder before it is ready, and then loses the addresses again.
    if (attempt === ATTEMPTS_MAX) throw new Error(`${VICTIM} kept ${held} of ${addresses.length} addresses`);
  }
}

async function runMass(berth: Berth, fixture: MatrixFixture, addresses: readonly string[]): Promise<MassRun> {
  const { lab } = berth;
  await moveAllToVictim(berth, fixture, addresses);
  await fixture.connect();
  const capture = await lab.capture("c1", "arp or icmp6");
  const pulledAt = Date.now();
  await lab.pullCable(VICTIM);
  const isRecorded = async (): Promise<number | undefined> =>
    (await onVictim(berth, addresses)) === 0 ? Date.now() - pulledAt : undefined;
  const recordedMs = await lab.waitFor("the holder records", isRecorded, { timeoutMs: RECORDED_MS, everyMs: 1_000 });
  await sleep(Math.max(0, pulledAt + LISTEN_MS - Date.now()));
  await fixture.waitForConnections(100);
  const byService = await fixture.finish(pulledAt);
  await capture.stop();
  const first = new Map<string, number>();
  for (const { address, mac, timeMs } of claimsOf(capture.decoded)) {
    const isOthers = mac !== lab.node(VICTIM).mac && timeMs >= pulledAt;
    if (isOthers && !first.has(address)) first.set(address, timeMs - pulledAt);
  }
  const missing = addresses.filter((address) => !first.has(address));
  if (missing.length > 0)
    throw new Error(
      `${missing.length} addresses were not claimed within ${LISTEN_MS} ms: ${missing.slice(0, 5).join(", ")}`,
    );
  const sample = addresses.slice(-STATUS_SAMPLE_SIZE);
  const wrongStatuses = await findWrongStatuses(berth, [...sample, ...fixture.pinnedAddresses]);
  if (wrongStatuses.length > 0) throw new Error(wrongStatuses.join("; "));
  return { claimedMs: addresses.map((address) => first.get(address) ?? Number.NaN), recordedMs, byService };
}

/** Describes each guarantee from docs/announcing.md that the run missed. */
export function missedMassGoals({ claimedMs, byService }: Pick<MassRun, "claimedMs" | "byService">): readonly string[] {
  const times = {
    "the last address claimed by another node": Math.max(...claimedMs),
    "the longest client outage": worstOf({ byService }).outageMs,
  };
  const late = Object.entries(times).filter(([, ms]) => !(ms <= GOAL_MS));
  return late.map(([what, ms]) => `${what}: ${Math.round(ms)} ms, expected at most ${GOAL_MS}`);
}

/** The time until the last of the addresses is claimed again, for each run. */
export async function measureMass(berth: Berth, times: number): Promise<Measurement> {
  const fixture = new MatrixFixture(berth);
  await fixture.build();
  const addresses = [...fixture.addresses, ...(await build(berth))];
  const results: MassRun[] = [];
  let broken = 0;
  try {
    for (let run = 1; run <= times; run += 1) {
      const result = await runMass(berth, fixture, addresses);
      const { outageMs, lost, cut } = worstOf(result);
      const last = Math.round(Math.max(...result.claimedMs));
      const missed = missedMassGoals(result);
      broken += Number(missed.length > 0);
      console.error(
        `bench: mass-500 ${run} of ${times}: last address claimed after ${last} ms, recorded after ${result.recordedMs} ms; client outage ${Math.round(outageMs)} ms, ${lost} lost, ${cut} cut`,
        ...missed.map((what) => `TARGET MISSED: ${what}`),
      );
      results.push(result);
      await berth.lab.heal();
      await berth.kubectl("wait", "--for=condition=Ready", "nodes", "--all", "--timeout=120s");
    }
  } finally {
    // After an error the clients would keep running and slow down the deletion of hundreds of Services.
    await fixture.finish(Date.now());
    await berth.lab.heal();
    await berth.deleteNamespaceAndWait(ns);
    await berth.kubectl("delete", "ippool", ns);
  }
  printServices(
    MASS,
    results.map(({ byService }) => byService),
  );
  const { samples: outages, also } = samplesOf(results.map(worstOf));
  const recordedMs = Math.max(...results.map((result) => result.recordedMs));
  const samples = results.map(({ claimedMs }) => Math.max(...claimedMs));
  return { samples, also: { ...also, outageMs: Math.round(Math.max(...outages)), recordedMs, broken } };
}

export const massFigure: Figure = {
  name: `failover/${MASS}`,
  unit: "ms",
  measure: (berth) => measureMass(berth, runs(20)),
};
