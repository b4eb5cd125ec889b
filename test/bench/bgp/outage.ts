/**
 * `bgp/outage/…`: how long an address has no route at each of four routers during a planned change. The times add up
 * every gap in a Service's IPv4 route, from `ip monitor route` (FRR, BIRD), `gobgp monitor` and OpenBGPD's update log.
 * The BGPPeers have restartSeconds 0, and the edit changes sourceInterface.
 *
 * Three nodes peer with all four routers at once, so the slowest router sets the duration: about 30 s for `edit`, 117 s
 * for `two-edits` and 40 s for `rollout`.
 *
 * With one announcing node on a loaded machine, the longest gap with FRR, BIRD and OpenBGPD 7.7 was 0.6 s for `edit`
 * and 0.7 s for `rollout` (three runs each), and 1.3 s for `two-edits` (one run). With GoBGP 3.10, it was 5.6 s, 5.7 s
 * and 11.1 s. OpenBGPD can reject a node for a minute after its second reset.
 */
import { type Figure, type Measurement, printFigures, runs } from "../figures.ts";
import { inSharedLab } from "../fixture.ts";
import { FourRouters } from "./four-routers.ts";

type Change = (routers: FourRouters) => Promise<void>;

const CHANGES: Readonly<Record<string, Change>> = {
  "bgp/outage/edit": (routers) => routers.editPeers(),
  "bgp/outage/rollout": (routers) => routers.rollOut(),
  // OpenBGPD rejects a neighbour for a minute after its second reset.
  "bgp/outage/two-edits": (routers) => routers.editPeers().then(() => routers.editPeers()),
};

export const outageNames: readonly string[] = Object.keys(CHANGES);

/**
 * A sample is the longest time of any router, for the Services that several nodes announce. The additional values, such
 * as `local.frr`, are the highest of any run. `durationMs` is how long the change took.
 */
async function measure(routers: FourRouters, change: Change): Promise<Measurement> {
  const samples: number[] = [];
  const also: Record<string, number> = {};
  const record = (name: string, value: number) => {
    also[name] = Math.max(also[name] ?? 0, value);
  };
  for (let run = 0; run < runs(1); run += 1) {
    await routers.connect();
    const startMs = Date.now();
    const outages = await routers.observe(() => change(routers));
    record("durationMs", Date.now() - startMs);
    samples.push(Math.max(...Object.values(outages.cluster), ...Object.values(outages.local)));
    for (const [service, times] of Object.entries(outages))
      for (const [kind, timeMs] of Object.entries(times)) record(`${service}.${kind}`, timeMs);
  }
  return { samples, also };
}

export async function measureOutages(chosen: ReadonlySet<string>): Promise<void> {
  const figures = Object.entries(CHANGES)
    .filter(([name]) => chosen.has(name))
    .map(
      ([name, change]): Figure<FourRouters> => ({ name, unit: "ms", measure: (routers) => measure(routers, change) }),
    );
  if (figures.length === 0) return;
  await inSharedLab(async (berth) => {
    const routers = new FourRouters(berth);
    try {
      await berth.install();
      await routers.createServices();
      await printFigures(figures, routers);
    } finally {
      await routers.remove();
    }
  });
}
