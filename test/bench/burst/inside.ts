/**
 * The program that measure.ts starts in a separate network namespace. It measures the requested figures and prints
 * them.
 *
 *     node inside.ts CLUSTER_BINARY NAME...
 */
import { formatFigure, medianOf, percentile, runs } from "../figures.ts";
import { type ApiServer, prepareNamespace } from "./api-server.ts";
import { idleRound } from "./idle.ts";
import {
  type Actor,
  actorsFor,
  burstName,
  IDLE,
  RESTART,
  RESTART_SIZE,
  type Round,
  SIZES,
  summariseBurst,
  summariseIdle,
} from "./plan.ts";
import { burstRound, type Restart, type RunningActor, restartRound, writesOf } from "./rounds.ts";

const ROUNDS = 5;

const [cluster = "", ...names] = process.argv.slice(2);
const wanted: ReadonlySet<string> = new Set(names);

async function measure(size: number, actors: readonly Actor[]): Promise<void> {
  const rounds: Record<Actor, Round[]> = { bare: [], ideal: [], berth: [], asked: [] };
  const restarts: Restart[] = [];
  const restarting = size === RESTART_SIZE && wanted.has(RESTART);
  const times = runs(ROUNDS);
  // A restart writes nothing, so one burst is enough for all restarts.
  const bursts = actors.some((actor) => wanted.has(burstName(actor, size))) ? times : 1;
  for (let time = 1; time <= bursts; time++) {
    for (const actor of actors) {
      const isLast = time === bursts && actor === "berth";
      const round = await burstRound(cluster, actor, size, async (server, running) => {
        if (restarting && isLast) restarts.push(...(await restart(server, running, times)));
      });
      rounds[actor].push(round);
      logRound(`${burstName(actor, size)} ${time} of ${bursts}`, round);
    }
  }
  const median = (actor: Actor): number | undefined =>
    rounds[actor].length === 0 ? undefined : medianOf(rounds[actor], ({ seconds }) => seconds);
  const others = { bare: median("bare"), ideal: median("ideal") };
  const compared = {
    bare: {},
    ideal: { bare: others.bare },
    berth: others,
    asked: { ideal: others.ideal, berth: median("berth") },
  };
  for (const actor of actors) {
    const name = burstName(actor, size);
    if (!wanted.has(name)) continue;
    console.log(formatFigure({ name, unit: "s", ...summariseBurst(rounds[actor], size, compared[actor]) }));
  }
  if (!restarting) return;
  const samples = restarts.map(({ seconds }) => seconds);
  console.log(formatFigure({ name: RESTART, unit: "s", samples, also: { writes: writesOf(restarts) } }));
}

async function restart(
  server: ApiServer,
  running: RunningActor | undefined,
  times: number,
): Promise<readonly Restart[]> {
  await running?.stop();
  const restarts: Restart[] = [];
  for (let time = 1; time <= times; time++) {
    const one = await restartRound(server, RESTART_SIZE);
    logRound(`${RESTART} ${time} of ${times}`, one);
    restarts.push(one);
  }
  return restarts;
}

function logRound(what: string, { seconds, latenciesMs = [], writes, cpuS }: Restart & Partial<Round>): void {
  const cpu = cpuS === undefined ? "" : `, ${cpuS.toFixed(2)} s of CPU time`;
  const p99 = latenciesMs.length === 0 ? "" : `, p99 ${Math.round(percentile(latenciesMs, 0.99))} ms`;
  console.error(`bench: ${what}: ${seconds.toFixed(2)} s${p99}${cpu}, writes ${JSON.stringify(writes)}`);
}

await prepareNamespace();
for (const size of SIZES) {
  const actors = actorsFor(size, wanted);
  if (actors.length > 0) await measure(size, actors);
}
if (wanted.has(IDLE)) {
  const idle = await idleRound(cluster);
  console.error(`bench: ${IDLE}: requests in ${idle.seconds} s: ${JSON.stringify(idle.requests)}`);
  console.log(formatFigure({ name: IDLE, unit: "requests", ...summariseIdle(idle) }));
}
process.exit(0);
