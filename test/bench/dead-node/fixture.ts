/** Services with the traffic policies Cluster and Local that select the same pods. */

import { setTimeout as sleep } from "node:timers/promises";
import { setAvoidDeadNodes, untilRulesAreGone } from "../../e2e/avoid-dead-nodes.ts";
import { type Berth, MARK_PODS, target } from "../../e2e/berth.ts";
import { namespace, pool, service } from "../../e2e/manifests.ts";
import { moveAndConfirm } from "../../e2e/move.ts";
import { untilNodeWatchesResume } from "../../e2e/node-watches.ts";
import { createRemoteSegment, ROUTER_HOSTS, removeRemoteSegment } from "../../lab/network/remote-segment.ts";
import { type MonitoredRouter, startRouter } from "../bgp/routers.ts";
import { findWrongStatuses } from "../matrix/announced.ts";
import { PodWatch, reviewMarks } from "../matrix/marks.ts";
import { berthProduct } from "../products.ts";
import { BACKENDS, findEtcdLeader, measureOutage, placePods, SHORT_OUTAGE_MS } from "./outage.ts";
import type { DeadNodeResult, DeadNodeRow } from "./rows.ts";

const ns = "dead-node";
/** A speaker that was disconnected lists everything again, and cannot take an address until it has finished. */
const RELIST_MS = 3_000;
/** After a longer outage, the victim's watches back off. */
export const WATCHES_SURVIVE_MS = 20_000;
/** The status is checked this long before the node returns, so that the check's ARP requests cannot help a client. */
const STATUS_CHECK_MS = 4_000;
const WAIT = { timeoutMs: 90_000, everyMs: 200 };

class DeadNodeFixture {
  readonly #berth: Berth;
  readonly #row: DeadNodeRow;
  #router: MonitoredRouter | undefined;
  #reconnectedAt = 0;
  #runs = 0;
  #areWatchesDown = false;

  constructor(berth: Berth, row: DeadNodeRow) {
    this.#berth = berth;
    this.#row = row;
  }

