/** Runs the FRR configuration of docs/bgp.md as printed, with each of Debian's versions. Needs root and a Debian mirror. */
import { afterAll, beforeAll, describe, expect, jest, test } from "@jest/globals";
import { FRR_RELEASES, type FrrRelease, routerPrograms } from "../../lab/addons/routers.ts";
import { inNamespace } from "../../lab/host/run.ts";
import { Spawned } from "../../lab/network/spawned.ts";
import { sessionConfig } from "../../speaker/bgp/protocol/fixtures.ts";
import { BfdProcess } from "../../speaker/network/bfd-harness.ts";
import { eventually } from "../../speaker/network/bgp-harness.ts";
import {
  cleanups,
  createLink,
  requireRoot,
  startRouter,
  tearDown,
  VIP4,
  VIP6,
} from "../../speaker/network/bgp-peering.ts";
import { run, sleep } from "../../speaker/network/namespaces.ts";
import { codeBlocks, readPage } from "../pages.ts";

const [EXAMPLE, IPV6_ADDITION] = codeBlocks("bgp.md", "frr");
const BFD_ADDITION = /^\| FRR, with `bfdd` \| `(.+?)` \|/m.exec(readPage("bgp.md"))?.[1];
const [ROUTER, NODE, NODE6] = ["192.168.1.1", "192.168.1.11", "fd00:1::11"];
/** The restart time outlasts the test, so a router that waits for it fails. */
const SESSION = sessionConfig(ROUTER, { restartSeconds: 180 });
const UP = { isEstablished: true, isBfdUp: true };
const IPV4_ROUTES = { [VIP4]: [NODE] };
const ALL_ROUTES = { ...IPV4_ROUTES, [VIP6]: [NODE6] };
/** Only the first process announces it, so its removal shows that the router has finished the restart. */
const STALE = "203.0.113.2";

jest.setTimeout(120_000);
beforeAll(async () => {
  requireRoot();
  await Promise.all(FRR_RELEASES.map((release) => routerPrograms("frr", release)));
}, 900_000);
afterAll(tearDown);

function enableIpv6(namespace: string): void {
  run(`ip netns exec ${namespace} sysctl -qw net.ipv6.conf.all.disable_ipv6=0`);
  for (const address of ["fe80::9", "fd00:1::1"]) run(`ip -n ${namespace} addr add ${address}/64 dev eth0 nodad`);
}

async function setUp(release: FrrRelease, config: string, { hasIpv6 = false } = {}) {
  const { node, namespace } = createLink({ isNumbered: false });
  run(`ip -n ${node} addr add ${NODE}/24 dev to_router`);
  run(`ip -n ${node} addr add ${NODE6}/64 dev to_router nodad`);
  run(`ip -n ${namespace} addr add ${ROUTER}/24 dev eth0`);
  run(`ip netns exec ${namespace} sysctl -qw net.ipv6.conf.all.disable_ipv6=1`);
  if (hasIpv6) enableIpv6(namespace);
  const monitor = new Spawned(inNamespace(namespace, ["ip", "-oneline", "monitor", "route"]));
  cleanups.push(() => monitor.stop());
  const deletedRoutes = () => monitor.lines.flatMap((line) => /^Deleted (\S+)/.exec(line)?.[1] ?? []);
  return { node, namespace, deletedRoutes, ...(await startRouter("frr", config, { node, namespace }, release)) };
}

describe.each(FRR_RELEASES)("FRR from %s", (release) => {
  test.concurrent.each([
    ["the example, with IPv6 off,", EXAMPLE, false, IPV4_ROUTES],
    ["the example with its IPv6 addition", EXAMPLE + IPV6_ADDITION, true, ALL_ROUTES],
  ])("%s keeps the routes through a restart", async (_, config, hasIpv6, routes) => {
    const { deletedRoutes, router, startEngine, expectRoutes } = await setUp(release, config, { hasIpv6 });
    const [first, next] = await Promise.all([startEngine(), startEngine()]);
    first.configure([SESSION], [VIP4, VIP6, STALE]);
    await expectRoutes({ ...routes, [STALE]: [NODE] });
    await first.stop("restart");
    await eventually(() => expect(router.sessionDrops).toBe(1));
    next.configure([SESSION], [VIP4, VIP6]);
    await expectRoutes(routes);
    await eventually(() => expect(deletedRoutes()).toEqual([STALE]));
  });

  test.concurrent("with BFD, the route survives a restart, but not a cut cable", async () => {
    const { node, router, expectRoutes, deletedRoutes } = await setUp(release, `${EXAMPLE} ${BFD_ADDITION}\n`);
    const [first, next] = [new BfdProcess(node), new BfdProcess(node)];
    cleanups.push(
      () => first.end(),
      () => next.end(),
    );
    const session = { config: { ...SESSION, holdSeconds: 180 }, bfd: { intervalMs: 300, multiplier: 3 } };
    const untilStable = async (engine: BfdProcess) => {
      await engine.until(UP);
      // Outlasts the detection time, in case FRR has reset its BFD session.
      await sleep(4_000);
      await engine.until(UP);
      await expectRoutes(IPV4_ROUTES);
    };
    await first.command({ configure: [session] });
    await untilStable(first);
    // FRR 10.3 resets the first session once.
    const [drops, deleted] = [router.sessionDrops, deletedRoutes()];
    expect(drops).toBeLessThanOrEqual(release === "trixie" ? 1 : 0);
    await first.command({ stop: "restart" });
    await next.command({ configure: [{ ...session, isHandedOver: true }] });
    await untilStable(next);
    expect([router.sessionDrops, deletedRoutes()]).toEqual([drops + 1, deleted]);

    run(`ip -n ${node} neighbour replace ${ROUTER} lladdr 02:00:00:00:00:99 dev to_router`);
    await eventually(() => expect(deletedRoutes()).toEqual([...deleted, VIP4]));
  });
});

describe.each(["trixie", "sid"] as const)("FRR from %s rejects the IPv6 addition with IPv6 off", (release) => {
  test.concurrent.each(["add one", "deactivate IPv6 unicast"])('the remedy "%s" works', async (remedy) => {
    const { namespace, router, startEngine, expectRoutes } = await setUp(release, EXAMPLE + IPV6_ADDITION);
    const engine = await startEngine();
    engine.configure([SESSION], [VIP4]);
    const message = expect.stringMatching(`code [56]/0.* has no IPv6 address.* ${remedy}`);
    await eventually(() => expect(engine.sessions).toMatchObject([{ reason: "Notification", message }]));
    if (remedy === "add one") enableIpv6(namespace);
    else await router.command("configure\nrouter bgp\naddress-family ipv6 unicast\nno neighbor nodes activate");
    await expectRoutes(IPV4_ROUTES);
  });
});
