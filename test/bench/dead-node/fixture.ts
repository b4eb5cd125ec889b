/** Two IPv4 Services, with the traffic policies Cluster and Local, that select the same two pods. */
import { MOVE_TO_ANNOTATION } from "../../../lib/model/virtual-ip.ts";
import { type Berth, MARK_PODS } from "../../e2e/berth.ts";
import { namespace, pool, service } from "../../e2e/manifests.ts";
import { untilNodeWatchesResume } from "../../e2e/node-watches.ts";
import { createRemoteSegment, ROUTER_HOSTS, removeRemoteSegment } from "../../lab/network/remote-segment.ts";
import { type MonitoredRouter, startRouter } from "../bgp/routers.ts";
import { PodWatch, reviewMarks } from "../matrix/marks.ts";
import { berthProduct } from "../products.ts";
import { measureOutage, PAIR, placePair, SHORT_OUTAGE_MS } from "./outage.ts";
import type { DeadNodeResult, DeadNodeRow } from "./rows.ts";

const ns = "dead-node";
/** A speaker that was disconnected lists everything again, and cannot take an address until it has finished. */
const RELIST_MS = 3_000;
const WAIT = { timeoutMs: 90_000, everyMs: 200 };

class DeadNodeFixture {
  readonly #berth: Berth;
  readonly #row: DeadNodeRow;
  #router: MonitoredRouter | undefined;
  #reconnectedAt = 0;
  #runs = 0;

  constructor(berth: Berth, row: DeadNodeRow) {
    this.#berth = berth;
    this.#row = row;
  }

  async build(): Promise<void> {
    const berth = this.#berth;
    const isBgp = this.#row.victim === "bgp";
    const options = { namespace: ns, app: PAIR, annotations: { "berth.dev/pool": ns } };
    await berth.apply(
      namespace(ns),
      pool(ns, [isBgp ? "10.50.0.2/31" : "10.99.0.244/31"], { autoAssign: false, ...(isBgp && { bgp: {} }) }),
      service("cluster", options),
      service("local", { ...options, policy: "Local" }),
    );
    if (isBgp) await this.#startRouter();
    await berth.setMarkPods(this.#row.markPods);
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
    // Only a short outage leaves the victim's connections to the API server open.
    if (!this.#row.markPods || this.#row.downMs > SHORT_OUTAGE_MS) await untilNodeWatchesResume(berth);
  }

  /** The pods follow the controllers, which is quicker than placing those. */
  async #chooseNodes(): Promise<readonly [victim: string, survivor: string]> {
    const [active, standby] = await this.#berth.controllerNodes();
    if (this.#row.victim === "controller") return [active, standby];
    const third = this.#berth.lab.nodes.find(({ name }) => name !== active && name !== standby)?.name ?? "";
    // The nodes take turns, because a speaker delays reconnecting if its BGP session fails repeatedly.
    return this.#row.victim === "bgp" && this.#runs % 2 === 1 ? [standby, third] : [third, standby];
  }

  async #move(address: string, node: string): Promise<void> {
    const berth = this.#berth;
    const request = async () => {
      const { metadata, status } = await berth.vip(address);
      if (status?.holder?.node === node) return true;
      const annotation = `${MOVE_TO_ANNOTATION}=${node}/${status?.holder?.epoch}`;
      await berth.kubectl("annotate", "--overwrite", "virtualip", metadata.name, annotation);
      return undefined;
    };
    await berth.lab.waitFor(`${address} to move to ${node}`, request, WAIT);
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

  async run(): Promise<DeadNodeResult> {
    const berth = this.#berth;
    const { lab } = berth;
    await berth.untilLeasesRenewed(this.#reconnectedAt + RELIST_MS);
    const [victim, survivor] = await this.#chooseNodes();
    await placePair(berth, [victim, survivor], ns);
    const [cluster, local] = await Promise.all([berth.address("cluster", ns), berth.address("local", ns)]);
    const holder = this.#row.victim === "other" ? survivor : victim;
    if (this.#router === undefined) await Promise.all([cluster, local].map((address) => this.#move(address, holder)));
    else await this.#untilRouted(this.#router, cluster, local);
    const client = this.#router === undefined ? "c1" : "remote";
    const outage = { namespace: ns, victim, client, addresses: { cluster, local }, downMs: this.#row.downMs };
    const watch = await PodWatch.start(lab);
    const { reconnectedAt, ...figures } = await measureOutage<"local">(lab, outage).finally(() => watch.stop());
    this.#reconnectedAt = reconnectedAt;
    this.#runs += 1;
    return { ...figures, ...reviewMarks(watch.changes, { node: victim, reconnectedAt }) };
  }
}

/** Runs a row `times` times, and yields each result. Berth must be installed, and have no other pool. */
export async function* runDeadNodeRow(berth: Berth, row: DeadNodeRow, times: number): AsyncGenerator<DeadNodeResult> {
  const fixture = new DeadNodeFixture(berth, row);
  try {
    await fixture.build();
    for (let run = 0; run < times; run += 1) yield await fixture.run();
  } finally {
    await fixture.clear();
  }
}

/** Call this after the last row. */
export async function cleanUpDeadNodeRows(berth: Berth): Promise<void> {
  await berth.kubectl("delete", "namespace", ns, "--ignore-not-found", "--wait=false");
  await berth.setMarkPods(MARK_PODS);
}
