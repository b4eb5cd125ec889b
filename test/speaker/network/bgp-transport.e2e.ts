/** How the BGP engine reaches real routers: passwords, source addresses, several hops and unnumbered links. Needs root. */
import { afterAll, beforeAll, expect, jest, test } from "@jest/globals";
import type { LinkRouters } from "../../../speaker/bgp/sessions.ts";
import { ROUTER_KINDS, routerConfig } from "../../lab/addons/routers.ts";
import { sessionConfig } from "../bgp/protocol/fixtures.ts";
import { eventually } from "./bgp-harness.ts";
import {
  createLink,
  createNamespace,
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
import { NamespaceProcess, run, sleep } from "./namespaces.ts";

jest.setTimeout(120_000);
beforeAll(requireRoot);
afterAll(tearDown);

/** Enough for the engine to start and to retry on a busy machine. */
const SLOW_MS = 30_000;
/** As long as Linux allows. */
const PASSWORD = "s3cret".padEnd(80, "x");

const UNNUMBERED = {
  frr: `
router bgp 64500
 bgp router-id ${ROUTER4}
 no bgp ebgp-requires-policy
 neighbor eth0 interface remote-as external
 neighbor eth0 password ${PASSWORD}
 address-family ipv6 unicast
  neighbor eth0 activate
`,
  bird: `
router id ${ROUTER4};
protocol device {}
protocol kernel { ipv4 { export all; }; }
protocol kernel { ipv6 { export all; }; }
protocol radv { interface "eth0" { default lifetime 0; }; }
protocol bgp {
  local as 64500; neighbor fe80::1 as 64512; interface "eth0"; passive; password "${PASSWORD}";
  ipv4 { import all; export none; extended next hop; };
  ipv6 { import all; export none; };
}
`,
};

test.concurrent("tells password mistakes apart, and opens no session without the password", async () => {
  const { router, startEngine } = await setUp("frr", { ...EBGP, password: PASSWORD });
  await router.command("configure\nrouter bgp\nneighbor 2001:db8::1 remote-as 64512");
  const engine = await startEngine();
  const configs = [
    sessionConfig(ROUTER4, { peer: "different", password: "wrong" }),
    sessionConfig("2001:db8::9", { peer: "only-on-node", password: PASSWORD }),
    sessionConfig(ROUTER4, { peer: "closed-port", password: PASSWORD, port: 1_790 }),
    sessionConfig(ROUTER4, { peer: "only-on-router" }),
  ];
  engine.configure(configs, [VIP4]);
  const reasons = ["TimeoutWithPassword", "RouterHasNoPassword", "Refused", "Unreachable"];
  await eventually(() => expect(engine.sessions.map(({ reason }) => reason)).toEqual(reasons), 2 * SLOW_MS);
  expect(engine.sessions[3]?.message).toContain("requires no BGP password");
  const metrics = await engine.metrics();
  expect(metrics).not.toContain('direction="sent"');
  expect(JSON.stringify(engine.messages)).not.toContain("s3cret");
});

test.concurrent.each(["frr", "bird"] as const)(
  "%s is found on an unnumbered link, and gets link-local next hops",
  async (kind) => {
    const link = createLink({ isNumbered: false });
    run(`ip netns exec ${link.namespace} sysctl -qw net.ipv6.conf.all.forwarding=1`);
    const { router, startEngine, expectRoutes } = await startRouter(kind, UNNUMBERED[kind], link);
    const agent = "test/speaker/network/fixtures/router-discovery-agent.ts";
    const discovery = new NamespaceProcess<Record<string, LinkRouters>>(link.node, agent, ["to_router", "eth7"], true);
    const address = "fe80::9%to_router";
    const expectFound = (addresses: readonly string[]) =>
      eventually(() => {
        expect(discovery.messages.at(-1)).toMatchObject({ to_router: { addresses }, eth7: { state: "unusable" } });
      }, SLOW_MS);
    try {
      const engine = await startEngine();
      await expectFound([address]);
      engine.configure([sessionConfig(address, { password: PASSWORD })], [VIP4, VIP6]);
      await eventually(() => expect(engine.sessions).toMatchObject([{ isEstablished: true }]), SLOW_MS);
      await expectRoutes({ [VIP4]: ["fe80::1"], [VIP6]: ["fe80::1"] });

      // An IPv4 address, if the interface has one, remains the next hop of IPv4 routes.
      run(`ip -n ${link.namespace} addr add ${ROUTER4}/24 dev eth0`);
      run(`ip -n ${link.node} addr add 192.0.2.1/24 dev to_router`);
      await eventually(async () => expect(await router.nextHops(VIP4)).toEqual(["192.0.2.1"]), SLOW_MS);

      // A silent router is kept while its session is established, and forgotten otherwise.
      run(`ip -n ${link.namespace} addr del fe80::9/64 dev eth0`);
      const { length } = discovery.messages;
      for (let count = 0; count < 10; count++) discovery.send(JSON.stringify([{ address, isEstablished: true }]));
      await eventually(() => expect(discovery.messages.length).toBeGreaterThanOrEqual(length + 10));
      await expectFound([address]);
      for (let count = 0; count < 10; count++) discovery.send("[]");
      await expectFound([]);
    } finally {
      await discovery.end();
    }
  },
);

test.concurrent.each(ROUTER_KINDS)("%s, two hops away, gets the session from the source interface", async (kind) => {
  const { node, namespace: middle } = createLink();
  const namespace = createNamespace();
  run(`ip -n ${middle} link add eth1 up type veth peer name eth0 netns ${namespace}`);
  run(`ip -n ${namespace} link set eth0 up`);
  run(`ip netns exec ${middle} sysctl -qw net.ipv4.ip_forward=1`);
  run(`ip -n ${middle} addr add 198.18.0.1/24 dev eth1`);
  run(`ip -n ${namespace} addr add 198.18.0.9/24 dev eth0`);
  run(`ip -n ${node} route add 198.18.0.0/24 via ${ROUTER4}`);
  run(`ip -n ${middle} route add 198.51.100.0/24 via 192.0.2.1`);
  run(`ip -n ${namespace} route add 198.51.100.0/24 via 198.18.0.1`);
  const config = routerConfig(kind, { ...EBGP, neighbours: ["198.51.100.1"], isMultihop: true });
  const { startEngine, showRoute } = await startRouter(kind, config, { node, namespace });
  const engine = await startEngine();
  const expectReason = (reason: string) =>
    eventually(() => expect(engine.sessions).toMatchObject([{ reason }]), SLOW_MS);

  engine.configure([sessionConfig("198.18.0.9", { sourceInterface: "lo" })], [VIP4, VIP6]);
  await expectReason("NoSourceAddress");
  run(`ip -n ${node} addr add 2001:db8:1::1/128 dev lo nodad`);
  run(`ip -n ${node} addr add 198.51.100.1/32 dev lo label lo:bgp`);
  await expectReason("");
  await eventually(async () => expect(await showRoute()).toMatch(/(next_hop:|Nexthop|\/32|^) +198\.51\.100\.1\b/m));
  await eventually(async () => expect(await showRoute(VIP6)).toContain("2001:db8:1::1"));
  if (kind !== "frr") return;

  // The connection itself would survive this.
  run(`ip -n ${node} addr add 198.51.100.1/32 dev to_router`);
  run(`ip -n ${node} addr del 198.51.100.1/32 dev lo`);
  await expectReason("NoSourceAddress");
});

test.concurrent.each([
  ["frr", "192.0.2.1", ROUTER4],
  ["bird", "2001:db8::1", "2001:db8::9"],
  ["gobgp", "2001:db8::1", "2001:db8::9"],
  ["openbgpd", "192.0.2.1", ROUTER4],
] as const)("%s accepts the password from %s", async (kind, neighbour, address) => {
  // OpenBGPD allows one character less than Linux.
  const password = kind === "openbgpd" ? PASSWORD.slice(1) : PASSWORD;
  const { startEngine, expectRoutes } = await setUp(kind, { ...EBGP, password, neighbours: [neighbour] });
  (await startEngine()).configure([sessionConfig(address, { password })], [VIP4, VIP6]);
  await expectRoutes(ROUTES);
});

test.concurrent.each([
  ["127.0.0.1", 64_500],
  ["::1", 64_512],
])("BIRD on the node itself, at %s with AS %i, gets the node's addresses as next hops", async (address, asn) => {
  const { node } = createLink();
  run(`ip -n ${node} route add default via ${ROUTER4}`);
  const config = routerConfig("bird", {
    ...EBGP,
    asn,
    routerId: "192.0.2.1",
    neighbours: [address],
    isMultihop: true,
    bird: ["passive;"],
  });
  const { startEngine, showRoute } = await startRouter("bird", config, { node, namespace: node });
  (await startEngine()).configure([sessionConfig(address, { asn })], [VIP4, VIP6]);
  await eventually(async () => expect(await showRoute()).toContain("next_hop: 192.0.2.1"), SLOW_MS);
  await eventually(async () => expect(await showRoute(VIP6)).toContain("next_hop: 2001:db8::1"));
});

test.concurrent.each([{}, { sourceInterface: "to_router" }])(
  "avoids a floating source address, with %j",
  async (spec) => {
    const link = createLink();
    // The kernel prefers this address, which has the longer prefix in common with the router's.
    run(`ip -n ${link.node} addr add 2001:db8::8/128 dev to_router nodad`);
    const config = routerConfig("bird", { ...EBGP, neighbours: ["2001:db8::1"] });
    const { startEngine, expectRoutes } = await startRouter("bird", config, link);
    (await startEngine()).configure([sessionConfig("2001:db8::9", spec)], [VIP4, VIP6]);
    await expectRoutes(ROUTES);
  },
);

test.concurrent("falls back to a source that looks floating if the router knows only that", async () => {
  const link = createLink();
  run(`ip -n ${link.node} addr add 2001:db8::8/128 dev to_router nodad`);
  const config = routerConfig("bird", { ...EBGP, neighbours: ["2001:db8::8"] });
  const { router, startEngine } = await startRouter("bird", config, link);
  (await startEngine()).configure([sessionConfig("2001:db8::9", { restartSeconds: 15 })], [VIP6]);
  await eventually(async () => expect(await router.nextHops(VIP6)).toEqual(["2001:db8::8"]), SLOW_MS);
});

test.concurrent("keeps a next hop while it exists, and then takes no floating address", async () => {
  const link = createLink();
  const { router, startEngine, expectRoutes } = await startRouter("bird", routerConfig("bird", EBGP), link);
  (await startEngine()).configure([sessionConfig(ROUTER4)], [VIP4, VIP6]);
  await expectRoutes(ROUTES);
  for (const address of ["2001:db8::2/64", "2001:db8::8/128"])
    run(`ip -n ${link.node} addr add ${address} dev to_router nodad`);
  // The engine reads the addresses every 10 s.
  await sleep(11_000);
  expect(await router.routes()).toEqual(ROUTES);
  run(`ip -n ${link.node} addr del 2001:db8::1/64 dev to_router`);
  await eventually(async () => expect(await router.nextHops(VIP6)).toEqual(["2001:db8::2"]), SLOW_MS);
});

test.concurrent("names the source address that the router does not know", async () => {
  const { startEngine } = await setUp("bird", { ...EBGP, neighbours: ["192.0.2.2"] });
  const engine = await startEngine();
  engine.configure([sessionConfig(ROUTER4)], [VIP4]);
  const message = expect.stringMatching(/the node connects from 192\.0\.2\.1$/);
  await eventually(() => expect(engine.sessions).toMatchObject([{ reason: "ClosedByRouter", message }]), SLOW_MS);
});

test.concurrent("explains a router's strict role check", async () => {
  const { startEngine } = await setUp("frr", { ...EBGP, frr: ["local-role provider strict-mode"] });
  const engine = await startEngine();
  engine.configure([sessionConfig(ROUTER4)], [VIP4]);
  const message = expect.stringMatching(/role mismatch .*turn off the router's strict role check/);
  await eventually(() => expect(engine.sessions).toMatchObject([{ reason: "Notification", message }]), SLOW_MS);
});
