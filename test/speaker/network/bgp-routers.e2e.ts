/** The BGP engine against four routers. Each test has its own router and namespaces, and all run at once. Needs root. */
import { afterAll, beforeAll, expect, jest, test } from "@jest/globals";
import { ROUTER_KINDS, routerConfig } from "../../lab/addons/routers.ts";
import { manyAddresses, sessionConfig } from "../bgp/protocol/fixtures.ts";
import { eventually } from "./bgp-harness.ts";
import {
  createLink,
  EBGP,
  ROUTER4,
  ROUTES,
  requireRoot,
  setUp,
  startRouter,
  tearDown,
  VIP4,
  VIP6,
} from "./bgp-peering.ts";

jest.setTimeout(120_000);
beforeAll(requireRoot);
afterAll(tearDown);

const SHOW_NEIGHBOUR = {
  frr: "show bgp neighbors",
  bird: "show protocols all",
  gobgp: "neighbor 192.0.2.1",
  openbgpd: "show neighbor",
};

const withEachRouter = test.concurrent.each(ROUTER_KINDS);

withEachRouter("%s: routes follow the configuration, without a reset", async (kind) => {
  const { router, startEngine, expectRoutes } = await setUp(kind, EBGP);
  const config = sessionConfig(ROUTER4, { holdSeconds: 12 });
  const first = await startEngine();
  first.configure([config], [VIP4, VIP6]);
  await expectRoutes(ROUTES);
  expect(first.messages.find(({ sessions }) => sessions)?.sessions).toMatchObject([
    { isEstablished: false, reason: "Connecting" },
  ]);
  await eventually(() =>
    expect(first.sessions).toMatchObject([
      { isEstablished: true, hasSentRoutes: true, message: "", announced: [VIP4, VIP6] },
    ]),
  );

  const many = manyAddresses(1_000);
  // New timers wait for the next connection.
  first.configure([{ ...config, holdSeconds: 30, restartSeconds: 0 }], many);
  await eventually(async () => expect(Object.keys(await router.routes()).sort()).toEqual(many.toSorted()));
  first.configure([config], [VIP4, VIP6]);
  await expectRoutes(ROUTES);
  expect(router.sessionDrops).toBe(0);
  expect(await router.command(SHOW_NEIGHBOUR[kind])).toMatch(
    /Hold time is 12\b|holdtime 12s|Hold timer: +[\d.]+\/12\b/,
  );
  await first.stop("withdraw");
  await expectRoutes({});
});

test.concurrent("an established session takes new timers when it next connects", async () => {
  const { router, startEngine, expectRoutes } = await setUp("frr", EBGP);
  const engine = await startEngine();
  engine.configure([sessionConfig(ROUTER4)], [VIP4, VIP6]);
  await expectRoutes(ROUTES);
  engine.configure([sessionConfig(ROUTER4, { holdSeconds: 30 })], [VIP4]);
  await expectRoutes({ [VIP4]: ROUTES[VIP4] });
  expect(await router.command(SHOW_NEIGHBOUR.frr)).toMatch(/Hold time is 9\b/);
  await router.command("clear bgp *");
  await eventually(async () => expect(await router.command(SHOW_NEIGHBOUR.frr)).toMatch(/Hold time is 30\b/));
});

// GoBGP refuses connections for 5 s after each close, and OpenBGPD for a minute after the second.
test.concurrent.each(["frr", "bird"] as const)("%s: each kind of close allows a new session", async (kind) => {
  const { router, startEngine, expectRoutes } = await setUp(kind, EBGP);
  const config = sessionConfig(ROUTER4);
  const first = await startEngine();
  first.configure([config], [VIP4, VIP6]);
  await expectRoutes(ROUTES);
  first.configure([{ ...config, sourceInterface: "to_router" }], [VIP4]);
  await eventually(() => expect(router.sessionDrops).toBe(1));
  await expectRoutes({ [VIP4]: ROUTES[VIP4] });
  first.configure([], []);
  await expectRoutes({});
  expect(await first.metrics()).not.toContain('peer="tor"');
  first.configure([config], [VIP4, VIP6]);
  await expectRoutes(ROUTES);

  await first.stop("withdraw");
  await expectRoutes({});
  (await startEngine()).configure([config], [VIP4, VIP6]);
  await expectRoutes(ROUTES);
});

withEachRouter("%s: routes stay during a restart, until End-of-RIB removes those that are gone", async (kind) => {
  const { router, startEngine, expectRoutes } = await setUp(kind, {
    ...EBGP,
    gobgp: ["graceful-restart.config.enabled = true"],
  });
  const [first, next] = await Promise.all([startEngine(), startEngine()]);
  const config = sessionConfig(ROUTER4, { restartSeconds: 120 });
  first.configure([config], [VIP4, VIP6, "203.0.113.2", "2001:db8:f::2"]);
  const before = { ...ROUTES, "203.0.113.2": ROUTES[VIP4], "2001:db8:f::2": ROUTES[VIP6] };
  await expectRoutes(before);
  await first.stop("restart");
  await eventually(() => expect(router.sessionDrops).toBe(1));

  const samples = [await router.routes()];
  expect(samples).toEqual([before]);
  next.configure([config], [VIP4, VIP6]);
  await eventually(async () => {
    samples.push(await router.routes());
    expect(samples.at(-1)).toEqual(ROUTES);
  });
  for (const sample of samples) expect(sample).toMatchObject(ROUTES);
});

