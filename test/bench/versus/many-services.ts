/**
 * Creates and deletes 500 Services that have ready endpoints. Like kubectl, the client sends one request at a time.
 *
 * They are created when a client has seen a gratuitous ARP for every address. They are deleted when the pool's status
 * counts no assigned address, and no node replies to an ARP request for any of them.
 *
 * Deleting 500 Services takes 29 s with Berth and 27 s with MetalLB (one run).
 */
import { apiGet } from "../../lab/cluster/api-probe.ts";
import { decodeFrame } from "../../lab/network/frames.ts";
import { parseRequestCounts, requestsPerService } from "../api-requests.ts";
import { type Measurement, medianOf, runs, tenths } from "../figures.ts";
import { claimsOf } from "../matrix/claims.ts";
import { cpuSeconds } from "../processes.ts";
import { Generator, type GeneratorReport } from "../responder/generator.ts";
import type { VersusFixture } from "./fixture.ts";
import { LARGE_POOL } from "./fixture.ts";
import type { Figures } from "./table.ts";

const NAMES = Array.from({ length: 500 }, (_, index) => `s${index}`);
const TIMEOUT_MS = 180_000;
/** No host has this address. The generator's requests come from changing MACs, which ARP caches would learn. */
const SENDER = "10.99.0.250";

interface Step {
  readonly seconds: number;
  /** CPU seconds, and requests per Service from all clients. Both include the work that follows the timed part. */
  readonly cost: Readonly<Record<string, number>>;
}

/** Sends one ARP request for each address of the pool, and returns the number of replies. */
async function countReplies({ lab }: VersusFixture): Promise<number> {
  const { path } = await Generator.build();
  const addresses = ["-first", LARGE_POOL.first, "-count", String(LARGE_POOL.size)];
  const output = await lab.exec("c2", [path, "-source", SENDER, ...addresses, "-in-flight", "128", "-for", "0"]);
  if (output.code !== 0) throw new Error(output.stderr);
  return (JSON.parse(output.stdout) as GeneratorReport).replies;
}

/** Returns the milliseconds that the creation took. */
async function createAll(fixture: VersusFixture): Promise<number> {
  const { lab, product } = fixture;
  const capture = await lab.capture("c1", `arp src net ${LARGE_POOL.first}/${LARGE_POOL.prefixLength}`);
  const startMs = Date.now();
  const annotations = { [product.poolAnnotation]: LARGE_POOL.name };
  for (const name of NAMES) await fixture.createService(name, { annotations });
  const announcedMs = new Map<string, number>();
  let decoded = 0;
  const lastAnnouncedMs = () => {
    for (const { address, timeMs } of claimsOf(capture.frames.slice(decoded).map(decodeFrame)))
      announcedMs.getOrInsert(address, timeMs);
    decoded = capture.frames.length;
    return announcedMs.size === NAMES.length ? Math.max(...announcedMs.values()) : undefined;
  };
  const endMs = await lab.waitFor("the gratuitous ARPs", lastAnnouncedMs, { timeoutMs: TIMEOUT_MS, everyMs: 500 });
  await capture.stop();
  return endMs - startMs;
}

/** Returns the milliseconds that the deletion took. */
async function deleteAll(fixture: VersusFixture): Promise<number> {
  const { lab, product } = fixture;
  const startMs = Date.now();
  for (const name of NAMES) await fixture.deleteService(name);
  const deletedMs = async () => {
    const path = `${product.poolsPath}/${LARGE_POOL.name}`;
    const { status } = await lab.get<{ status: { assignedIPv4: number } }>(path);
    const nowMs = Date.now();
    return status.assignedIPv4 === 0 && (await countReplies(fixture)) === 0 ? nowMs : undefined;
  };
  const options = { timeoutMs: TIMEOUT_MS, everyMs: 200 };
  return (await lab.waitFor("the addresses to be released and unanswered", deletedMs, options)) - startMs;
}

async function runStep(fixture: VersusFixture, action: typeof createAll): Promise<Step> {
  const groups = Object.entries({
    apiServerCpuS: [fixture.apiServerPid],
    controllerCpuS: await fixture.pids("controller"),
    speakersCpuS: await fixture.pids("speaker"),
  });
  const cpuOf = (pids: readonly number[]) => pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0);
  const countRequests = async () => parseRequestCounts(await apiGet("/metrics", 10_000));
  const requestsBefore = await countRequests();
  const started = groups.map(([name, pids]) => ({ name, pids, before: cpuOf(pids) }));
  const seconds = (await action(fixture)) / 1_000;
  await fixture.untilQuiet();
  const cpu = Object.fromEntries(started.map(({ name, pids, before }) => [name, cpuOf(pids) - before]));
  return { seconds, cost: { ...cpu, ...requestsPerService(requestsBefore, await countRequests(), NAMES.length) } };
}

function summarise(steps: readonly Step[]): Measurement {
  const names = new Set(steps.flatMap(({ cost }) => Object.keys(cost)));
  const also = [...names].map((name) => [name, tenths(medianOf(steps, ({ cost }) => cost[name] ?? 0))]);
  return { samples: steps.map(({ seconds }) => seconds), also: Object.fromEntries(also) };
}

export async function measureManyServices(fixture: VersusFixture): Promise<Figures> {
  const [created, deleted]: [Step[], Step[]] = [[], []];
  await fixture.untilQuiet();
  for (let run = 0; run < runs(1); run += 1) {
    created.push(await runStep(fixture, createAll));
    // This also shows that the later absence of replies is not a fault of the measurement.
    const areAnswered = async () => (await countReplies(fixture)) === NAMES.length;
    await fixture.lab.waitUntil("an ARP reply for every address", areAnswered);
    deleted.push(await runStep(fixture, deleteAll));
  }
  return { create: summarise(created), delete: summarise(deleted) };
}
