/**
 * `soak/60m` runs typical cluster activity for the given number of minutes and checks the programs for leaks. Each
 * cycle ends with an idle period with one Service and its clients, in which everything that should stay constant is
 * read (growth.ts). A leak in a map without a metric either shows in the memory or is too small to matter.
 *
 * The first fifth is the warm-up. `broken` counts the values that grow steadily after it, meaning that the median of
 * each third of the readings is more than 3 % above the previous one. `lost` and `cut` count new connections in the
 * idle periods. A cycle takes 90 s, so a run of a few minutes shows that the test works, but detects little more than
 * file descriptor leaks.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { type Berth, target } from "../../e2e/berth.ts";
import { backend, manualPool, namespace, service } from "../../e2e/manifests.ts";
import { failuresOf } from "../../lab/network/spawned.ts";
import { seededRandom } from "../../seeded-random.ts";
import { type Figure, formatFigure, type Measurement, tenths } from "../figures.ts";
import { beginCycle, endCycle, ns, runActions, SERVING, VICTIM } from "./actions.ts";
import { growth, READINGS_MIN, type Reading } from "./growth.ts";
import { longRunningPrograms, type Program, readProgram } from "./programs.ts";

const MINUTE_MS = 60_000;
const WARM_UP = 1 / 5;
/** The number of progress lines, if the cycles are short enough. */
const PROGRESS_LINES = 12;
/** Longer than the programs keep idle connections, so that none from the cycle is still open. */
const IDLE_MS = 35_000;
const SEED = 1;

/** Returns the soak figure with this name, or undefined for any other name. */
export function soakFigure(name: string): Figure | undefined {
  const minutes = Number(/^soak\/([1-9]\d{0,3})m$/.exec(name)?.[1]);
  if (Number.isNaN(minutes)) return undefined;
  return { name, unit: "MiB", measure: (berth) => measureSoak(berth, name, minutes) };
}

/** Creates the one permanent Service and returns its addresses, one of each family. */
async function build(berth: Berth): Promise<readonly string[]> {
  const annotations = { "berth.dev/pool": ns };
  await berth.apply(
    namespace(ns),
    manualPool(ns, ["10.99.0.242/31", "fd99::242/127"]),
    backend(SERVING, ["n1", "n2", "n3"], ns),
    service(SERVING, { namespace: ns, annotations, families: "RequireDualStack" }),
  );
  await berth.rollout(SERVING, ns);
  return berth.addresses(SERVING, 2, ns);
}

/** Runs an idle period with no faults and only new connections, and returns how many of them failed. */
async function runIdlePeriod(berth: Berth, addresses: readonly string[]) {
  const { lab } = berth;
  await berth.kubectl("wait", "--for=condition=Ready", "nodes", "--all", "--timeout=120s");
  await Promise.all([berth.ready(), berth.rollout(SERVING, ns)]);
  for (const address of addresses) {
    await berth.holder(address, undefined, 60_000);
    await berth.waitUntilReachable("c1", target(address));
  }
  const clients = addresses.map((address) => lab.connect("c1", target(address)));
  await sleep(IDLE_MS);
  const summaries = await Promise.all(clients.map((client) => client.finish()));
  const failed = summaries.reduce((sum, summary) => sum + summary.failed, 0);
  const cut = summaries.reduce((sum, summary) => sum + failuresOf(summary).cut, 0);
  return { lost: failed - cut, cut };
}

/** The readings at the end of a cycle, by program name. */
type Readings = Readonly<Record<string, Reading>>;

async function readAll(berth: Berth, programs: readonly Program[]): Promise<Readings> {
  const entries = programs.map(async (program) => [program.name, await readProgram(berth, program)] as const);
  return Object.fromEntries(await Promise.all(entries));
}

async function measureSoak(berth: Berth, name: string, minutes: number): Promise<Measurement> {
  const addresses = await build(berth);
  const programs = await longRunningPrograms(berth, VICTIM);
  const random = seededRandom(SEED);
  const startedMs = performance.now();
  const warm: Readings[] = [];
  const failed = { lost: 0, cut: 0 };
  let elapsedMinutes = 0;
  let printedMinutes = 0;
  for (let cycles = 1; elapsedMinutes < minutes || warm.length < READINGS_MIN; cycles += 1) {
    const cycle = { berth, random, pool: `soak-${cycles}` };
    await beginCycle(cycle);
    const order = await runActions(cycle);
    await endCycle(cycle, addresses.length);
    const { lost, cut } = await runIdlePeriod(berth, addresses);
    failed.lost += lost;
    failed.cut += cut;
    const now = await readAll(berth, programs);
    elapsedMinutes = (performance.now() - startedMs) / MINUTE_MS;
    if (elapsedMinutes >= minutes * WARM_UP) warm.push(now);
    console.error(`bench: ${name} at ${tenths(elapsedMinutes)} minutes: ${order.join(", ")}; ${lost} lost, ${cut} cut`);
    if (elapsedMinutes - printedMinutes < minutes / PROGRESS_LINES) continue;
    printedMinutes = elapsedMinutes;
    console.log(
      JSON.stringify({ name: `${name}/progress`, minutes: tenths(elapsedMinutes), cycles, ...failed, ...now }),
    );
  }
  return summaryOf(name, warm, failed);
}

/**
 * Prints a line for each program. All values are growth; `value` is the largest growth in anonymous memory of any
 * program.
 */
function summaryOf(
  name: string,
  warm: readonly Readings[],
  failed: Readonly<Record<"lost" | "cut", number>>,
): Measurement {
  const samples: number[] = [];
  let broken = 0;
  for (const program of Object.keys(warm[0] ?? {})) {
    const { by, steady } = growth(warm.flatMap((rest) => rest[program] ?? []));
    const { anon, ...also } = by;
    for (const what of steady) console.error(`TARGET MISSED: ${what} of ${program} grows steadily`);
    console.log(
      formatFigure({
        name: `${name}/${program}`,
        unit: "MiB",
        samples: [anon],
        also: { ...also, broken: steady.length },
      }),
    );
    samples.push(anon);
    broken += steady.length;
  }
  return { samples, also: { value: Math.max(...samples), ...failed, broken } };
}
