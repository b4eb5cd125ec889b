/**
 * Disconnects a node that runs one of a Service's pods, and reconnects it. This works with any load balancer.
 *
 * A client sends requests to each Service, on new connections (clients.ts).
 * The kernel's timeouts are the defaults. The lab's pods have no TIME_WAIT (test/lab/cluster/node-config.ts).
 */
import { setTimeout as sleep } from "node:timers/promises";
import { isPodReady, type NodeObject, type PodObject } from "../../e2e/api-objects.ts";
import { type Berth, target } from "../../e2e/berth.ts";
import { backend } from "../../e2e/manifests.ts";
import type { Lab } from "../../lab/lab.ts";
import type { ConnectClient } from "../../lab/network/spawned.ts";
import { Clients } from "./clients.ts";
import type { NodeFault } from "./faults.ts";
import {
  countFailures,
  describeFailures,
  type Failures,
  type FaultTimes,
  resumedAfterMs,
  successStreakMs,
} from "./requests.ts";

/** The Deployment behind the Services. */
export const BACKENDS = "backends";
/** Longer than a request's timeout, so that the node's return rescues none of the first requests. */
export const SHORT_OUTAGE_MS = 15_000;
/** Shows failures that come late or never end. */
export const LONG_OUTAGE_MS = 150_000;
/** Kubernetes marks a Node as not ready after about 50 s. */
export const UNAIDED_OUTAGE_MS = 90_000;
/** Lets the failure detectors start to probe a new holder. */
export const WARM_UP_MS = 1_500;
/** How long requests go on once the returned node's pod serves. */
export const AFTER_RETURN_MS = 3_000;
const WAIT = { timeoutMs: 120_000, everyMs: 200 };

interface Outage<Name extends string> {
  readonly namespace: string;
  readonly victim: string;
  readonly client: string;
  /** `cluster` is the address of a Service with that traffic policy, whose requests reach every pod. */
  readonly addresses: Readonly<Record<Name | "cluster", string>>;
  /** How long the node stays disconnected. */
  readonly downMs: number;
  readonly fault?: NodeFault | undefined;
  /** The addresses through which a UDP flow and a TCP connection to the victim's pod are open. */
  readonly flowsTo?: readonly string[];
}

interface OutageResult<Name extends string> {
  readonly failures: Readonly<Record<Name | "cluster", Failures>>;
  /** When the node was reconnected, since the Unix epoch. */
  readonly reconnectedAt: number;
  /** From then until its pod was ready and served a request. */
  readonly returnMs: number;
  /** From then until the Node was Ready. After a short outage it still is. */
  readonly nodeReadyMs: number;
  /** From the fault until the last UDP flow, and the last TCP connection, had a reply from another pod; or 0. */
  readonly udpMs: number;
  readonly resetMs: number;
  /** Describes the first requests that failed after the return. */
  readonly errorsAfterReturn: readonly string[];
}

export function untilSucceeding(lab: Lab, clients: readonly ConnectClient[], forMs: number): Promise<true> {
  const probe = () => clients.every(({ results }) => successStreakMs(results) >= forMs) || undefined;
  return lab.waitFor(`requests to succeed for ${forMs} ms`, probe, WAIT);
}

/**
 * Returns the start of the first request that the victim's pod serves once it is ready. Until the victim's kube-proxy
 * has caught up, it may send requests to a pod that the other nodes avoid.
 */
async function untilVictimServes(lab: Lab, { namespace, victim }: Outage<never>, client: ConnectClient) {
  const path = `/api/v1/namespaces/${namespace}/pods?labelSelector=app%3D${BACKENDS}&fieldSelector=spec.nodeName%3D${victim}`;
  const isReady = async () => (await lab.get<{ items: PodObject[] }>(path)).items.some(isPodReady);
  await lab.waitUntil(`the pod on ${victim} to be ready`, isReady, WAIT);
  const readyAt = Date.now();
  const served = () => client.results.find(({ node, startMs }) => node === victim && startMs >= readyAt)?.startMs;
  return lab.waitFor(`the pod on ${victim} to serve a request`, served, WAIT);
}