withEachRouter(
  "%s: without graceful restart, a restart withdraws the routes, and the next process connects",
  async (kind) => {
    const peering = {
      ...EBGP,
      frr: ["graceful-restart-disable"],
      bird: ["graceful restart off;"],
      openbgpd: ["announce restart no"],
    };
    const { router, startEngine, expectRoutes } = await setUp(kind, peering);
    const first = await startEngine();
    first.configure([sessionConfig(ROUTER4, { restartSeconds: 120 })], [VIP4, VIP6]);
    await expectRoutes(ROUTES);
    await first.stop("restart");
    await expectRoutes({});
    await eventually(() => expect(router.log).toMatch(/administrative(ly)? (shut)?down/i));
    (await startEngine()).configure([sessionConfig(ROUTER4)], [VIP4, VIP6]);
    await expectRoutes(ROUTES);
  },
);

withEachRouter("%s: iBGP with a four-byte AS, over IPv6", async (kind) => {
  const asns = { asn: 4_200_000_000, localAsn: 4_200_000_000 };
  const { startEngine, expectRoutes, showRoute } = await setUp(kind, { ...EBGP, ...asns, neighbours: ["2001:db8::1"] });
  (await startEngine()).configure([sessionConfig("2001:db8::9", asns)], [VIP4, VIP6]);
  await expectRoutes(ROUTES);
  expect(await showRoute()).toMatch(/local_?pref:? 100/i);
});

/** FRR 10 cannot resolve the next hop of a link-local neighbour that opens the session (FRR issue 14818). */
const FRR_PREFER_GLOBAL = `
 neighbor fe80::1 route-map global in
route-map global permit 1
 set ipv6 next-hop prefer-global
`;

withEachRouter("%s: eBGP with a four-byte AS, to a link-local router that checks the TTL", async (kind) => {
  const localAsn = 4_200_000_001;
  const config = routerConfig(kind, {
    ...EBGP,
    localAsn,
    neighbours: [kind === "frr" || kind === "bird" ? "fe80::1" : "fe80::1%eth0"],
    frr: ["interface eth0", "ttl-security hops 1"],
    bird: ['interface "eth0"; ttl security;'],
    gobgp: ["ttl-security.config = { enabled = true, ttl-min = 255 }"],
    openbgpd: ["ttl-security yes"],
  });
  const workaround = kind === "frr" ? FRR_PREFER_GLOBAL : "";
  const { startEngine, expectRoutes, showRoute } = await startRouter(kind, config + workaround, createLink());
  (await startEngine()).configure([sessionConfig("fe80::9%to_router", { localAsn })], [VIP4, VIP6]);
  await expectRoutes({ ...ROUTES, [VIP6]: [expect.stringMatching(/^(fe80|2001:db8)::1$/) as unknown as string] });
  expect(await showRoute()).toContain(String(localAsn));
});

withEachRouter("%s: says which AS number is wrong", async (kind) => {
  // By default, BIRD rejects a neighbour for a minute after an error in an OPEN message.
  const { startEngine, expectRoutes } = await setUp(kind, { ...EBGP, bird: ["error wait time 1, 1;"] });
  const engine = await startEngine();
  const expectMessage = (text: string) =>
    eventually(
      () => expect(engine.sessions).toMatchObject([{ reason: "WrongASN", message: expect.stringContaining(text) }]),
      12_000,
    );
  engine.configure([sessionConfig(ROUTER4, { asn: 65_001 })], [VIP4, VIP6]);
  await expectMessage("the router has AS 64500, but spec.asn is 65001");
  engine.configure([sessionConfig(ROUTER4, { localAsn: 65_002 })], [VIP4, VIP6]);
  await expectMessage("spec.localASN, which is 65002");
  engine.configure([sessionConfig(ROUTER4)], [VIP4, VIP6]);
  await expectRoutes(ROUTES);
});

test.concurrent("a router without capabilities gets IPv4 routes with AS4_PATH, and the status names the rest", async () => {
  const { startEngine, expectRoutes, showRoute } = await setUp("bird", {
    ...EBGP,
    localAsn: 23_456,
    bird: ["capabilities off;"],
  });
  const engine = await startEngine();
  engine.configure([sessionConfig(ROUTER4, { localAsn: 4_200_000_001 })], [VIP4, VIP6]);
  await expectRoutes({ [VIP4]: ROUTES[VIP4] });
  expect(await showRoute()).toContain("as_path: 4200000001");
  const message = expect.stringMatching(/^IPv6 routes are not announced/);
  await eventually(() => expect(engine.sessions).toMatchObject([{ announced: [VIP4], message }]));
});

test.concurrent("OpenBGPD's session for each family causes no warning", async () => {
  const config = routerConfig("openbgpd", { ...EBGP, neighbours: ["192.0.2.1", "2001:db8::1"] });
  const { startEngine } = await startRouter("openbgpd", config.replace(/announce .*/g, ""), createLink());
  const engine = await startEngine();
  engine.configure([sessionConfig(ROUTER4), sessionConfig("2001:db8::9")], [VIP4, VIP6]);
  const expected = [VIP4, VIP6].map((address) => ({ announced: [address], message: "" }));
  await eventually(() => expect(engine.sessions).toMatchObject(expected));
});
