/**
 * The actions of each soak test cycle, which run in random order. Each works with whatever state the Services and the
 * cluster are in.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { LEADER_LEASE } from "../../../lib/model/leader-lease.ts";
import { isSamePod } from "../../../lib/model/speaker-lease.ts";
import type { Random } from "../../../lib/runtime/random.ts";
import { type Berth, berthNamespace } from "../../e2e/berth.ts";
import { pool, service } from "../../e2e/manifests.ts";

export const ns = "bench-soak";
/** The name of the only backend that exists. */
export const SERVING = "web";
/** The node whose speaker is killed. The other speakers keep running. */
export const VICTIM = "n3";
const SERVICES = 30;
const CABLE_MS = 5_000;
const LEADER_MS = 30_000;
/** These are in no node's subnet, so the pool names the interface. */
const RANGES = ["10.99.8.0/25", "fd99:8::/121"];
const OTHER_RANGES = ["10.99.8.128/25", "fd99:8::80/121"];

interface Cycle {
  readonly berth: Berth;
  readonly random: Random;
  /**
   * Unique to this cycle, like the Services that use it. Reused names would hide state that leaks from deleted objects.
   */
  readonly pool: string;
}

const labels = { "berth.dev/bench": "burst" };
const l2 = { interfaces: ["eth0"] };
const numbers = Array.from({ length: SERVICES }, (_, index) => index);

export async function beginCycle({ berth, pool: name }: Cycle): Promise<void> {
  await berth.apply(pool(name, RANGES, { autoAssign: false, l2 }));
}

/**
 * Deletes what is left of the cycle, and waits until its addresses are released.
 * @param remaining how many addresses stay
 */
export async function endCycle({ berth, pool: name }: Cycle, remaining: number): Promise<void> {
  await berth.kubectl("-n", ns, "delete", "service", "-l", "berth.dev/bench=burst", "--timeout=120s");
  const free = async () => (await berth.vips()).length === remaining;
  await berth.lab.waitUntil("the addresses of the cycle to be free", free, { timeoutMs: 120_000, everyMs: 500 });
  await berth.kubectl("delete", "ippool", name, "--timeout=60s");
}

/** Every second Service has no endpoint. */
function burst({ berth, pool: name }: Cycle, policy: "Cluster" | "Local", port: number): Promise<void> {
  const one = (index: number): object =>
    service(`${name}-${index}`, {
      namespace: ns,
      labels,
      policy,
      ports: [port],
      families: "RequireDualStack",
      annotations: { "berth.dev/pool": name },
      app: index % 2 === 0 ? SERVING : "none",
    });
  return berth.apply(...numbers.map(one));
}

async function removeSome({ berth, random, pool: name }: Cycle): Promise<void> {
  const names = numbers.filter(() => random() < 0.5).map((index) => `${name}-${index}`);
  await berth.kubectl("-n", ns, "delete", "service", "--ignore-not-found", "--timeout=120s", `${name}-0`, ...names);
}

async function killSpeaker({ berth }: Cycle): Promise<void> {
  await berth.refreshSpeaker(VICTIM);
  await berth.lab.kill({ node: VICTIM, pod: await berth.speakerOn(VICTIM), namespace: berthNamespace });
}

async function pullCable({ berth, random }: Cycle): Promise<void> {
  const { lab } = berth;
  const node = lab.nodes[Math.floor(random() * lab.nodes.length)]?.name ?? VICTIM;
  await lab.pullCable(node);
  await sleep(CABLE_MS);
  await lab.plugCable(node);
}

/**
 * Freezes the leader until the other controller takes over, then resumes it as the standby. A new process would hide
 * the old one's leaks.
 */
async function forceLeaderChange({ berth }: Cycle): Promise<void> {
  const { lab } = berth;
  const path = `/apis/coordination.k8s.io/v1/namespaces/${berthNamespace}/leases/${LEADER_LEASE}`;
  const leader = async () => {
    const holder = (await lab.get<{ spec: { holderIdentity?: string } }>(path)).spec.holderIdentity ?? "";
    return (await berth.pods("controller")).find(({ metadata }) => isSamePod(holder, `${metadata.uid}/`));
  };
  const before = await lab.waitFor("a controller to become leader", leader);
  const pod = { node: before.spec.nodeName, pod: before.metadata.name, namespace: berthNamespace };
  await lab.freeze(pod);
  try {
    const other = async () => {
      const now = await leader();
      return now?.metadata.uid === before.metadata.uid ? undefined : now;
    };
    await lab.waitFor("the other controller to become leader", other, { timeoutMs: LEADER_MS });
  } finally {
    await lab.thaw(pod);
  }
}

const ACTIONS: Readonly<Record<string, (cycle: Cycle) => Promise<void>>> = {
  create: (cycle) => burst(cycle, "Cluster", 80),
  update: (cycle) => burst(cycle, "Local", 81),
  delete: removeSome,
  pool: ({ berth, pool: name }) => berth.apply(pool(name, OTHER_RANGES, { autoAssign: false, l2 })),
  speaker: killSpeaker,
  cable: pullCable,
  leader: forceLeaderChange,
};

/** Runs every action once in random order, and returns their names with the seconds that each took. */
export async function runActions(cycle: Cycle): Promise<readonly string[]> {
  const shuffled = Object.entries(ACTIONS)
    .map(([name, act]) => ({ name, act, at: cycle.random() }))
    .sort((a, b) => a.at - b.at);
  const durations: string[] = [];
  for (const { name, act } of shuffled) {
    const startedMs = performance.now();
    await act(cycle);
    durations.push(`${name} ${Math.round((performance.now() - startedMs) / 1_000)} s`);
  }
  return durations;
}
