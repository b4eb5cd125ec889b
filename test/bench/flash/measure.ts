/**
 * `flash`: what `leaseSeconds` saves and costs, on kine with three nodes. One lab measures the cluster without Berth,
 * with the default and with 40 s, in about 20 minutes. The idle figures come first, because faults disturb the
 * cluster for a while.
 *
 * Failover (5 runs), steering (2), planned moves (3), rollouts (2) and new Services (10) took about equally long with
 * both settings.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Berth } from "../../e2e/berth.ts";
import { backend } from "../../e2e/manifests.ts";
import { startLab } from "../../lab/lab.ts";
import { ApiClient } from "../api-client.ts";
import { berthProduct } from "../products.ts";
import { BACKEND, VersusFixture } from "../versus/fixture.ts";
import { measureCable, measureFirstReply } from "../versus/one-service.ts";
import { measureMove, measureRollout, measureSteered, measureSwitch } from "./changes.ts";
import { measureDatastore, measureIdleBerth } from "./idle.ts";
import { printResults } from "./results.ts";

export const FLASH = "flash";

const DEFAULT_SECONDS = 10;
const SLOW_SECONDS = 40;
/** Leaves out the addresses of the dead-node fixture's pool. */
const POOL = { name: "default", addresses: ["10.99.0.160-10.99.0.239"] };
/** No pod resolves a name, but without a name server the kubelets keep writing MissingClusterDNS events. */
const CLUSTER_DNS = ["10.96.0.10"];
/** Lets Kubernetes finish the writes of its start-up. */
const START_UP_MS = 20_000;

async function measureChanges(fixture: VersusFixture, setting: string): Promise<void> {
  printResults(setting, await measureFirstReply(fixture));
  printResults(setting, { "planned-move": await measureMove(fixture) });
  printResults(setting, { rollout: await measureRollout(fixture) });
  printResults(setting, await measureCable(fixture));
  printResults(setting, { steered: await measureSteered(fixture.berth) });
}

async function measureInLab(fixture: VersusFixture): Promise<void> {
  const { berth, lab } = fixture;
  const [usual, slow] = [`${DEFAULT_SECONDS}s`, `${SLOW_SECONDS}s`];
  const nodes = lab.nodes.map(({ name }) => name);
  await berth.apply(backend(BACKEND, nodes));
  await berth.rollout(BACKEND);
  await sleep(START_UP_MS);
  printResults("without-berth", await measureDatastore(lab));

  await berthProduct.install(berth, [POOL]);
  printResults(usual, await measureIdleBerth(fixture));

  printResults(slow, { switch: await measureSwitch(fixture, SLOW_SECONDS) });
  printResults(slow, await measureIdleBerth(fixture));
  await measureChanges(fixture, slow);

  printResults(usual, { switch: await measureSwitch(fixture, DEFAULT_SECONDS) });
  await measureChanges(fixture, usual);
}

export async function measureFlash(): Promise<void> {
  const lab = await startLab({ datastore: "kine", clusterDns: CLUSTER_DNS });
  const fixture = new VersusFixture(new Berth(lab), berthProduct, new ApiClient(lab.kubeconfigPath, 1));
  await measureInLab(fixture).finally(() => lab.stop());
}
