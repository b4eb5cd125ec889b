/** Tests how BGP recovers when a speaker, a node, a router or the API server fails. */
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, beforeEach, expect, test } from "@jest/globals";
import { DEFAULT_LEASE_SECONDS } from "../../lib/model/lease-seconds.ts";
import { NamespaceProcess } from "../speaker/network/namespaces.ts";
import { target } from "./berth.ts";
import { ALL_NODES, useBgpNetwork } from "./bgp-network.ts";
import { useTenant } from "./fixture.ts";
import { backend, bgpPeer, manualPool, service } from "./manifests.ts";

const ns = "bgp-recovery";
const routed = { namespace: ns, app: "web", annotations: { "berth.dev/pool": "routed" } };
const PEERS = ["router", "bird"];
const LAYER2_ADDRESS = "10.99.0.231";

const fixture = useTenant(ns);
const { lab, berth, tenant } = fixture;
const network = useBgpNetwork(fixture);
let addresses: readonly string[];

beforeAll(async () => {
  await berth.apply(
    backend("web", ["n3"], ns),
    service("web", { ...routed, families: "RequireDualStack" }),
    manualPool(ns, [`${LAYER2_ADDRESS}/32`]),
    service("layer2", { ...routed, annotations: { "berth.dev/pool": ns } }),
  );
  await berth.rollout("web", ns);
  addresses = await tenant.addresses("web", 2);
}, 600_000);

beforeEach(async () => {
  await untilSessions("3/3");
  await network.untilNextHops(addresses, ALL_NODES);
  for (const address of addresses)
    await berth.waitUntilReachable("remote", target(address), { paths: ALL_NODES.length });
}, 120_000);

async function untilSessions(sessions: string): Promise<void> {
  for (const name of PEERS) await network.untilPeerStatus(name, { sessions });
}

/** Returns a sample of n1's speaker for its session with FRR, or NaN if there is none. */
async function metric(name: string, labels = ""): Promise<number> {
  const metrics = await berth.speakerMetrics("n1");
  const series = `berth_speaker_bgp_${name}{peer="router",address="${lab.controlPlane.ipv4}"${labels}} `;
  return Number(metrics.split(series)[1]?.split("\n")[0]);
}

test("a router resets its sessions, stops and returns, and status, events and metrics follow", async () => {
  const gauges = async () => ({ up: await metric("session_up"), routes: await metric("routes") });
  expect(await gauges()).toEqual({ up: 1, routes: addresses.length });
  for (const direction of ["sent", "received"])
    for (const type of ["open", "keepalive", "update"])
      expect(await metric("messages_total", `,direction="${direction}",type="${type}"`)).toBeGreaterThan(0);

  const changes = await network.routeChanges(addresses, async () => {
    await network.router("frr").command("clear bgp *");
    await lab.waitUntil(
      "the reset to be counted",
      async () => (await metric("session_downs_total", ',reason="Notification"')) === 1,
    );
    await untilSessions("3/3");
    await network.untilNextHops(addresses, ALL_NODES);
    await network.restartRouter("frr", async () => {
      const downSessions = ALL_NODES.map((node) => ({ node, reason: "Refused" }));
      await network.untilPeerStatus("router", { sessions: "0/3", downSessions });
      expect(await gauges()).toEqual({ up: 0, routes: 0 });
      expect(await berth.events("router", "SessionDown")).not.toEqual([]);
    });
    await network.untilNextHops(addresses, ALL_NODES);
  });
  expect(changes.bird).toEqual([]);
  expect(await gauges()).toEqual({ up: 1, routes: addresses.length });
});

test("a killed speaker restarts without a route change", async () => {
  await berth.refreshSpeaker("n1");
  await untilSessions("3/3");
  const drops = network.sessionDrops;
  await network.expectNoRouteChange(addresses, () =>
    network.expectNoConnectionLost(addresses, async () => {
      await lab.kill({ node: "n1", pod: await berth.speakerOn("n1") });
      // The routers drop what the new speaker has not announced again after the default restartSeconds.
      await sleep(17_000);
    }),
  );
  expect(network.sessionDrops).toEqual(drops.map((count) => count + 1));
});

