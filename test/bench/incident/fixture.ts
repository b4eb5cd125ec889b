/** A dual-stack Service and one with policy Local, a pod on every node, and Berth with the recommended settings. */
import { recommendedManifestPath } from "../../../scripts/deploy/manifest.ts";
import { untilAvoidDeadNodesIs, untilRulesAreGone } from "../../e2e/avoid-dead-nodes.ts";
import { type Berth, target } from "../../e2e/berth.ts";
import { manualPool, namespace, service } from "../../e2e/manifests.ts";
import { moveAndConfirm } from "../../e2e/move.ts";
import { startK3s, stopK3s } from "../../lab/cluster/k3s.ts";
import { BACKENDS, placePods, untilNodeReady } from "../dead-node/outage.ts";
import { Incident, type IncidentResult, NAMESPACE } from "./incident.ts";
import { type IncidentRow, NODES, SERVER } from "./rows.ts";

export async function setUpIncidents(berth: Berth): Promise<void> {
  await berth.install(recommendedManifestPath);
  const annotations = { "berth.dev/pool": NAMESPACE };
  await berth.apply(
    namespace(NAMESPACE),
    manualPool(NAMESPACE, ["10.99.0.246/31", "fd99::246/128"]),
    service(BACKENDS, { namespace: NAMESPACE, families: "RequireDualStack", annotations }),
    service("local", { namespace: NAMESPACE, policy: "Local", app: BACKENDS, annotations }),
  );
}

/** Leaves avoidDeadNodes on, to save a rollout. The next `berth.install()` turns it off. */
export async function cleanUpIncidents(berth: Berth): Promise<void> {
  await berth.deleteNamespaceAndWait(NAMESPACE);
  await berth.kubectl("delete", "ippool", NAMESPACE);
}

/** Returns the addresses once their holders announce them, and send requests to every pod. */
async function prepare(
  berth: Berth,
  { holder, ipv6Holder = holder, hasLocal }: IncidentRow,
): Promise<readonly string[]> {
  await Promise.all([placePods(berth, NODES, NAMESPACE), untilAvoidDeadNodesIs(berth, true)]);
  const cluster = await berth.addresses(BACKENDS, 2, NAMESPACE);
  const all = [...cluster, await berth.address("local", NAMESPACE)];
  const prepareAddress = async (address: string) => {
    await moveAndConfirm(berth, address, address.includes(":") ? ipv6Holder : holder);
    await berth.waitUntilReachable("c1", target(address), { paths: cluster.includes(address) ? NODES.length : 1 });
    // An entry that still leads to an earlier run's pod would fail a request with the same source port.
    await berth.deleteConntrackEntries(address);
  };
  await Promise.all(all.map(prepareAddress));
  return hasLocal ? all : cluster;
}

/** Throws if a node is still avoided long after the faults have cleared. */
async function recover({ berth, lab, undo }: Incident, row: IncidentRow): Promise<void> {
  await lab.heal();
  // A restart is quicker than the back-off of the agents' watches.
  if (row.interruptsApi) await Promise.all(NODES.filter((node) => node !== SERVER).map((node) => stopK3s(lab, node)));
  await Promise.all(NODES.map((node) => startK3s(lab, node)));
  await undo.disposeAsync();
  await Promise.all([berth.untilLeasesRenewed(Date.now()), ...NODES.map((node) => untilNodeReady(lab, node))]);
  await berth.ready();
  await untilRulesAreGone(lab);
}

export async function runIncident(berth: Berth, row: IncidentRow): Promise<IncidentResult> {
  const incident = new Incident(berth, await prepare(berth, row));
  try {
    await incident.startRequests();
    await row.run(incident);
    return await incident.finish();
  } finally {
    await incident.killClients();
    await recover(incident, row);
  }
}
