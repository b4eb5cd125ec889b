/**
 * Disconnects a node that runs one of a Service's pods, and reconnects it. This works with any load balancer.
 *
 * A client sends 50 requests a second to each Service, on new connections with a timeout of 1 s. The node returns as
 * soon as requests succeed again, but not before `downMs`.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { isPodReady, type NodeObject, type PodObject } from "../../e2e/api-objects.ts";
import { type Berth, target } from "../../e2e/berth.ts";
import { backend } from "../../e2e/manifests.ts";
import type { Lab } from "../../lab/lab.ts";
import { setSysctls } from "../../lab/network/network.ts";
import type { ConnectClient } from "../../lab/network/spawned.ts";
import { countFailures, type Failures, successStreakMs } from "./requests.ts";

/** The Deployment with the two pods. */
export const PAIR = "pair";
export const SHORT_OUTAGE_MS = 5_000;
const REQUEST_INTERVAL_MS = 20;
/** Lets the failure detectors start to probe a new holder. */
const WARM_UP_MS = 1_500;
/** A failure shows only after the request's timeout of 1 s, so this proves 2 s without one. */
const RECOVERED_MS = 3_000;
const WAIT = { timeoutMs: 120_000, everyMs: 200 };

interface Outage<Name extends string> {
  readonly namespace: string;
  readonly victim: string;
  readonly client: string;
  /** `cluster` is the address of a Service with that traffic policy, whose requests reach both pods. */
  readonly addresses: Readonly<Record<Name | "cluster", string>>;
  /** The node stays disconnected for this long, and until requests succeed again. */
  readonly downMs: number;
}

interface OutageResult<Name extends string> {
  readonly failures: Readonly<Record<Name | "cluster", Failures>>;
  /** When the node was reconnected, since the Unix epoch. */
  readonly reconnectedAt: number;
  /** From then until its pod was ready and served a request. */
  readonly returnMs: number;
  /** From then until the Node was Ready. After a short outage it still is. */
  readonly nodeReadyMs: number;
}

/**
 * A lost SYN leaves a conntrack entry that sends its source port to the dead pod for two minutes. One client reuses its
 * ports far sooner than the many clients that it stands for, so the entries must expire with their requests.
 */
async function withoutStaleSyns<T>(lab: Lab, run: () => Promise<T>): Promise<T> {
  const setTimeoutS = (seconds: string) =>
    Promise.all(
      lab.nodes.map(({ namespace }) =>
        setSysctls(namespace, { "netfilter/nf_conntrack_tcp_timeout_syn_sent": seconds }),
      ),
    );
  await setTimeoutS("1");
  return run().finally(() => setTimeoutS("120"));
}

function untilSucceeding(lab: Lab, clients: readonly ConnectClient[], forMs: number): Promise<true> {
  const probe = () => clients.every(({ results }) => successStreakMs(results) >= forMs) || undefined;
  return lab.waitFor(`requests to succeed for ${forMs} ms`, probe, WAIT);
}

/**
 * Returns the start of the first request that the victim's pod serves once it is ready. Until the victim's kube-proxy
 * has caught up, it may send requests to a pod that the other nodes avoid.
 */
async function untilVictimServes(lab: Lab, { namespace, victim }: Outage<never>, client: ConnectClient) {
  const path = `/api/v1/namespaces/${namespace}/pods?labelSelector=app%3D${PAIR}&fieldSelector=spec.nodeName%3D${victim}`;
  const isReady = async () => (await lab.get<{ items: PodObject[] }>(path)).items.some(isPodReady);
  await lab.waitUntil(`the pod on ${victim} to be ready`, isReady, WAIT);
  const readyAt = Date.now();
  const served = () => client.results.find(({ node, startMs }) => node === victim && startMs >= readyAt)?.startMs;
  return lab.waitFor(`the pod on ${victim} to serve a request`, served, WAIT);
}

/** Returns the time at which the Node was first seen Ready. */
async function untilNodeReady(lab: Lab, node: string): Promise<number> {
  const isReady = async () => {
    const { conditions } = (await lab.get<NodeObject>(`/api/v1/nodes/${node}`)).status;
    return conditions.some(({ type, status }) => type === "Ready" && status === "True");
  };
  await lab.waitUntil(`${node} to be Ready`, isReady, WAIT);
  return Date.now();
}

export function measureOutage<Name extends string = never>(
  lab: Lab,
  outage: Outage<Name>,
): Promise<OutageResult<Name>> {
  const { victim, client, addresses, downMs } = outage;
  return withoutStaleSyns(lab, async () => {
    const connect = (address: string) => lab.connect(client, target(address), { everyMs: REQUEST_INTERVAL_MS });
    const named = new Map(Object.entries<string>(addresses).map(([name, address]) => [name, connect(address)]));
    const clients = [...named.values()];
    const cluster = named.get("cluster") as ConnectClient;
    try {
      await untilVictimServes(lab, outage, cluster);
      await untilSucceeding(lab, clients, WARM_UP_MS);
      // Varies the phase of the probes and Lease renewals.
      await sleep(Math.random() * 1_000);
      const faultAt = Date.now();
      await lab.pullCable(victim);
      await sleep(downMs);
      await untilSucceeding(lab, clients, RECOVERED_MS);
      const reconnectedAt = Date.now();
      await lab.plugCable(victim);
      const [servedAt, readyAt] = await Promise.all([
        untilVictimServes(lab, outage, cluster),
        untilNodeReady(lab, victim),
      ]);
      await Promise.all(clients.map((one) => one.finish()));
      const entries = [...named].map(([name, { results }]) => [name, countFailures(results, faultAt, reconnectedAt)]);
      const [returnMs, nodeReadyMs] = [servedAt - reconnectedAt, readyAt - reconnectedAt];
      return { failures: Object.fromEntries(entries), reconnectedAt, returnMs, nodeReadyMs };
    } finally {
      await Promise.all([lab.plugCable(victim), ...clients.map(({ process }) => process.stop())]);
    }
  });
}

/** Moves the two pods to these nodes, unless they are there already. */
export async function placePair(berth: Berth, nodes: readonly string[], namespace: string): Promise<void> {
  await berth.apply(backend(PAIR, nodes.toSorted(), namespace, { cpu: "250m" }));
  await berth.rollout(PAIR, namespace);
}
