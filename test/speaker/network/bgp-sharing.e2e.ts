/** The BGP engine and FRR, beside a network plugin that has its own BGP session with that router. Needs root. */
import { afterAll, beforeAll, expect, jest, test } from "@jest/globals";
import { routerConfig } from "../../lab/addons/routers.ts";
import { sessionConfig } from "../bgp/protocol/fixtures.ts";
import { eventually } from "./bgp-harness.ts";
import { createLink, EBGP, ROUTER4, requireRoot, startRouter, tearDown, VIP4 } from "./bgp-peering.ts";
import { NamespaceProcess, run, sleep } from "./namespaces.ts";

jest.setTimeout(180_000);

const POD_ROUTE = { "198.51.100.0/24": ["192.0.2.1"] };
const CONFLICT = [{ reason: "SessionConflict", message: expect.stringContaining("peers: []") }];
const plugins: NamespaceProcess<object>[] = [];

beforeAll(requireRoot);
afterAll(async () => {
  await Promise.all(plugins.map((plugin) => plugin.end()));
  await tearDown();
});

async function setUp() {
  const link = createLink();
  run(`ip -n ${link.node} addr add 192.0.2.2/32 dev lo`);
  const config = routerConfig("frr", { ...EBGP, neighbours: ["192.0.2.1", "192.0.2.2", "2001:db8::1"] });
  const { router, startEngine, expectRoutes } = await startRouter("frr", config, link);
  const startPlugin = async (address: string) => {
    const plugin = new NamespaceProcess(link.node, "test/speaker/network/fixtures/bgp-plugin.ts", [address]);
    plugins.push(plugin);
    await plugin.waitFor(() => true, 0, 60_000);
    return plugin;
  };
  return { router, engine: await startEngine(), expectRoutes, startPlugin };
}

test.concurrent.each([
  [ROUTER4, ROUTER4],
  [`::ffff:${ROUTER4}`, ROUTER4],
  ["2001:db8::9", "2001:db8::9"],
])(
  "the plugin's session to %s is left alone, and the engine connects after it has ended",
  async (pluginTo, address) => {
    const { router, engine, expectRoutes, startPlugin } = await setUp();
    const plugin = await startPlugin(pluginTo);
    await expectRoutes(POD_ROUTE);
    engine.configure([sessionConfig(address)], [VIP4]);
    await eventually(() => expect(engine.sessions).toMatchObject(CONFLICT));
    await sleep(2_000);
    expect([await router.routes(), router.sessionDrops, engine.sessions]).toMatchObject([POD_ROUTE, 0, CONFLICT]);
    await plugin.end();
    await expectRoutes({ [VIP4]: ["192.0.2.1"] });
  },
);

test.concurrent("a plugin that starts later gets the session within three short ones, and keeps it", async () => {
  const { router, engine, expectRoutes, startPlugin } = await setUp();
  engine.configure([sessionConfig(ROUTER4)], [VIP4]);
  await expectRoutes({ [VIP4]: ["192.0.2.1"] });
  await startPlugin(ROUTER4);
  // FRR ends the engine's session at each of the plugin's attempts, but rejects the plugin too if its OPEN arrives while
  // that session is being cleared. The engine then gives way after the third short session.
  await eventually(() => expect(engine.sessions).toMatchObject(CONFLICT), 30_000);
  await expectRoutes(POD_ROUTE);
  expect(router.sessionDrops).toBeLessThanOrEqual(3);
  const [drops, reports] = [router.sessionDrops, engine.messages.length];
  await sleep(8_000);
  expect([await router.routes(), router.sessionDrops, engine.messages.length]).toEqual([POD_ROUTE, drops, reports]);
});

test.concurrent("a session from another address of the node is no conflict", async () => {
  const { engine, expectRoutes, startPlugin } = await setUp();
  await startPlugin(ROUTER4);
  await expectRoutes(POD_ROUTE);
  engine.configure([sessionConfig(ROUTER4, { sourceInterface: "lo" })], [VIP4]);
  await expectRoutes({ ...POD_ROUTE, [VIP4]: ["192.0.2.2"] });
});
