/**
 * What clients and routers notice of planned changes. A sample is the number of new connections lost in one run.
 *
 * A client behind both routers opens 50 connections per second to each address, and keeps four open. Rehashing breaks
 * open connections and resets a few new ones, which do not count as lost. Rarely, one fails with "no route to host" and
 * does count: the handshake's last ACK is rehashed to a node that does not translate it, and loops until its TTL expires.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { DRAINED_ANNOTATION } from "../../../lib/model/node.ts";
import { target } from "../../e2e/berth.ts";
import { service } from "../../e2e/manifests.ts";
import { failuresOf } from "../../lab/network/spawned.ts";
import { type Measurement, runs, sum } from "../figures.ts";
import { type BgpFixture, nextHopOf, type PeerSpec, POOL } from "./fixture.ts";
import { longestMissingMs } from "./route-changes.ts";

type Change = (fixture: BgpFixture) => Promise<void>;

/** For each address. With several, ECMP is likely to put one on every node. */
const STREAMS = 4;
/** How long to wait for effects that a change should not have. */
const QUIET_MS = 1_000;

async function observe(fixture: BgpFixture, addresses: readonly string[], change: Change) {
  const { lab, routers } = fixture;
  const clients = addresses.map((address) => lab.connect("remote", target(address), { everyMs: 20 }));
  const streams = addresses.flatMap((address) =>
    Array.from({ length: STREAMS }, () =>
      lab.connect("remote", target(address, 9000), { mode: "stream", everyMs: 100 }),
    ),
  );
  await Promise.all([...clients, ...streams].map((client) => client.untilOk(3)));
  const dropsBefore = routers.map(({ router }) => router.sessionDrops);
  const startedAt = Date.now();
  await change(fixture);
  await fixture.untilConverged();
  await sleep(QUIET_MS);
  const summaries = await Promise.all(clients.map((client) => client.finish()));
  const streamSummaries = await Promise.all(streams.map((client) => client.finish()));
  const counts: Record<string, number> = {
    attempts: sum(summaries.map(({ attempts }) => attempts)),
    cut: sum(summaries.map((summary) => failuresOf(summary).cut)),
    streams: streams.length,
    brokenStreams: streamSummaries.filter(({ failed }) => failed > 0).length,
  };
  const nextHopsOf = (address: string) => lab.nodes.map((node) => nextHopOf(node, address));
  for (const [index, monitored] of routers.entries()) {
    const { kind, sessionDrops } = monitored.router;
    const changes = monitored.changesSince(startedAt).filter(({ address }) => addresses.includes(address));
    counts[`${kind}Resets`] = sessionDrops - (dropsBefore[index] ?? 0);
    counts[`${kind}RouteChanges`] = changes.length;
    counts[`${kind}MissingMs`] = longestMissingMs(changes, nextHopsOf);
  }
  const errors = summaries.map((summary) => failuresOf(summary).lost);
  const lost = sum(errors.flatMap((byError) => Object.values(byError)));
  if (lost > 0) console.error(`bench: lost connections to ${addresses.join(" and ")}: ${JSON.stringify(errors)}`);
  return { lost, counts };
}

/**
 * The additional values are the highest of any run. `cut` counts new connections that opened and then failed, and
 * `…MissingMs` is the longest time for which a route lacked a next hop.
 */
export async function measureDisruption(fixture: BgpFixture, peers: PeerSpec, change: Change): Promise<Measurement> {
  const addresses = await fixture.web();
  await fixture.setPeers(peers);
  for (const address of addresses)
    await fixture.berth.waitUntilReachable("remote", target(address), { paths: fixture.lab.nodes.length });
  const samples: number[] = [];
  const also: Record<string, number> = {};
  for (let run = 0; run < runs(1); run += 1) {
    const { lost, counts } = await observe(fixture, addresses, change);
    samples.push(lost);
    for (const [name, count] of Object.entries(counts)) also[name] = Math.max(also[name] ?? 0, count);
  }
  return { samples, also };
}

/** Drains and undrains each node in turn, with the annotation that `kubectl berth drain` sets. */
export async function drainEachNode(fixture: BgpFixture): Promise<void> {
  const addresses = await fixture.web();
  for (const node of fixture.lab.nodes) {
    const startedAt = Date.now();
    await fixture.berth.kubectl("annotate", "node", node.name, `${DRAINED_ANNOTATION}=`);
    await fixture.timeRoutes(addresses, startedAt, (route) => !route.nextHops.includes(nextHopOf(node, route.address)));
    await fixture.berth.kubectl("annotate", "node", node.name, `${DRAINED_ANNOTATION}-`);
    await fixture.untilConverged();
  }
}

export async function updateSpeakers(fixture: BgpFixture): Promise<void> {
  const { namespace, speakerDaemonSet } = fixture.product;
  await fixture.berth.kubectl("-n", namespace, "rollout", "restart", `daemonset/${speakerDaemonSet}`);
  await fixture.untilSpeakersReplaced();
}

async function untilFrrShows({ lab, routers: [frr] }: BgpFixture, command: string, text: string): Promise<void> {
  await lab.waitUntil(`FRR to show ${text}`, async () => (await frr.router.command(command)).includes(text));
}

/** Adds a community to the pool's routes, and removes it. */
export async function editCommunities(fixture: BgpFixture): Promise<void> {
  const [address] = await fixture.web();
  await fixture.berth.patchSpec(`ippool/${POOL}`, { bgp: { routes: [{ communities: ["64512:100"] }] } });
  await untilFrrShows(fixture, `show bgp ipv4 unicast ${address}`, "Community: 64512:100");
  await fixture.berth.patchSpec(`ippool/${POOL}`, { bgp: { routes: null } });
}

/** Creates another Service, and deletes it. */
export async function addService(fixture: BgpFixture): Promise<void> {
  const startedAt = Date.now();
  await fixture.berth.apply(service("added", { app: "web" }));
  await fixture.timeRoutes([await fixture.berth.address("added")], startedAt, () => true);
  await fixture.berth.kubectl("delete", "service", "added");
}

/** Changes the source interface of BIRD's sessions and changes it back. Each step must reset them, but not FRR's. */
export async function editOtherPeer(fixture: BgpFixture): Promise<void> {
  const [, { router: bird }] = fixture.routers;
  for (const sourceInterface of ["eth0", null]) {
    const drops = bird.sessionDrops + fixture.lab.nodes.length;
    await fixture.berth.patchSpec("bgpp/bird", { sourceInterface });
    await fixture.lab.waitUntil("BIRD's sessions to be reset", () => bird.sessionDrops >= drops, {
      timeoutMs: 90_000,
    });
    await fixture.untilConverged();
  }
}
