/** Changes and observes the setting avoidDeadNodes in the lab. */
import { readFileSync } from "node:fs";
import { readSteeringReport, type SteeringReport } from "../../lib/model/steering.ts";
import type { Lab } from "../lab/lab.ts";
import { type Berth, berthNamespace, optionalManifestPath } from "./berth.ts";

const daemonSet = ["-n", berthNamespace, "daemonset", "berth-speaker"];
const permissions = optionalManifestPath("avoid-dead-nodes");

/** Waits only for the rollout, since the setting does not work on every data plane. */
export async function turnOnAvoidDeadNodes(berth: Berth, value: true | "all" = true): Promise<void> {
  await berth.kubectl("apply", "-f", permissions);
  const patch = readFileSync(optionalManifestPath("avoid-dead-nodes-patch"), "utf8");
  await berth.kubectl("patch", ...daemonSet, "--patch", patch.replace('value: "true"', `value: "${value}"`));
  await berth.ready();
}

/** Turns the setting on or off as the patch's comment says, and waits until that has taken effect on every node. */
export async function setAvoidDeadNodes(berth: Berth, value: boolean | "all"): Promise<void> {
  if (value) await turnOnAvoidDeadNodes(berth, value);
  else if ((await berth.kubectl("get", ...daemonSet, "-o", "jsonpath={.spec}")).includes("BERTH_AVOID_DEAD_NODES")) {
    await berth.setSpeakerEnv("BERTH_AVOID_DEAD_NODES-");
    await berth.kubectl("delete", "--ignore-not-found", "-f", permissions);
  }
  await untilAvoidDeadNodesIs(berth, value);
}

export async function untilAvoidDeadNodesIs(berth: Berth, value: boolean | "all"): Promise<void> {
  const hasTakenEffect = async () => {
    const reports = await Promise.all(berth.lab.nodes.map(({ name }) => steeringReport(berth, name)));
    const values = reports.map((report) => report?.isWorking === true && (report.isAll ? "all" : true));
    if (values.some((one) => one !== value)) throw new Error(JSON.stringify(reports));
  };
  await berth.lab.eventually(`avoidDeadNodes to be ${value}`, hasTakenEffect);
}

export async function steeringReport(berth: Berth, node: string): Promise<SteeringReport | undefined> {
  const lease = await berth.speakerLease(node);
  return lease && readSteeringReport(lease);
}

/** The nodes that have a table for avoidDeadNodes. */
export async function nodesWithRules(lab: Lab): Promise<readonly string[]> {
  const tables = await Promise.all(lab.nodes.map(({ name }) => lab.exec(name, ["nft", "list", "tables"])));
  return lab.nodes.filter((_, index) => tables[index]?.stdout.includes("berth_steering")).map(({ name }) => name);
}

/** After a reboot, that takes a minute. */
export function untilRulesAreGone(lab: Lab): Promise<void> {
  const areGone = async () => (await nodesWithRules(lab)).length === 0;
  return lab.waitUntil("the steering rules to be gone", areGone, { timeoutMs: 120_000 });
}
