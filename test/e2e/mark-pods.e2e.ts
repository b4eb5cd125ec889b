/** What markPodsNotReady does to pods. The fault matrix's dead-node rows measure what clients see. */
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeAll, expect, test } from "@jest/globals";
import { MARK_PODS_CONFIG_MAP } from "../../lib/model/dead-nodes.ts";
import { CliRunner } from "../cli/program.ts";
import { isPodReady, type PodObject } from "./api-objects.ts";
import { berthNamespace, MARK_PODS } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { backend, manualPool } from "./manifests.ts";
import { setMarkScope } from "./mark-scope.ts";

const ns = "mark-pods";

const { lab, berth, tenant, onCleanUp } = useTenant(ns);
let program: CliRunner;
/** Runs no controller. */
let victim: string;
let others: readonly string[];

beforeAll(async () => {
  program = await CliRunner.build();
  others = await berth.controllerNodes();
  victim = lab.nodes.find(({ name }) => !others.includes(name))?.name ?? "";
  const pair = [victim, others[0] ?? ""];
  const apps = { web: pair, exempt: pair, single: [victim] };
  await berth.apply(manualPool(ns, ["10.99.0.50-10.99.0.59"]));
  for (const [app, nodes] of Object.entries(apps))
    await berth.apply(backend(app, nodes, ns), tenant.serviceManifest(app, ns, { app }));
  for (const [app, spec] of Object.entries({ internal: {}, headless: { clusterIP: "None" } })) {
    const options = { app, type: "ClusterIP", spec } as const;
    await berth.apply(backend(app, pair, ns), tenant.serviceManifest(app, undefined, options));
    await berth.rollout(app, ns);
  }
  await tenant.annotate("exempt", "berth.dev/mark-pods-not-ready=false");
  for (const app of Object.keys(apps)) {
    await berth.rollout(app, ns);
    await berth.expectReachable(await tenant.address(app));
  }
}, 600_000);

afterEach(() => lab.heal());

onCleanUp(async () => {
  await berth.setMarkPods(MARK_PODS);
  await program.remove();
});

/** Waits until the pods that are not ready belong to exactly these Deployments. */
async function untilNotReady(...apps: readonly string[]): Promise<void> {
  const check = async () => {
    const { items } = await lab.get<{ items: PodObject[] }>(`/api/v1/namespaces/${ns}/pods`);
    const notReady = items.filter((pod) => !isPodReady(pod)).map(({ metadata }) => metadata.name.split("-")[0]);
    expect(notReady).toEqual(apps);
  };
  await lab.eventually(`the pods that are not ready to be [${apps.join()}]`, check, { timeoutMs: 25_000 });
}

async function markEvents(): Promise<readonly string[]> {
  const path = `/api/v1/namespaces/${ns}/events?fieldSelector=reason%3DMarkedNotReady`;
  return (await lab.get<{ items: { message: string }[] }>(path)).items.map(({ message }) => message);
}

/** The sum of a counter over both replicas. */
async function counted(metric: string): Promise<number> {
  let sum = 0;
  for (const pod of await berth.pods("controller")) {
    const metrics = await berth.controllerMetrics(pod);
    sum += Number(new RegExp(`^${metric} (\\d+)`, "m").exec(metrics)?.[1] ?? 0);
  }
  return sum;
}

test("without the permission, marks nothing, and doctor says what to apply", async () => {
  await berth.setMarkPods(false);
  await berth.kubectl("-n", berthNamespace, "create", "configmap", MARK_PODS_CONFIG_MAP);
  const doctor = async () => {
    expect((await berth.cli("c1", ["doctor"], program.path)).stdout).toContain(
      "deploy/optional/mark-pods-not-ready.yaml",
    );
  };
  await lab.eventually("doctor to name the manifest", doctor, { everyMs: 1_000 });
  await lab.pullCable(victim);
  await sleep(4_000);
  await lab.plugCable(victim);
  expect(await markEvents()).toEqual([]);
}, 120_000);

test("marks only the pods that it may, and undoes that if their kubelet does not", async () => {
  await berth.setMarkPods(true);
  await lab.stopProgram(`kubelet-${victim}`);
  try {
    await lab.pullCable(victim);
    await untilNotReady("web");
    await lab.plugCable(victim);
    await untilNotReady();
  } finally {
    lab.startProgram(`kubelet-${victim}`);
  }
  expect(await markEvents()).toEqual([expect.stringContaining(`node ${victim} seems dead`)]);
  expect(await counted("berth_pods_marked_not_ready_total")).toBeGreaterThan(0);
  expect(await counted("berth_pod_marks_undone_total")).toBeGreaterThan(0);
}, 180_000);

test("marks the pods of a node that still reaches the API server at most once, and briefly", async () => {
  await berth.setMarkPods(true);
  const before = (await markEvents()).length;
  await lab.partition([victim], others);
  await sleep(20_000);
  await untilNotReady();
  expect((await markEvents()).length).toBeLessThanOrEqual(before + 1);
}, 120_000);

test("with the scope all, marks a ClusterIP Service's pod but no headless one's, and undoes that in any scope", async () => {
  await berth.setMarkPods(true);
  // The speakers must first withdraw their reports from any earlier fault.
  await berth.untilLeasesRenewed(Date.now() + 3_000);
  try {
    await setMarkScope(berth, "all");
    await lab.stopProgram(`kubelet-${victim}`);
    try {
      await lab.pullCable(victim);
      await untilNotReady("internal", "web");
      await setMarkScope(berth, "berth");
      await untilNotReady("internal", "web");
      await lab.plugCable(victim);
      await untilNotReady();
    } finally {
      lab.startProgram(`kubelet-${victim}`);
    }
  } finally {
    await setMarkScope(berth, "berth");
  }
}, 180_000);
