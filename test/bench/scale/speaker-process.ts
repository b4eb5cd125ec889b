/**
 * Measures one speaker, in a process of its own that has the shipped Node.js flags and --expose-gc. The arguments are
 * "events" or "growth", then the fields of a Shape. Prints one JSON line per Result.
 */
import type { SpeakerInput } from "../../../speaker/layer2/node/state.ts";
import { type Measurement, runs, tenths } from "../figures.ts";
import { Cluster, OWN_NODE, type Shape, worker } from "./speaker-cluster.ts";

export interface Result extends Measurement {
  readonly name: string;
  readonly unit: string;
}

const print = (result: Result): void => console.log(JSON.stringify(result));

async function repeat(count: number, measure: (index: number) => Promise<number>): Promise<number[]> {
  const samples: number[] = [];
  for (let index = 0; index < count; index++) samples.push(await measure(index));
  return samples;
}

async function measureEvents(shape: Shape): Promise<void> {
  const cluster = new Cluster(shape);
  print({ name: "start", unit: "ms", samples: [await cluster.start(shape.addresses)] });
  await cluster.wait(3_000);
  const peer = (index: number): string => `n${2 + (index % (shape.speakers - 1))}`;
  const frequent: Record<string, (index: number) => SpeakerInput> = {
    renewal: (index) => cluster.lease(peer(index)),
    label: (index) => cluster.node(peer(index), { labels: { unused: String(index) } }),
    "unrelated-slice": (index) => cluster.endpoints(index, `other/service-${index}`),
    "own-slice": (index) => cluster.endpoints(index % shape.addresses),
  };
  for (const [name, input] of Object.entries(frequent))
    print({
      name,
      unit: "us",
      samples: await repeat(runs(500), async (at) => 1_000 * (await cluster.step([input(at)]))),
    });
  const rare: Record<string, (index: number) => SpeakerInput> = {
    "speaker-update": (index) => cluster.handedOverLease(peer(index)),
    "not-ready": (index) => cluster.node(peer(index >> 1), { ready: index % 2 === 1 }),
  };
  for (const [name, input] of Object.entries(rare))
    print({ name, unit: "ms", samples: await repeat(2 * runs(3), (at) => cluster.step([input(at)], 300)) });
  // Measured after the changes, so that it includes anything that they leak.
  globalThis.gc?.();
  print({ name: "heap", unit: "MiB", samples: [process.memoryUsage().heapUsed / 2 ** 20] });
  await measureDeaths(cluster, shape);
}

/**
 * "death" lasts from the failure detector's verdict on a holder until this node has sent its worker the
 * addresses for which it is the successor. "lease-expiry" is the step in which the dead node's Lease expires.
 */
async function measureDeaths(cluster: Cluster, shape: Shape): Promise<void> {
  const inherited = Array.from({ length: shape.addresses }, (_, index) => index).filter((at) =>
    cluster.isSuccessor(at),
  );
  const victims = [...Map.groupBy(inherited, (index) => cluster.holder(index))].slice(0, runs(3));
  if (victims.length === 0) throw new Error(`${OWN_NODE} is the successor for no address. Use more addresses`);
  const [deaths, expiries]: [number[], number[]] = [[], []];
  for (const [node, indexes] of victims) {
    cluster.dead.add(node);
    const witnesses = { reachableVoters: 4, voters: 5, reachableNonVoters: 0, sinceLastReplyMs: 300 };
    const verdict = worker({ type: "verdict", node, interface: "eth0", kind: "gone", addresses: [], ...witnesses });
    deaths.push(await cluster.step([verdict]));
    const announced = new Set(cluster.speaker.state.table.map(({ address }) => address));
    if (!indexes.every((index) => announced.has(cluster.address(index))))
      throw new Error(`${OWN_NODE} did not take over the addresses of ${node}`);
    expiries.push(await cluster.wait(11_000));
  }
  print({ name: "death", unit: "ms", samples: deaths });
  print({ name: "lease-expiry", unit: "ms", samples: expiries });
}

/**
 * The total time to start with all addresses, and to create and then delete them one at a time, 500 events a second.
 */
async function totalsMs(shape: Shape): Promise<Record<"start" | "create" | "delete", number>> {
  const start = await new Cluster(shape).start(shape.addresses);
  const cluster = new Cluster(shape);
  await cluster.start(0);
  await cluster.wait(1_000);
  const forAll = async (events: (index: number) => readonly SpeakerInput[]): Promise<number> => {
    let totalMs = 0;
    for (let index = 0; index < shape.addresses; index++)
      for (const event of events(index)) totalMs += await cluster.step([event], 2);
    return totalMs;
  };
  const create = await forAll((at) => [cluster.endpoints(at), cluster.newAddress(at), cluster.heldAddress(at)]);
  const gone = (at: number): SpeakerInput => ({ type: "virtual-ip", name: cluster.address(at), vip: undefined });
  return { start, create, delete: await forAll((at) => [cluster.heldAddress(at, true), gone(at)]) };
}

async function measureGrowth(shape: Shape): Promise<void> {
  const small = { ...shape, addresses: shape.addresses / 10 };
  // The first run includes compiling, which would flatter the ratio.
  await totalsMs(small);
  const [tenth, all] = [await totalsMs(small), await totalsMs(shape)];
  for (const name of ["start", "create", "delete"] as const) {
    const tenthMs = tenth[name];
    const also = { tenthMs: tenths(tenthMs), allMs: tenths(all[name]) };
    print({ name, unit: "times", samples: [all[name] / tenthMs], also });
  }
}

const [mode, nodes, speakers, addresses, services] = process.argv.slice(2);
await (mode === "growth" ? measureGrowth : measureEvents)({
  nodes: Number(nodes),
  speakers: Number(speakers),
  addresses: Number(addresses),
  services: services as Shape["services"],
});
