/**
 * The program that memory.ts starts in a separate network namespace. It prints one figure.
 *
 *     node memory-inside.ts CLUSTER_BINARY SCENARIO_JSON
 */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createKubeApi } from "../../../lib/kube/client.ts";
import { loadKubeConfig } from "../../../lib/kube/kubeconfig.ts";
import { appDirectory, imageEnvironment, nativeRootFs } from "../../../scripts/image/names.ts";
import { runOrThrow } from "../../lab/host/run.ts";
import { ApiServer, prepareNamespace } from "../burst/api-server.ts";
import { MeasuredController } from "../burst/controller.ts";
import { sumOfMetric } from "../burst/plan.ts";
import { formatFigure, type Measurement, tenths } from "../figures.ts";
import { killedWithParent, memoryOfProcess, monitorProcess, shippedNodeCommand, stopProcess } from "../processes.ts";
import { createCluster, nodeAddress, nodeName } from "./api-cluster.ts";
import type { MemoryScenario } from "./memory.ts";

const DURATION_MS = 90_000;
const SAMPLE_INTERVAL_MS = 50;
const METRICS_URL = "http://127.0.0.1:7473/metrics";
const READY_URL = "http://127.0.0.1:17473/readyz";

const [cluster = "", scenario = ""] = process.argv.slice(2);
const { name, size, workload }: MemoryScenario = JSON.parse(scenario);

async function createInterface(): Promise<void> {
  await runOrThrow(["ip", "link", "add", "eth0", "up", "type", "veth", "peer", "name", "peer0"]);
  await runOrThrow(["ip", "link", "set", "peer0", "up"]);
  await runOrThrow(["ip", "address", "add", `${nodeAddress(0)}/16`, "dev", "eth0"]);
}

/** A speaker that is stuck would use little memory. */
async function checkSpeaker(): Promise<void> {
  const ready = await fetch(READY_URL);
  if (!ready.ok) throw new Error(`the speaker is not ready: ${await ready.text()}`);
  const held = sumOfMetric(await (await fetch(METRICS_URL)).text(), "berth_speaker_addresses_held");
  if (held !== workload.layer2Services)
    throw new Error(`the speaker announces ${held} of ${workload.layer2Services} addresses`);
}

async function measureSpeaker(kubeconfig: string): Promise<Measurement> {
  const program = [...shippedNodeCommand("speaker"), join(nativeRootFs, appDirectory, "speaker.js")];
  const [command = "", ...args] = killedWithParent([...program, "--kubeconfig", kubeconfig]);
  const pod = { NODE_NAME: nodeName(0), POD_NAME: "bench", POD_UID: crypto.randomUUID() };
  const speaker = spawn(command, args, { env: { ...imageEnvironment, ...pod, PATH: process.env["PATH"] } });
  const readPid = monitorProcess("the speaker", speaker);
  try {
    const samples: number[] = [];
    const endMs = performance.now() + DURATION_MS;
    while (performance.now() < endMs) {
      await sleep(SAMPLE_INTERVAL_MS);
      samples.push(memoryOfProcess(readPid()).anon);
    }
    await checkSpeaker();
    return { samples: samples.slice(-1), also: { peak: tenths(Math.max(...samples)) } };
  } finally {
    await stopProcess(speaker);
  }
}

await prepareNamespace();
await createInterface();
const server = await ApiServer.start(cluster);
let controller: MeasuredController | undefined;
try {
  const api = createKubeApi({ config: loadKubeConfig(server.adminKubeconfig), userAgent: "bench" });
  await createCluster(api, size, workload);
  controller = MeasuredController.start(server);
  await controller.settled(workload.layer2Services);
  console.log(formatFigure({ name, unit: "MiB", ...(await measureSpeaker(server.speakerKubeconfig)) }));
} finally {
  await controller?.stop();
  await server.stop();
}
process.exit(0);
