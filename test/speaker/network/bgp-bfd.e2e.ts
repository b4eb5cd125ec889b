/** BFD against FRR and BIRD. Each test has its own router and namespaces, and several run at once. Needs root. */
import { afterAll, beforeAll, describe, expect, jest, test } from "@jest/globals";
import type { ForwardingRouterKind, Router } from "../../lab/addons/routers.ts";
import { ensurePackages } from "../../lab/toolchain/packages.ts";
import { sessionConfig } from "../bgp/protocol/fixtures.ts";
import { BfdNetwork, type BfdProcess } from "./bfd-harness.ts";
import { eventually } from "./bgp-harness.ts";
import { removeNamespaces, run, sleep } from "./namespaces.ts";

jest.setTimeout(120_000);

const VIP = "203.0.113.1";
const BFD = { intervalMs: 300, multiplier: 3 };
const UP = { isEstablished: true, isBfdUp: true };
/** With these timers, only BFD can remove the routes of a failed node during a test. */
const configOf = (router: string) => sessionConfig(router, { holdSeconds: 180, restartSeconds: 180 });

interface Peering {
  /** Without it, the router accepts any node in 192.0.2.0/24. */
  readonly neighbour?: string;
  readonly isMultihop?: boolean;
}

const CONFIGS: Readonly<Record<ForwardingRouterKind, (peering: Peering) => string>> = {
  frr: ({ neighbour, isMultihop }) => `
router bgp 64500
 no bgp ebgp-requires-policy
 neighbor nodes peer-group
 neighbor nodes remote-as 64512
 neighbor nodes bfd
 ${isMultihop ? "neighbor nodes ebgp-multihop\n neighbor nodes update-source 198.51.100.9" : ""}
 ${neighbour ? `neighbor ${neighbour} peer-group nodes` : "bgp listen range 192.0.2.0/24 peer-group nodes"}
`,
  bird: ({ neighbour = "range 192.0.2.0/24", isMultihop }) => `
protocol device {}
protocol bfd {}
protocol kernel { ipv4 { export all; }; }
protocol bgp nodes {
  local ${isMultihop ? "198.51.100.9" : ""} as 64500; neighbor ${neighbour} as 64512; ${isMultihop ? "multihop;" : ""}
  bfd; passive; error wait time 1, 10;
  ipv4 { import all; export none; };
  ipv6 { import all; export none; };
}
`,
};

const networks: BfdNetwork[] = [];

beforeAll(async () => {
  if (process.getuid?.() !== 0) throw new Error("this test needs root, for network namespaces");
  await ensurePackages(console.log);
}, 600_000);

afterAll(async () => {
  await Promise.all(networks.map((network) => network.stop()));
  removeNamespaces();
});

/**
 * No configuration suits every FRR. 10.3 resets a named neighbour's first BFD session, and later versions refuse a
 * restarted speaker from a listen range until the restart time ends.
 */
async function needsNamedNeighbour(router: Router): Promise<boolean> {
  const version = await router.command("show version");
  return version.localeCompare("FRRouting 10.4", "en", { numeric: true }) >= 0;
}

async function setUp(kind: ForwardingRouterKind, peering: Peering = {}) {
  const network = new BfdNetwork();
  networks.push(network);
  run(`ip -n ${network.routerNamespace} addr add 198.51.100.9/32 dev lo`);
  run(`ip -n ${network.node} route add 198.51.100.9 via 192.0.2.9`);
  const [router, engine] = await Promise.all([
    network.startRouter(kind, CONFIGS[kind](peering)),
    network.startEngine(),
  ]);
  if (kind === "frr" && peering.neighbour === undefined && (await needsNamedNeighbour(router)))
    await router.command("configure\nrouter bgp\nneighbor 192.0.2.1 peer-group nodes");
  const untilRoute = (nextHops: readonly string[]) =>
    eventually(async () => expect(await router.nextHops(VIP)).toEqual(nextHops), 20_000);
  const untilRouterShows = (pattern: RegExp) =>
    eventually(
      async () =>
        expect(await router.command(kind === "frr" ? "show bfd peers" : "show bfd sessions")).toMatch(pattern),
      20_000,
    );
  return { network, router, engine, untilRoute, untilRouterShows };
}