/** Returns the time at which the Node was first seen Ready, or NotReady if `isReady` is false. */
export async function untilNodeReady(lab: Lab, node: string, isReady = true): Promise<number> {
  const matches = async () => {
    const { conditions } = (await lab.get<NodeObject>(`/api/v1/nodes/${node}`)).status;
    return conditions.some(({ type, status }) => type === "Ready" && status === "True") === isReady;
  };
  await lab.waitUntil(`${node} to be ${isReady ? "Ready" : "NotReady"}`, matches, WAIT);
  return Date.now();
}

/** Pulls the node's cable, and returns the times between which that happened. */
export async function pullAndTime(lab: Lab, node: string): Promise<Omit<FaultTimes, "returnMs">> {
  const beforeMs = Date.now();
  await lab.pullCable(node);
  return { beforeMs, afterMs: Date.now() };
}

export async function disconnect(
  lab: Lab,
  { victim, downMs, fault = {} }: Pick<Outage<never>, "victim" | "downMs" | "fault">,
): Promise<FaultTimes> {
  try {
    await fault.beforePull?.();
    // Varies the phase of the probes and Lease renewals.
    await sleep(Math.random() * 1_000);
    const pulled = await pullAndTime(lab, victim);
    await Promise.all([sleep(downMs), fault.afterPull?.()]);
    return { ...pulled, returnMs: Date.now() };
  } finally {
    await lab.plugCable(victim);
    await fault.afterPlug?.();
  }
}

export async function measureOutage<Name extends string = never>(
  lab: Lab,
  outage: Outage<Name>,
): Promise<OutageResult<Name>> {
  const { victim, client, addresses, flowsTo = [] } = outage;
  const clients = new Clients(lab);
  const named = new Map(
    Object.entries<string>(addresses).map(([name, address]) => [name, clients.connect(client, target(address))]),
  );
  const cluster = named.get("cluster") as ConnectClient;
  try {
    await untilVictimServes(lab, outage, cluster);
    await untilSucceeding(lab, [...named.values()], WARM_UP_MS);
    const open = (mode: "udp" | "stream") => Promise.all(flowsTo.map((to) => clients.connectToPodOn(victim, to, mode)));
    const [udp, streams] = await Promise.all([open("udp"), open("stream")]);
    const times = await disconnect(lab, outage);
    const reconnectedAt = times.returnMs;
    const [servedAt, readyAt] = await Promise.all([
      untilVictimServes(lab, outage, cluster),
      untilNodeReady(lab, victim),
    ]);
    await sleep(AFTER_RETURN_MS);
    await clients.stop([...named.values()]);
    const entries = [...named].map(([name, { results }]) => [name, countFailures(results, times)]);
    const [returnMs, nodeReadyMs] = [servedAt - reconnectedAt, readyAt - reconnectedAt];
    const [udpMs = 0, resetMs = 0] = [udp, streams].map((flows) =>
      Math.max(0, ...flows.map(({ results }) => resumedAfterMs(results, victim, times.beforeMs))),
    );
    const errorsAfterReturn = [...named].flatMap(([name, { results }]) =>
      describeFailures(results, reconnectedAt).map((text) => `${name}: ${text}`),
    );
    return {
      failures: Object.fromEntries(entries),
      reconnectedAt,
      returnMs,
      nodeReadyMs,
      udpMs,
      resetMs,
      errorsAfterReturn,
    };
  } finally {
    await clients.kill();
  }
}

/** Moves the pods to these nodes, one each, unless they are there already. */
export async function placePods(berth: Berth, nodes: readonly string[], namespace: string): Promise<void> {
  await berth.apply(backend(BACKENDS, nodes.toSorted(), namespace, { cpu: "250m" }));
  await berth.rollout(BACKENDS, namespace);
}

export function findEtcdLeader(lab: Lab): Promise<string> {
  const probe = async () => {
    for (const { name } of lab.servers) {
      const { stdout } = await lab.exec(name, [lab.toolsPath, "get", "http://127.0.0.1:2379/metrics"]);
      if (stdout.includes("\netcd_server_is_leader 1")) return name;
    }
    return undefined;
  };
  return lab.waitFor("etcd to have a leader", probe, WAIT);
}
