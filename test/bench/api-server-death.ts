/**
 * `api-server-death/…`: one of three servers loses its cable. Measures the time from when the others accept a new
 * Service until it has its address. The Service is sent as soon as any write succeeds. In `leader-survives`, Berth's
 * active controller runs on another node. In `leader-dies`, it runs on the dead one.
 * In six of each row's ten runs, the dead server is etcd's leader.
 *
 * The controllers are replaced before each run, so that their connections are spread over all three servers again.
 */
import { createKubeApi } from "../../lib/kube/client.ts";
import { loadKubeConfig } from "../../lib/kube/kubeconfig.ts";
import type { Json } from "../../lib/model/decode.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { type Berth, berthNamespace } from "../e2e/berth.ts";
import { pool, service } from "../e2e/manifests.ts";
import { moveEtcdLeader } from "../lab/cluster/etcd.ts";
import { findEtcdLeader } from "./dead-node/outage.ts";
import { formatFigure, runs } from "./figures.ts";
import { inSharedLab } from "./fixture.ts";

const GOALS_MS = { "api-server-death/leader-survives": 5_000, "api-server-death/leader-dies": 15_000 };
export const apiServerDeathNames: readonly string[] = Object.keys(GOALS_MS);

const DEFAULT_NAMESPACE = "/api/v1/namespaces/default";
const WAIT = { timeoutMs: 90_000, everyMs: 50 };

/** Tries a small write every 200 ms. Creates the Service once one succeeds, and resolves with both times. */
async function createWhenPossible({ lab }: Berth, name: string): Promise<{ writtenMs: number; createdMs: number }> {
  const api = createKubeApi({ config: loadKubeConfig(lab.kubeconfigPath), userAgent: "bench" });
  const accepted = Promise.withResolvers<number>();
  const tryWrite = (): void => {
    api.create(`${DEFAULT_NAMESPACE}/configmaps`, { metadata: { generateName: "write-" } }).then(
      () => accepted.resolve(performance.now()),
      () => {},
    );
  };
  const retries = setInterval(tryWrite, 200);
  const deadline = setTimeout(() => accepted.reject(new Error("the API servers accept no writes")), WAIT.timeoutMs);
  tryWrite();
  const writtenMs = await accepted.promise.finally(() => {
    clearInterval(retries);
    clearTimeout(deadline);
  });
  const create = () =>
    api.create(`${DEFAULT_NAMESPACE}/services`, service(name) as Json, { timeoutMs: 3_000 }).catch((thrown) => {
      const { code, message } = BerthError.from(thrown);
      console.error(`bench: ${name}: ${message}`);
      return code === "conflict" ? null : undefined;
    });
  await lab.waitUntil("the Service to be created", async () => (await create()) !== undefined, WAIT);
  api.closeConnections();
  return { writtenMs, createdMs: performance.now() };
}

async function untilAllServersServe({ lab }: Berth): Promise<void> {
  const path = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes";
  const isServing = async (name: string) =>
    (await lab.exec(name, ["nft", "list", "table", "ip", "kube-proxy"])).stdout.match(/dnat to \S+:6443/g)?.length ===
    3;
  const check = async () =>
    (await lab.get<{ endpoints: unknown[] }>(path)).endpoints.length === 3 &&
    (await Promise.all(lab.nodes.map(({ name }) => isServing(name)))).every(Boolean);
  await lab.waitUntil("kube-proxy to use all three servers", check, { ...WAIT, everyMs: 500 });
}

async function measureRun(berth: Berth, run: number, leaderDies: boolean): Promise<number> {
  const { lab } = berth;
  await untilAllServersServe(berth);
  const names = (await berth.pods("controller")).map(({ metadata }) => metadata.name);
  await berth.kubectl("-n", berthNamespace, "delete", "pod", ...names);
  const [active] = await berth.controllerNodes();
  const others = lab.servers.map(({ name }) => name).filter((name) => name !== active);
  const victim = leaderDies ? active : (others[run % 2] ?? "");
  const etcdRole = run % 4 < 2 ? "leader" : "follower";
  const survivor = lab.servers.find(({ name }) => name !== victim)?.name ?? "";
  await moveEtcdLeader(lab.host(await findEtcdLeader(lab)), lab.host(etcdRole === "leader" ? victim : survivor));
  const name = `new-${leaderDies ? "dies" : "survives"}-${run}`;
  await lab.pullCable(victim);
  const pulledMs = performance.now();
  try {
    const { writtenMs, createdMs } = await createWhenPossible(berth, name);
    await lab.waitUntil("an address", async () => (await berth.ingress(name)).length > 0, WAIT);
    const waitedMs = performance.now() - createdMs;
    const [written, created, waited] = [writtenMs - pulledMs, createdMs - pulledMs, waitedMs].map(Math.round);
    const times = `first write after ${written} ms, Service after ${created} ms, waited ${waited} ms`;
    console.error(`bench: ${name}: etcd's ${etcdRole} died, ${times}`);
    return waitedMs;
  } finally {
    await lab.plugCable(victim);
    const isReady = async () =>
      (await lab.exec(victim, [lab.toolsPath, "get", "http://127.0.0.1:2379/health"])).stdout.includes('"true"');
    await lab.waitUntil(`etcd on ${victim} to be healthy`, isReady, { ...WAIT, everyMs: 500 });
    await berth.untilLeasesRenewed(Date.now());
  }
}

export async function measureApiServerDeath(chosen: ReadonlySet<string>): Promise<void> {
  const rows = Object.entries(GOALS_MS).filter(([name]) => chosen.has(name));
  const measure = async (berth: Berth): Promise<void> => {
    await berth.install();
    await berth.apply(pool("new-services", ["10.99.0.128/26"]));
    for (const [name, goalMs] of rows) {
      const samples: number[] = [];
      for (let run = 0; run < runs(10); run++) samples.push(await measureRun(berth, run, name.endsWith("-dies")));
      const broken = samples.filter((ms) => ms > goalMs).length;
      console.log(formatFigure({ name, unit: "ms", samples, also: { broken } }));
    }
    await berth.kubectl("delete", "service", "--field-selector=spec.type=LoadBalancer");
    await berth.kubectl("delete", "ippool", "new-services");
  };
  if (rows.length > 0) await inSharedLab(measure, { servers: 3 });
}