  async build(): Promise<void> {
    const berth = this.#berth;
    const isBgp = this.#row.victim === "bgp";
    const options = { namespace: ns, app: BACKENDS, annotations: { "berth.dev/pool": ns } };
    await berth.apply(
      namespace(ns),
      pool(ns, isBgp ? ["10.50.0.2/31"] : ["10.99.0.244/31", "fd99::244/128"], {
        autoAssign: false,
        ...(isBgp && { bgp: {} }),
      }),
      service("cluster", options),
      service("local", { ...options, policy: "Local" }),
      ...(this.#row.setting === "steered" ? [service("ipv6", { ...options, ipFamilies: ["IPv6"] })] : []),
    );
    if (isBgp) await this.#startRouter();
    await berth.setMarkPods(this.#row.setting === "marked");
    await setAvoidDeadNodes(berth, this.#row.setting === "steered");
    await berth.untilLayer2GroupIs(...(isBgp ? [] : berth.lab.nodes.map(({ name }) => name)));
  }

  async #startRouter(): Promise<void> {
    const { lab } = this.#berth;
    const host = lab.host(ROUTER_HOSTS.frr);
    await createRemoteSegment([host]);
    this.#router = await startRouter(lab, "frr");
    await this.#berth.apply(berthProduct.bgpPeer(ns, host.ipv4, { bfd: {} }));
  }

  /** Keeps the namespace, because the next row could not create it while it is being deleted. */
  async clear(): Promise<void> {
    const berth = this.#berth;
    await berth.kubectl("-n", ns, "delete", "service,deployment", "--all", "--cascade=foreground");
    const isFree = async () => (await berth.vips()).every(({ spec }) => spec.services[0]?.namespace !== ns);
    await berth.lab.waitUntil("the addresses to be free", isFree, WAIT);
    await berth.kubectl("delete", "--ignore-not-found", `ippool/${ns}`, `bgpp/${ns}`);
    await this.#router?.stop();
    if (this.#row.victim === "bgp") await removeRemoteSegment([berth.lab.host(ROUTER_HOSTS.frr)]);
    await this.#untilWatchesResume();
  }

  async #untilWatchesResume(): Promise<void> {
    if (this.#areWatchesDown) await untilNodeWatchesResume(this.#berth);
    this.#areWatchesDown = false;
  }

  /** The pods follow the controllers, which is quicker than placing those. */
  async #chooseNodes(): Promise<readonly [victim: string, ...survivors: string[]]> {
    const names = this.#berth.lab.nodes.map(({ name }) => name);
    const withPodsEverywhere = (victim: string) => [victim, ...names.filter((name) => name !== victim)] as const;
    const [active, standby] = await this.#berth.controllerNodes();
    if (this.#row.servers > 0) return withPodsEverywhere(await findEtcdLeader(this.#berth.lab));
    // The nodes take turns, because the holder, n1, probes only some of them itself.
    if (this.#row.nodes > 3) return withPodsEverywhere(`n${2 + (this.#runs % (names.length - 1))}`);
    if (this.#row.victim === "controller") return [active, standby];
    const third = names.find((name) => name !== active && name !== standby) ?? "";
    // The nodes take turns, because a speaker delays reconnecting if its BGP session fails repeatedly.
    return this.#row.victim === "bgp" && this.#runs % 2 === 1 ? [standby, third] : [third, standby];
  }

  async #untilRouted(router: MonitoredRouter, cluster: string, local: string): Promise<void> {
    const { lab } = this.#berth;
    const isRouted = async () => {
      const routes = await router.router.routes();
      const hasNextHops = routes[cluster]?.length === lab.nodes.length && routes[local]?.length === 2;
      return hasNextHops && (await router.sessionsUp("bfd")) === lab.nodes.length;
    };
    await lab.waitUntil("the router to have every route and BFD session", isRouted, WAIT);
  }

  async run(downMs: number): Promise<DeadNodeResult> {
    const berth = this.#berth;
    const { lab } = berth;
    await berth.ready();
    await berth.untilLeasesRenewed(this.#reconnectedAt + RELIST_MS);
    await this.#untilWatchesResume();
    const [victim, ...survivors] = await this.#chooseNodes();
    await Promise.all([placePods(berth, [victim, ...survivors], ns), berth.refreshSpeaker(victim)]);
    const [cluster, local] = await Promise.all([berth.address("cluster", ns), berth.address("local", ns)]);
    const addresses = {
      cluster,
      local,
      ...(this.#row.setting === "steered" && { ipv6: await berth.address("ipv6", ns) }),
    };
    const holder = this.#row.victim === "other" ? (survivors[0] ?? "") : victim;
    if (this.#router !== undefined) await this.#untilRouted(this.#router, cluster, local);
    else await Promise.all(Object.values(addresses).map((address) => moveAndConfirm(berth, address, holder)));
    const client = this.#router === undefined ? "c1" : "remote";
    await Promise.all(Object.values(addresses).map((address) => berth.waitUntilReachable(client, target(address))));
    this.#areWatchesDown = downMs > WATCHES_SURVIVE_MS;
    // A node that returns sooner keeps its connections.
    const hasFlows = this.#row.setting === "steered" && downMs >= SHORT_OUTAGE_MS;
    const flowsTo = hasFlows ? [cluster, addresses.ipv6 ?? ""] : [];
    const wrongStatuses: string[] = [];
    const checkStatuses = async () => {
      if (this.#router === undefined) wrongStatuses.push(...(await findWrongStatuses(berth, Object.values(addresses))));
    };
    const fault = this.#row.fault?.(berth, victim);
    const afterPull = async () => {
      // Without a server, the API may not accept writes. A shorter outage ends before the cluster has settled.
      const settles = this.#row.servers === 0 && downMs >= SHORT_OUTAGE_MS;
      await Promise.all([fault?.afterPull?.(), settles && sleep(downMs - STATUS_CHECK_MS).then(checkStatuses)]);
    };
    const outage = { namespace: ns, victim, client, addresses, downMs, flowsTo, fault: { ...fault, afterPull } };
    const watch = await PodWatch.start(lab);
    const { reconnectedAt, ...figures } = await measureOutage<"local">(lab, outage).finally(() => watch.stop());
    await untilRulesAreGone(lab);
    await checkStatuses();
    this.#reconnectedAt = reconnectedAt;
    this.#runs += 1;
    return { ...figures, wrongStatuses, ...reviewMarks(watch.changes, { node: victim, reconnectedAt }) };
  }
}

/** Runs a row once for each length of the outage, and yields each result. Berth must be installed, and have no other pool. */
export async function* runDeadNodeRow(
  berth: Berth,
  row: DeadNodeRow,
  outagesMs: readonly number[] = [row.downMs],
): AsyncGenerator<DeadNodeResult> {
  const fixture = new DeadNodeFixture(berth, row);
  try {
    await fixture.build();
    for (const downMs of outagesMs) yield await fixture.run(downMs);
  } finally {
    await fixture.clear();
  }
}

/** Call this after the last row. */
export async function cleanUpDeadNodeRows(berth: Berth): Promise<void> {
  await berth.kubectl("delete", "namespace", ns, "--ignore-not-found", "--wait=false");
  await berth.setMarkPods(MARK_PODS);
  await setAvoidDeadNodes(berth, false);
}
