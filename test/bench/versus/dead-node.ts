/**
 * `versus/dead-node/NODE`: the failed requests when the announcing node dies for 150 s with one of three pods. The node is
 * an agent, the only server, or etcd's leader among three servers. Berth has avoidDeadNodes, and MetalLB has no such
 * setting. Both run in the same lab at once, each with a Service for the same pods, so they meet the very same fault.
 */
import { setAvoidDeadNodes } from "../../e2e/avoid-dead-nodes.ts";
import { type Berth, berthNamespace, target } from "../../e2e/berth.ts";
import { service } from "../../e2e/manifests.ts";
import { announcingNode, moveAddress } from "../../e2e/move.ts";
import { failureSamples } from "../dead-node/measure.ts";
import { BACKENDS, findEtcdLeader, LONG_OUTAGE_MS, measureOutage, placePods } from "../dead-node/outage.ts";
import type { Failures } from "../dead-node/requests.ts";
import { type Measurement, runs } from "../figures.ts";
import { inNewLab } from "../fixture.ts";
import { berthProduct, metallbProduct, type Product } from "../products.ts";

/** How many nodes are servers. */
export const DEAD_NODE_LABS = {
  "dead-node/agent": 0,
  "dead-node/only-server": 1,
  "dead-node/leader-of-three": 3,
} as const;

type ByProduct<T> = Readonly<Record<Product["name"], T>>;

const namespace = "default";
const BACKEND_OPTIONS = { app: BACKENDS, ports: [80] };
const METALLB_ADDRESSES = 40;

async function installBoth(berth: Berth): Promise<void> {
  await berthProduct.install(berth, [{ name: "default", addresses: ["10.99.0.160/32"] }]);
  await berth.kubectl("-n", berthNamespace, "set", "env", "deployment/berth-controller", "BERTH_CLASS_LESS=false");
  await setAvoidDeadNodes(berth, true);
  await metallbProduct.install(berth, [
    { name: "default", addresses: [`10.99.0.201-10.99.0.${200 + METALLB_ADDRESSES}`] },
  ]);
}

/** MetalLB chooses the announcing node by a hash, so this creates Services until it chooses `node`. */
async function createMetallbService(berth: Berth, node: string): Promise<string> {
  for (let index = 0; index < METALLB_ADDRESSES; index += 1) {
    await berth.apply(service(`metallb-${index}`, BACKEND_OPTIONS));
    const address = await berth.address(`metallb-${index}`);
    if ((await announcingNode(berth, address)) === node) return address;
  }
  throw new Error(`MetalLB announces none of its ${METALLB_ADDRESSES} addresses from ${node}`);
}

async function measureOnce(berth: Berth): Promise<ByProduct<Failures>> {
  const { lab } = berth;
  await installBoth(berth);
  await placePods(
    berth,
    lab.nodes.map(({ name }) => name),
    namespace,
  );
  const victim = lab.servers.length > 0 ? await findEtcdLeader(lab) : "n3";
  await berth.apply(service("berth", { ...BACKEND_OPTIONS, spec: { loadBalancerClass: "berth.dev/l2" } }));
  const addresses = { cluster: await berth.address("berth"), metallb: await createMetallbService(berth, victim) };
  await moveAddress(berth, addresses.cluster, victim);
  for (const address of Object.values(addresses)) {
    await berth.waitUntilReachable("c1", target(address));
    const holder = await announcingNode(berth, address);
    if (holder !== victim) throw new Error(`${address} moved from ${victim} to ${holder} before the fault`);
  }
  const outage = { namespace, victim, client: "c1", addresses, downMs: LONG_OUTAGE_MS };
  const { failures } = await measureOutage<"metallb">(lab, outage);
  return { berth: failures.cluster, metallb: failures.metallb };
}

/** Each run has a new lab. */
export async function measureDeadNode(servers: number): Promise<ByProduct<Measurement>> {
  const all: ByProduct<Failures>[] = [];
  for (let run = 0; run < runs(1); run += 1)
    await inNewLab(async (berth) => void all.push(await measureOnce(berth)), servers);
  const samplesOf = (product: Product["name"]) => failureSamples(all.map((one) => one[product]));
  return { berth: samplesOf("berth"), metallb: samplesOf("metallb") };
}
