/** `bgp/outage/…`: how long an address has no route at each of four routers during a planned change. */
import { Berth } from "../../e2e/berth.ts";
import { withLab } from "../../lab/shared.ts";
import { formatFigure, type Measurement, runs } from "../figures.ts";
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
  const changes = Object.entries(CHANGES).filter(([name]) => chosen.has(name));
  if (changes.length === 0) return;
  const { lab, release } = await withLab();
  const berth = new Berth(lab);
  const routers = new FourRouters(berth);
  try {
    await berth.install();
    await routers.createServices();
    for (const [name, change] of changes) {
      console.error(`bench: ${name}`);
      console.log(formatFigure({ name, unit: "ms", ...(await measure(routers, change)) }));
    }
  } finally {
    await routers.remove().finally(release);
  }
}