test("a speaker that is frozen past the hold time loses its routes, and then announces only current ones", async () => {
  await berth.apply(service("before", routed));
  const before = await tenant.address("before");
  await network.untilNextHops([before], ALL_NODES);
  const speaker = { node: "n2", pod: await berth.speakerOn("n2") };
  await network.expectNoConnectionLost(addresses, async () => {
    await lab.freeze(speaker);
    try {
      await berth.apply(service("after", routed));
      await berth.kubectl("-n", ns, "delete", "service/before");
      await network.untilNextHops(addresses, ["n1", "n3"]);
      await network.untilNextHops([before], []);
      await untilSessions("2/2");
    } catch (thrown) {
      await lab.thaw(speaker);
      throw thrown;
    }
    await network.expectNoRouteChange([before], async () => {
      await lab.thaw(speaker);
      await network.untilNextHops([...addresses, await tenant.address("after")], ALL_NODES);
    });
  });
});

test("a rebooted node announces again only once kube-proxy runs", async () => {
  const processes = await lab.processesOf({ node: "n2", pod: await berth.speakerOn("n2") });
  // The cable goes first, because a node that loses power closes no connection.
  await lab.pullCable("n2");
  await lab.killNodePrograms("n2");
  for (const { pid } of processes) process.kill(pid, "SIGKILL");
  try {
    await network.untilNextHops(addresses, ["n1", "n3"]);
    await untilSessions("2/2");
  } finally {
    await lab.restartNodePrograms("n2");
    await lab.stopProgram("kube-proxy-n2", "SIGKILL");
    await lab.plugCable("n2");
  }
  try {
    await untilSessions("3/3");
    // Give the node time to announce too early.
    await sleep(2_000);
    await network.untilNextHops(addresses, ["n1", "n3"]);
  } finally {
    lab.startProgram("kube-proxy-n2");
  }
  await network.untilNextHops(addresses, ALL_NODES);
  await berth.ready();
}, 240_000);

test("routers that flood, send garbage, stay silent or reset disturb neither layer 2 nor other sessions", async () => {
  await berth.holder(LAYER2_ADDRESS);
  await berth.waitUntilReachable("c1", target(LAYER2_ADDRESS));
  const faults = ["flood", "garbage", "silent", "reset"];
  const script = "test/speaker/network/fixtures/bgp-faulty-router.ts";
  const routers = new NamespaceProcess<{ name: string; notification?: string }>(lab.namespaceOf("c1"), script, []);
  const client = lab.connect("c1", target(LAYER2_ADDRESS), { everyMs: 50 });
  try {
    await routers.waitFor(({ name }) => name === "ready");
    const state = async () => ({ vips: await berth.snapshot(), drops: network.sessionDrops });
    const before = await state();
    const spec = { addresses: [lab.host("c1").ipv4] };
    await berth.apply(...faults.map((name, index) => bgpPeer(name, { ...spec, port: 1_790 + index })));
    await routers.waitFor(({ name, notification }) => name === "silent" && notification === "0400", 0, 30_000);
    await network.untilPeerStatus("flood", { sessions: "3/3" });
    await network.untilPeerStatus("garbage", { downSessions: ALL_NODES.map(() => ({ reason: "ProtocolError" })) });
    expect(await berth.replyingMacs(LAYER2_ADDRESS)).toHaveLength(1);
    expect((await client.finish()).errors).toEqual({});
    expect(await state()).toEqual(before);
  } finally {
    await Promise.all([routers.end(), client.process.stop()]);
    await berth.kubectl("delete", "--ignore-not-found", "bgpp", ...faults);
  }
});

// This comes last, because the kubelets and kube-proxy need up to a minute to reconnect.
test("without the API server, the routes stay, and a restarted router gets them again", async () => {
  await berth.apply(service("obsolete", routed));
  const obsolete = await tenant.address("obsolete");
  await network.untilNextHops([obsolete], ALL_NODES);
  const drops = network.router("frr").sessionDrops;
  const changes = await network.routeChanges(addresses, async () => {
    await lab.stopControlPlane();
    try {
      await sleep(2 * DEFAULT_LEASE_SECONDS * 1_000);
      await network.restartRouter("bird");
      await network.untilNextHops(addresses, ALL_NODES);
    } finally {
      await lab.startControlPlane();
    }
    // The speakers follow changes again.
    await berth.kubectl("-n", ns, "delete", "service/obsolete");
    await network.untilNextHops([obsolete], [], 90_000);
  });
  expect(changes.frr).toEqual([]);
  expect(network.sessionDrops).toEqual([drops, 0]);
}, 240_000);
