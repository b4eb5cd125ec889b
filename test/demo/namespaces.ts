/**
 * The demo without kubelets: the lab's network, with kube-proxy, a speaker and a web server on each node. demo.ts runs
 * this as PID 1 of new namespaces, with the launcher of Kubernetes' programs as its argument.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseSpeakerLease, speakerLeaseName } from "../../lib/model/speaker-lease.ts";
import { readSteeringReport } from "../../lib/model/steering.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { REQUEST_TIMEOUT_MS, REQUESTS_PER_SECOND } from "../bench/dead-node/clients.ts";
import { berthNamespace } from "../e2e/berth.ts";
import { endpointSlice, readyNode } from "../lab/cluster/bare-cluster.ts";
import { runMain } from "../lab/host/main.ts";
import { eventually, inNamespace, runOrThrow, waitFor } from "../lab/host/run.ts";
import { batch, createNetwork, setCable } from "../lab/network/network.ts";
import { ConnectClient, Spawned } from "../lab/network/spawned.ts";
import { type LabNode, prefix } from "../lab/plan.ts";
import { heading, log, show } from "./common.ts";
import { reportRequests } from "./failover.ts";
import { plan, SmallCluster } from "./small-cluster.ts";

const BACKEND_PORT = 8080;
const OUTAGE_MS = 5_000;
const WAIT = { timeoutMs: 90_000, everyMs: 500 };
const AGENT = [process.execPath, join(import.meta.dirname, "http-agent.ts")];

const backendAddress = ({ podCidr4 }: LabNode): string => podCidr4.replace("0/24", "2");

async function startNode(cluster: SmallCluster, node: LabNode): Promise<void> {
  const { name, namespace } = node;
  await batch(namespace, [`address add ${backendAddress(node)} dev lo`]);
  // Some kernels do not let a user namespace set these timeouts.
  const timeouts = ["established", "close-wait"].map((state) => `--conntrack-tcp-timeout-${state}=0`);
  const programs = {
    backend: [...AGENT, "serve", `${BACKEND_PORT}`, name],
    "kube-proxy": [...cluster.api.proxyCommand(name, "nftables"), ...timeouts],
    speaker: cluster.berthCommand("speaker", [`--node-name=${name}`, "--avoid-dead-nodes=true"]),
  };
  for (const [program, argv] of Object.entries(programs)) cluster.startDaemon(`${program}-${name}`, argv, namespace);
}

function untilSteeringWorks(cluster: SmallCluster, { name }: LabNode): Promise<void> {
  const check = async () => {
    const json = await cluster.kubectl("get", "-n", berthNamespace, "lease", speakerLeaseName(name), "-o", "json");
    const lease = parseSpeakerLease(JSON.parse(json));
    const report = lease && readSteeringReport(lease);
    if (report?.isWorking !== true) throw new BerthError("os", report?.problem || "it is still starting");
  };
  return eventually(`the speaker of ${name}`, check, WAIT);
}

function waitForHolder(cluster: SmallCluster, address: string, except?: LabNode): Promise<LabNode> {
  const read = async () => {
    const [status] = await cluster.api.statuses([address]);
    return plan.nodes.find((node) => node !== except && node.name === status?.holder?.node);
  };
  return waitFor(`a holder of ${address}`, read, WAIT);
}

async function failover(cluster: SmallCluster, address: string): Promise<void> {
  heading("A client outside the cluster connects");
  log(`c1 opens ${REQUESTS_PER_SECOND} connections a second to http://${address}/, and waits up to 10 s for each`);
  const client = new ConnectClient(new Spawned(inNamespace(`${prefix}c1`, [...AGENT, "connect", address])));
  await client.untilOk(5 * REQUESTS_PER_SECOND, WAIT.timeoutMs);
  const servers = new Set(client.results.flatMap(({ node }) => node || []));
  log(`c1 gets responses from the web servers on ${[...servers].sort().join(", ")}`);
  await show(cluster, "get", "vip");
  const holder = await waitForHolder(cluster, address);
  heading(`Node failure: ${holder.name} announces ${address} and runs one of the web servers`);
  const beforeMs = Date.now();
  await setCable(holder, false);
  const afterMs = Date.now();
  log(`disconnected ${holder.name}; counting requests for ${OUTAGE_MS / 1_000} s`);
  await sleep(OUTAGE_MS);
  await client.process.stop("SIGTERM", 2 * REQUEST_TIMEOUT_MS);
  console.log(`${(await waitForHolder(cluster, address, holder)).name} has taken over ${address}:`);
  await show(cluster, "get", "vip");
  reportRequests(client, beforeMs, afterMs);
}

await runMain(async () => {
  if (process.pid !== 1) throw new BerthError("os", "this program needs its own namespaces; run make demo");
  // The network namespaces' names and the cluster's files go there, so they vanish even if this process is killed.
  await runOrThrow(["mount", "-n", "-t", "tmpfs", "tmpfs", "/run"]);
  process.env["TMPDIR"] = "/run";
  const cluster = new SmallCluster({ kubernetes: process.argv[2] ?? "", namespace: plan.controlPlane.namespace });
  await createNetwork(plan);
  const pods = plan.nodes.map((node) => ({ address: backendAddress(node), nodeName: node.name }));
  const nodes = plan.nodes.map(({ name, ipv4 }) => readyNode(name, ipv4));
  await cluster.start([...nodes, endpointSlice("hello", "IPv4", BACKEND_PORT, pods)]);
  log("starting three nodes, each with kube-proxy, a speaker, and a web server in place of a pod");
  for (const node of plan.nodes) await startNode(cluster, node);
  for (const node of plan.nodes) await untilSteeringWorks(cluster, node);
  await failover(cluster, await cluster.showService());
});
process.exit();