async function metric(engine: BfdProcess, name: string, labels = ""): Promise<number> {
  const line = new RegExp(`^berth_speaker_bfd_${name}{peer="tor",address="192.0.2.9"${labels}} (\\d+)`, "m");
  return Number(line.exec((await engine.command())?.metrics ?? "")?.[1]);
}

describe.each(["frr", "bird"] as const)("%s", (kind) => {
  const config = configOf("192.0.2.9");
  /** What the router shows once it has accepted the node's timers. */
  const timers = (intervalMs: number, multiplier: number) =>
    kind === "frr"
      ? new RegExp(
          `Status: up[^]*Remote timers:\\s+Detect-multiplier: ${multiplier}\\s+Receive interval: ${intervalMs}ms`,
        )
      : new RegExp(`Up .* ${(intervalMs / 1_000).toFixed(3)} +${((intervalMs * multiplier) / 1_000).toFixed(3)}`);

  test.concurrent("the session survives an edit, a blocked main thread and a restart, but not a cut cable", async () => {
    const { network, router, engine, untilRoute, untilRouterShows } = await setUp(kind);
    const next = await network.startEngine();
    await engine.command({ configure: [{ config, bfd: BFD }] });
    await engine.until(UP);
    await untilRouterShows(timers(300, 3));
    const bfd = { intervalMs: 400, multiplier: 4 };
    await engine.command({ configure: [{ config, bfd }] });
    await untilRouterShows(timers(400, 4));
    await engine.command({ blockMs: 3_000 });
    expect(router.sessionDrops).toBe(0);
    expect(await metric(engine, "session_downs_total")).toBe(0);

    await engine.command({ stop: "restart" });
    await sleep(2_000);
    expect(await router.nextHops(VIP)).toEqual(["192.0.2.1"]);
    await next.command({ configure: [{ config, bfd }] });
    await next.until(UP);
    await untilRouterShows(timers(400, 4));
    expect(router.sessionDrops).toBe(1);

    // Unlike a link that goes down, this gives neither side a signal.
    run(`ip -n ${network.node} neighbour replace 192.0.2.9 lladdr 02:00:00:00:00:99 dev eth0`);
    await untilRoute([]);
    await next.until({ isEstablished: false, isBfdUp: false });
    expect(await metric(next, "session_up")).toBe(0);
    expect(await metric(next, "session_downs_total")).toBe(1);
    run(`ip -n ${network.node} neighbour del 192.0.2.9 dev eth0`);
    await next.until(UP);
    await untilRoute(["192.0.2.1"]);
    for (const direction of ["sent", "received"])
      expect(await metric(next, "packets_total", `,direction="${direction}"`)).toBeGreaterThan(2);
  });

  test.concurrent("a router outside the node's subnets gets multihop BFD", async () => {
    const { engine, untilRouterShows } = await setUp(kind, { neighbour: "192.0.2.1", isMultihop: true });
    await engine.command({ configure: [{ config: configOf("198.51.100.9"), bfd: BFD }] });
    await engine.until(UP);
    await untilRouterShows(timers(300, 3));
  });
});

test.concurrent("a link-local session comes up again after its interface was recreated", async () => {
  const { network, engine } = await setUp("bird", { neighbour: "fe80::1%eth0" });
  await engine.command({ configure: [{ config: configOf("fe80::9%eth0"), bfd: BFD }] });
  await engine.until(UP);
  run(`ip -n ${network.node} link del eth0`);
  // The next connection attempt replaces this reason after a second.
  const down = expect.objectContaining({ isEstablished: false, reason: "BFDDown", isBfdUp: false });
  await eventually(() => expect(engine.history).toContainEqual(down), 20_000);
  network.createLink();
  await engine.until(UP);
});

test.concurrent("BGP stays up while the port is taken, and when the thread dies", async () => {
  const { router, engine } = await setUp("bird");
  const config = configOf("192.0.2.9");
  expect(await engine.command({ configure: [{ config }], holdPort: true })).toMatchObject({ threads: 0 });
  const bfd = { intervalMs: 300, multiplier: 50 };
  await engine.command({ configure: [{ config, bfd }] });
  await engine.until({ isEstablished: true, isBfdUp: false, message: expect.stringContaining("uses UDP port 3784") });
  await engine.command({ holdPort: false });
  await engine.until({ ...UP, message: "" });

  const from = engine.messages.length;
  await engine.command({ killWorker: true });
  await engine.waitFor(({ sessions }) => sessions?.[0]?.isBfdUp === false, from);
  await engine.until(UP);
  expect(router.sessionDrops).toBe(0);
});

