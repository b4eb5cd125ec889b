/**
 * `dead-node/500-services`: the time from pulling a node's cable until avoidDeadNodes steers all of 500 Services with a
 * pod there, by the speakers' metric, which they set after writing the rules and deleting the conntrack entries. It
 * includes the detection of the failure, and moving the node's addresses. The nodes take turns.
 *
 * `…/memory/off` and `…/memory/on`: the memory of idle speakers with those Services, a minute after they start.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { setAvoidDeadNodes, untilRulesAreGone } from "../../e2e/avoid-dead-nodes.ts";
import type { Berth } from "../../e2e/berth.ts";
import { pool, service } from "../../e2e/manifests.ts";
import { sumOfMetric } from "../burst/plan.ts";
import { formatFigure, runs, sum } from "../figures.ts";
import { memoryOf } from "../memory.ts";
import { BACKENDS, placePods } from "./outage.ts";

export const MANY_SERVICES = "dead-node/500-services";
const COUNT = 500;
/** Lets a speaker that was disconnected list everything again. */
const SETTLE_MS = 15_000;

/** The addresses are in no node's subnet, so the pool names the interface. */
async function createServices(berth: Berth): Promise<void> {
  const options = { app: BACKENDS, ports: [80], spec: { allocateLoadBalancerNodePorts: false } };
  await berth.apply(pool("large", ["10.99.4.0/22"], { l2: { interfaces: ["eth0"] } }));
  await berth.apply(...Array.from({ length: COUNT }, (_, index) => service(`s${index}`, options)));
  const areHeld = async () => (await berth.vips()).filter(({ status }) => status?.holder?.node).length === COUNT;
  await berth.lab.waitUntil(`${COUNT} addresses to have a holder`, areHeld, { timeoutMs: 180_000, everyMs: 1_000 });
}

async function countSteered(berth: Berth, node: string): Promise<number> {
  return sumOfMetric(await berth.speakerMetrics(node), "berth_speaker_address_steered");
}

async function measureSteering(berth: Berth, victim: string): Promise<number> {
  const { lab } = berth;
  const survivors = lab.nodes.map(({ name }) => name).filter((name) => name !== victim);
  const areSteered = async () => sum(await Promise.all(survivors.map((node) => countSteered(berth, node)))) >= COUNT;
  const startMs = performance.now();
  await lab.pullCable(victim);
  await lab.waitUntil(`${COUNT} addresses to be steered`, areSteered, { everyMs: 100 });
  const elapsedMs = performance.now() - startMs;
  // The new holders must have written their records.
  await sleep(5_000);
  await lab.plugCable(victim);
  await untilRulesAreGone(lab);
  await sleep(SETTLE_MS);
  return elapsedMs;
}

export async function measureManyServices(berth: Berth): Promise<void> {
  const nodes = berth.lab.nodes.map(({ name }) => name);
  await berth.install();
  await placePods(berth, nodes, "default");
  await createServices(berth);
  for (const setting of ["off", "on"]) {
    await (setting === "on" ? setAvoidDeadNodes(berth, true) : berth.restartSpeakers());
    console.log(
      formatFigure({ name: `${MANY_SERVICES}/memory/${setting}`, unit: "MiB", ...(await memoryOf(berth, "speaker")) }),
    );
  }
  const samples: number[] = [];
  for (let run = 0; run < runs(3); run += 1)
    samples.push(await measureSteering(berth, nodes[run % nodes.length] ?? ""));
  console.log(formatFigure({ name: MANY_SERVICES, unit: "ms", samples }));
}
