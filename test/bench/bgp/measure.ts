/**
 * `bgp/…`: Berth's BGP mode with real routers, and then MetalLB's. Each gets a lab of its own.
 *
 * Times come from `ip monitor route` on the slower router (for `routes`, on FRR), and include its processing.
 * `endpoint` starts when the EndpointSlice update is sent; with BIRD alone, both products take 12 ms or less. `routes`
 * resets one node's session while the others keep announcing. Its 1,000 routes, half of them IPv6, belong to Services
 * with handwritten EndpointSlices, which kube-proxy ignores. Memory is measured in new speaker pods after 30 s.
 *
 * The goals are 250 ms for `endpoint`, 500 ms for `dead/bfd-100`, 1.2 s for `dead/bfd-300`, 10 s for `dead/hold`, 1 s
 * for `routes`, 3 MiB of extra memory for announcing them, and no lost connection or needless reset.
 *
 * `drain` lost no new connection in ten runs, with zebra's --v6-rr-semantics, and each edit none in one. With graceful
 * restart (`update/graceful`, `update/bfd`), an upgrade changed no route and broke no connection. Rarely, the router's
 * rehashing makes a new connection fail with "no route to host": 4 in about 300,000 while nodes were drained
 * constantly.
 */
import { ApiClient } from "../api-client.ts";
import { type Figure, type Measurement, printFigures, runs } from "../figures.ts";
import { inNewLab } from "../fixture.ts";
import { memoryOf } from "../memory.ts";
import { berthProduct, metallbProduct, type Product } from "../products.ts";
import { measureDeadNode, measureEndpoint, measureManyRoutes } from "./convergence.ts";
import {
  addService,
  drainEachNode,
  editCommunities,
  editOtherPeer,
  measureDisruption,
  updateSpeakers,
} from "./disruption.ts";
import { BgpFixture, installWithBgpPool, type PeerSpec } from "./fixture.ts";
import { measureOutages, outageNames } from "./outage.ts";
import { createClientSegment, type MonitoredRouter, startRouter } from "./routers.ts";

type BgpFigure = Figure<BgpFixture>;

/** Half of what `memory/…` waits, to keep the run short. */
const SETTLE_MS = 30_000;

/** Measures new speaker processes, because the old ones keep memory that earlier figures needed. */
async function measureMemory(fixture: BgpFixture, peers: PeerSpec | undefined): Promise<Measurement> {
  await fixture.setPeers(peers);
  await fixture.many();
  const { namespace, componentLabel } = fixture.product;
  await fixture.berth.kubectl("-n", namespace, "delete", "pods", "-l", `${componentLabel}=speaker`);
  await fixture.untilSpeakersReplaced();
  await fixture.untilConverged();
  return memoryOf(fixture.berth, "speaker", SETTLE_MS);
}

function memory(name: string, peers: PeerSpec | undefined): BgpFigure {
  return { name, unit: "MiB", measure: (fixture) => measureMemory(fixture, peers) };
}

function deadNode(name: string, peers: PeerSpec, periodMs: number, times: number): BgpFigure {
  return { name, unit: "ms", measure: (fixture) => measureDeadNode(fixture, { peers, periodMs, times: runs(times) }) };
}

function disruption(name: string, change: (fixture: BgpFixture) => Promise<void>, peers: PeerSpec = {}): BgpFigure {
  return { name, unit: "lost connections", measure: (fixture) => measureDisruption(fixture, peers, change) };
}

/** In order: nothing deletes the Services of the figures with 1,000 routes. */
const BERTH_FIGURES: readonly BgpFigure[] = [
  { name: "bgp/memory/idle", unit: "MiB", measure: ({ berth }) => memoryOf(berth, "speaker", SETTLE_MS) },
  { name: "bgp/endpoint", unit: "ms", measure: measureEndpoint },
  disruption("bgp/drain", drainEachNode),
  disruption("bgp/edit/communities", editCommunities),
  disruption("bgp/edit/service", addService),
  disruption("bgp/edit/peer", editOtherPeer),
  disruption("bgp/update/graceful", updateSpeakers),
  disruption("bgp/update/withdraw", updateSpeakers, { restartSeconds: 0 }),
  disruption("bgp/update/bfd", updateSpeakers, { bfd: {} }),
  deadNode("bgp/dead/bfd-300", { bfd: {} }, 300, 5),
  deadNode("bgp/dead/bfd-100", { bfd: { intervalMs: 100 } }, 100, 5),
  deadNode("bgp/dead/hold", {}, 3_000, 3),
  memory("bgp/memory/unannounced", undefined),
  memory("bgp/memory/announced", {}),
  { name: "bgp/routes", unit: "ms", measure: measureManyRoutes },
  memory("bgp/memory/bfd", { bfd: {} }),
];

const METALLB_FIGURES: readonly BgpFigure[] = [
  { name: "bgp/metallb/endpoint", unit: "ms", measure: measureEndpoint },
  disruption("bgp/metallb/update", updateSpeakers),
  deadNode("bgp/metallb/dead", {}, 30_000, 1),
  { name: "bgp/metallb/routes", unit: "ms", measure: measureManyRoutes },
];

export const bgpNames: readonly string[] = [...BERTH_FIGURES, ...METALLB_FIGURES]
  .map(({ name }) => name)
  .concat(outageNames);

async function measureProduct(product: Product, figures: readonly BgpFigure[]): Promise<void> {
  if (figures.length === 0) return;
  await inNewLab(async (berth) => {
    const { lab } = berth;
    let frr: MonitoredRouter | undefined;
    let bird: MonitoredRouter | undefined;
    try {
      await installWithBgpPool(berth, product);
      await createClientSegment(lab);
      frr = await startRouter(lab, "frr");
      bird = await startRouter(lab, "bird");
      await printFigures(figures, new BgpFixture(berth, product, new ApiClient(lab.kubeconfigPath, 8), [frr, bird]));
    } finally {
      await Promise.all([frr?.stop(), bird?.stop()]);
    }
  });
}

export async function measureBgp(chosen: ReadonlySet<string>): Promise<void> {
  const isChosen = ({ name }: BgpFigure) => chosen.has(name);
  await measureProduct(berthProduct, BERTH_FIGURES.filter(isChosen));
  await measureProduct(metallbProduct, METALLB_FIGURES.filter(isChosen));
  await measureOutages(chosen);
}