test.concurrent("FRR accepts the first connection after each hand-over, and keeps the route", async () => {
  const { network, router, engine } = await setUp("frr");
  const successors = await Promise.all([1, 2, 3].map(() => network.startEngine()));
  const session = { config: configOf("192.0.2.9"), bfd: BFD };
  let running = engine;
  await running.command({ configure: [session] });
  await running.until(UP);
  for (const next of successors) {
    // Both processes learn of the hand-over from the Lease, so the new one can be the first.
    await next.command({ configure: [{ ...session, isHandedOver: true }] });
    await running.command({ stop: "restart" });
    await next.until(UP);
    expect((await next.command())?.metrics).toMatch(/direction="sent",type="open"} 1$/m);
    running = next;
  }
  expect(router.log.match(/neighbor .* Down .*/g)).toEqual(successors.map(() => expect.stringContaining("NSF")));
});

test.concurrent("while the router rejects BGP, BFD starts only with the third connection", async () => {
  const { router, engine } = await setUp("frr", { neighbour: "192.0.2.1" });
  await router.command("configure\nrouter bgp\nneighbor nodes shutdown");
  await engine.command({ configure: [{ config: configOf("192.0.2.9"), bfd: BFD }] });
  await eventually(async () => expect(await engine.command()).toMatchObject({ threads: 1 }), 20_000);
  const { metrics = "" } = (await engine.command()) ?? {};
  expect(Number(/direction="sent",type="open"} (\d+)/.exec(metrics)?.[1])).toBeGreaterThanOrEqual(3);
  expect(engine.history.at(-1)).toMatchObject({ isEstablished: false });
});

// FRR 8.4 and BIRD 2.0 take the node's AdminDown for a failure, so the other order resets the BGP session once.
test.concurrent("IPv6: BGP stays up when FRR shuts BFD down and the node then removes it", async () => {
  const { router, engine, untilRouterShows } = await setUp("frr");
  // FRR 10.3 would reset a named neighbour's first BFD session.
  const range = "bgp listen range 2001:db8::/64 peer-group nodes";
  await router.command(`configure\nrouter bgp\n${range}\naddress-family ipv6 unicast\nneighbor nodes activate`);
  const config = configOf("2001:db8::9");
  await engine.command({ configure: [{ config, bfd: { intervalMs: 1_000, multiplier: 3 } }] });
  await engine.until(UP);
  await untilRouterShows(/Status: up/);
  await router.command("configure\nbfd\nprofile off\nshutdown\nexit\nexit\nrouter bgp\nneighbor nodes bfd profile off");
  await engine.until({ isEstablished: true, isBfdUp: false });
  await engine.command({ configure: [{ config }] });
  await eventually(async () => expect(await engine.command()).toMatchObject({ threads: 0 }));
  expect(engine.history.at(-1)).not.toHaveProperty("isBfdUp");
  expect((await engine.command())?.metrics).not.toContain("berth_speaker_bfd_session_up{");
  expect(engine.history.map(({ reason }) => reason)).not.toContain("BFDDown");
  expect(router.sessionDrops).toBe(0);
});

test.concurrent.each([
  ["192.0.2.9", "192.0.2.1", "ip ttl"],
  ["2001:db8::9", "2001:db8::1", "ip6 hoplimit"],
])(
  "the node ignores packets from %s with a TTL of 254, and warns that BFD is down",
  async (address, neighbour, ttl) => {
    const { network, router, engine } = await setUp("bird", { neighbour });
    const nft = (command: string) => run(`ip netns exec ${network.routerNamespace} nft ${command}`);
    nft("add table inet bfd");
    nft("add chain inet bfd out { type filter hook output priority 0; }");
    nft(`add rule inet bfd out udp dport 3784 ${ttl} set 254`);
    await engine.command({ configure: [{ config: configOf(address), bfd: BFD }] });
    await engine.until({
      isEstablished: true,
      isBfdUp: false,
      message: expect.stringContaining("enable single-hop BFD"),
    });
    nft("delete table inet bfd");
    await engine.until({ ...UP, message: "" });
    expect(router.sessionDrops).toBe(0);
  },
);
