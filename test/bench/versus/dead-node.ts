/** What clients of a Service with policy Cluster see when a node dies with one of the Service's two pods. */
import { setTimeout as sleep } from "node:timers/promises";
import { MARK_PODS, target } from "../../e2e/berth.ts";
import { untilNodeWatchesResume } from "../../e2e/node-watches.ts";
import { failureSamples } from "../dead-node/measure.ts";
import { BACKENDS, measureOutage, placePods, SHORT_OUTAGE_MS, UNAIDED_OUTAGE_MS } from "../dead-node/outage.ts";
import type { Failures } from "../dead-node/requests.ts";
import { type Measurement, runs } from "../figures.ts";
import type { VersusFixture } from "./fixture.ts";
import { announcingNode, RECOVERY_MS, reconnectSpeaker } from "./one-service.ts";
import type { Figures } from "./table.ts";

const namespace = "default";

/** MetalLB chooses the announcing node by a hash, so the pods move to that node instead. */
async function measureRow(
  fixture: VersusFixture,
  cluster: string,
  dies: "holder" | "other",
  downMs: number,
): Promise<Measurement> {
  const { berth, lab } = fixture;
  const all: Failures[] = [];
  for (let run = 0; run < runs(2); run += 1) {
    const holder = await announcingNode(fixture, cluster);
    const other = lab.nodes.find(({ name }) => name !== holder)?.name ?? "";
    await placePods(berth, [holder, other], namespace);
    const now = await announcingNode(fixture, cluster);
    if (now !== holder) throw new Error(`${cluster} moved from ${holder} to ${now} before the fault`);
    await lab.exec("c1", ["ip", "neighbour", "flush", "to", cluster]);
    await berth.waitUntilReachable("c1", target(cluster));
    const victim = dies === "holder" ? holder : other;
    const outage = { namespace, victim, client: "c1", addresses: { cluster }, downMs };
    all.push((await measureOutage(lab, outage)).failures.cluster);
    await reconnectSpeaker(fixture, victim);
    await sleep(RECOVERY_MS);
    if (downMs > SHORT_OUTAGE_MS) await untilNodeWatchesResume(berth);
  }
  return failureSamples(all);
}

export async function measureDeadNode(fixture: VersusFixture): Promise<Figures> {
  const { berth, product } = fixture;
  await placePods(berth, ["n1", "n2"], namespace);
  const figures = await fixture.withService({ app: BACKENDS }, async (address) => {
    const all: Figures = {};
    const measureRows = async (setting: "default" | "marked" | "steered") => {
      await product.setMarkPods?.(berth, setting === "marked");
      await product.setAvoidDeadNodes?.(berth, setting === "steered");
      const downMs = setting === "default" ? UNAIDED_OUTAGE_MS : SHORT_OUTAGE_MS;
      for (const dies of ["holder", "other"] as const)
        all[`dead-node/${setting}/${dies}`] = await measureRow(fixture, address, dies, downMs);
    };
    // The long outages come last, because the victim's watches back off after them.
    if (product.setAvoidDeadNodes !== undefined) await measureRows("steered");
    if (product.setMarkPods !== undefined) await measureRows("marked");
    await measureRows("default");
    return all;
  });
  await product.setMarkPods?.(berth, MARK_PODS);
  await berth.kubectl("delete", "deployment", BACKENDS, "--cascade=foreground");
  return figures;
}
