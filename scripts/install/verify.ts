/** Decides after the rollout whether `make install` may report that Berth is ready. */
import { observeCluster } from "../../cli/cluster/dead-nodes.ts";
import type { Snapshot } from "../../cli/cluster/snapshot.ts";
import type { Session } from "../../cli/connect/session.ts";
import { type ClusterEnvironment, runChecks } from "../../cli/doctor/checks.ts";
import { checkSpeakers } from "../../cli/doctor/speakers.ts";
import { formatList } from "../../cli/output/text.ts";
import { describeLeaseWait, findDhcpCauses } from "../../controller/view/dhcp.ts";
import { listRunningSpeakers } from "../../controller/view/view.ts";
import { items, type Json } from "../../lib/model/decode.ts";
import { readNftablesReport } from "../../lib/model/nftables-report.ts";
import { serviceKey } from "../../lib/model/service.ts";
import { instanceId, isSamePod } from "../../lib/model/speaker-lease.ts";
import { readSteeringReport } from "../../lib/model/steering.ts";
import { at, listComponent } from "./wait.ts";

const POLL_MS = 2_000;
/** A speaker looks for kube-proxy for a minute before it reports that there is none. */
const REPORT_MS = 90_000;
/** A new pool briefly lacks its DHCP leases or its IPv6 prefix. */
const SETTLE_MS = 20_000;

/** Whether the pod's own process, and not its predecessor, has reported on each feature that the pod has turned on. */
function hasReported(cluster: Snapshot, pod: Json): boolean {
  const podInstance = instanceId(`${at(pod, "metadata", "uid")}`, "");
  const lease = listRunningSpeakers(cluster).find(({ instance }) => isSamePod(instance, podInstance));
  if (lease === undefined) return false;
  const [steering, { working, problems }] = [readSteeringReport(lease), readNftablesReport(lease)];
  const isReported: Readonly<Record<string, boolean>> = {
    BERTH_AVOID_DEAD_NODES: Boolean(steering?.isWorking || steering?.problem),
    BERTH_KEEP_CONNECTIONS: working.includes("keepConnections") || problems.length > 0,
    BERTH_ANSWER_PING: working.includes("answerPing") || problems.length > 0,
  };
  const variables = items(at(items(at(pod, "spec", "containers"))[0], "env"));
  return !variables.some(
    (one) => /^(true|all)$/.test(`${at(one, "value")}`) && isReported[`${at(one, "name")}`] === false,
  );
}

/** doctor's findings about pools and DHCP leases. Other problems of a Service do not concern the installation. */
function findPoolProblems(cluster: Snapshot, environment: ClusterEnvironment) {
  const dhcp = findDhcpCauses(cluster);
  const withoutLease = cluster.services
    .filter(({ conditions }) => conditions.some(({ message }) => describeLeaseWait(message, dhcp) !== undefined))
    .map(({ meta }) => serviceKey(meta));
  return runChecks(cluster, { ...environment, isInstalled: true }).filter(
    ({ message, cause = message, affected = [] }) =>
      /^(IPPool \S+:|No IPPool found)/.test(cause) || affected.some(({ services }) => withoutLease.includes(services)),
  );
}

/** Waits for the speakers' reports, and returns each problem with its remedy. Nodes that are not Ready do not count. */
export async function verify(observer: Pick<Session, "api" | "sleep">, environment: ClusterEnvironment) {
  for (let waitedMs = 0; ; waitedMs += POLL_MS) {
    const cluster = await observeCluster(observer);
    const readyNodes = new Set(cluster.nodes.filter(({ ready }) => ready).map(({ meta }) => meta.name));
    const unreported = (await listComponent(observer.api, "v1", "pods", "speaker"))
      .filter((pod) => !hasReported(cluster, pod))
      .map((pod) => `${at(pod, "spec", "nodeName")}`)
      .filter((node) => readyNodes.has(node));
    const speakers = cluster.speakers.filter(({ node }) => readyNodes.has(node));
    const findings = [...findPoolProblems(cluster, environment), ...checkSpeakers({ ...cluster, speakers })];
    const problems = findings.filter(({ isGood }) => !isGood).map(({ message }) => message);
    const remedy = `Read the logs: kubectl -n ${cluster.namespace} logs --prefix -l app.kubernetes.io/component=speaker`;
    if (unreported.length > 0)
      problems.push(`No speaker has confirmed its settings on ${formatList(unreported)}. ${remedy}`);
    if (problems.length === 0 || waitedMs >= (unreported.length > 0 ? REPORT_MS : SETTLE_MS))
      return { cluster, problems };
    await observer.sleep(POLL_MS);
  }
}
