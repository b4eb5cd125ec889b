/** Puts the application behind Berth's addresses, and runs one outage of a row. */
import { setTimeout as sleep } from "node:timers/promises";
import { untilRulesAreGone } from "../../e2e/avoid-dead-nodes.ts";
import type { Berth } from "../../e2e/berth.ts";
import { pool } from "../../e2e/manifests.ts";
import { moveAndConfirm } from "../../e2e/move.ts";
import { Tenant } from "../../e2e/tenant.ts";
import { runOrThrow } from "../../lab/host/run.ts";
import type { LabNode } from "../../lab/plan.ts";
import { WATCHES_SURVIVE_MS } from "../dead-node/fixture.ts";
import { findEtcdLeader } from "../dead-node/outage.ts";
import { sum } from "../figures.ts";
import { ENTRIES, entryService, FAMILIES, NAMESPACE, nameOf, restartTraefik, TIERS } from "./application.ts";
import { measurePaths, type Path } from "./outage.ts";
import type { ApplicationResult, ApplicationRow } from "./rows.ts";

const BURST_MS = 3_000;
const AFTER_BURST_MS = 2_000;

/** Returns four paths for each IP family: to each tier, directly and through Traefik. */
export async function exposeApplication(berth: Berth): Promise<readonly Path[]> {
  const entries = FAMILIES.flatMap((family) =>
    ENTRIES.map((entry) => ({ name: `berth-${nameOf(entry, family)}`, entry, family })),
  );
  await berth.apply(
    pool("application", ["10.99.0.232/30", "fd99::230/126"]),
    ...entries.map(({ name, entry, family }) => entryService(name, entry, family)),
  );
  const paths = entries.flatMap(({ name, entry, family }) =>
    (entry === "traefik" ? TIERS : [entry]).map(async (tier) => ({
      name: `${entry === "traefik" ? "traefik-" : ""}${tier}/${family.toLowerCase()}`,
      address: await berth.address(name, NAMESPACE),
      host: nameOf(tier, family),
    })),
  );
  return Promise.all(paths);
}

/** While the pod is frozen, Traefik opens another connection for each request that depends on it. */
async function fillPool(tenant: Tenant, node: string): Promise<void> {
  const pod = { node, namespace: NAMESPACE, pod: (await tenant.podOn(node, "api")).name };
  await tenant.berth.lab.freeze(pod);
  await sleep(BURST_MS);
  await tenant.berth.lab.thaw(pod);
  await sleep(AFTER_BURST_MS);
}

/** Counts the open connections from a process's network namespace to the node's pods. */
async function countConnections(pid: number, { podCidr4, podCidr6 }: LabNode): Promise<number> {
  const filter = `( dst ${podCidr4} or dst [${podCidr6}] )`;
  const lines = await runOrThrow(["nsenter", `--target=${pid}`, "--net", "ss", "-Htn", "state", "established", filter]);
  return lines.split("\n").filter(Boolean).length;
}

export async function runApplicationRow(
  berth: Berth,
  paths: readonly Path[],
  row: ApplicationRow,
): Promise<ApplicationResult> {
  const { lab } = berth;
  const tenant = new Tenant(berth, NAMESPACE);
  await berth.untilLeasesRenewed(Date.now());
  await Promise.all([restartTraefik(berth, row.traefikFlags), berth.ready()]);
  const victim = row.victim === "leader" ? await findEtcdLeader(lab) : "n3";
  const addresses = new Set(paths.map(({ address }) => address));
  await Promise.all(
    [...addresses].map((address) => moveAndConfirm(berth, address, row.victim === "other" ? "n2" : victim)),
  );
  const survivors = lab.nodes.filter(({ name }) => name !== victim);
  const proxies = await Promise.all(survivors.map(({ name }) => tenant.podOn(name, "traefik")));
  let pooled = 0;
  const afterPull = async () => {
    pooled = sum(await Promise.all(proxies.map(({ process }) => countConnections(process.pid, lab.node(victim)))));
  };
  const fault = {
    afterPull,
    afterPlug: () => untilRulesAreGone(lab),
    ...(row.hasBurst && { beforePull: () => fillPool(tenant, victim) }),
  };
  const results = await measurePaths(berth, paths, { victim, downMs: WATCHES_SURVIVE_MS, fault });
  return { paths: results, pooled };
}
