/** How the BGP engine reaches FRR and BIRD: passwords, source addresses, several hops and unnumbered links. Needs root. */
import { afterAll, beforeAll, describe, expect, jest, test } from "@jest/globals";
import { sessionConfig } from "../bgp/protocol/fixtures.ts";
import { eventually } from "./bgp-harness.ts";
import { EBGP, ROUTER4, ROUTES, requireRoot, setUp, tearDown, VIP4, VIP6 } from "./bgp-peering.ts";

jest.setTimeout(120_000);
beforeAll(requireRoot);
afterAll(tearDown);

/** As long as Linux allows. */
const PASSWORD = "s3cret".padEnd(80, "x");
const WITH_PASSWORD = { frr: [`password ${PASSWORD}`], bird: `password "${PASSWORD}";` };

test.concurrent("tells password mistakes apart, and opens no session without the password", async () => {
  const { router, startEngine } = await setUp("frr", { ...EBGP, ...WITH_PASSWORD });
  await router.command("configure\nrouter bgp\nneighbor 2001:db8::1 remote-as 64512");
  const engine = startEngine();
  const configs = [
    sessionConfig(ROUTER4, { peer: "different", password: "wrong" }),
    sessionConfig("2001:db8::9", { peer: "only-on-node", password: PASSWORD }),
    sessionConfig(ROUTER4, { peer: "closed-port", password: PASSWORD, port: 1_790 }),
    sessionConfig(ROUTER4, { peer: "only-on-router" }),
  ];
  engine.configure(configs, [VIP4]);
  const reasons = ["TimeoutWithPassword", "RouterHasNoPassword", "Refused", "Unreachable"];
  await eventually(() => expect(engine.sessions.map(({ reason }) => reason)).toEqual(reasons), 30_000);
  expect(engine.sessions[3]?.message).toContain("requires no BGP password");
  const metrics = await engine.metrics();
  expect(metrics).not.toContain('direction="sent"');
  expect(JSON.stringify(engine.messages)).not.toContain("s3cret");
});

describe.each(["frr", "bird"] as const)("%s", (kind) => {
  test.concurrent.each([
    ["192.0.2.1", ROUTER4],
    ["2001:db8::1", "2001:db8::9"],
  ])("accepts the password from %s", async (neighbour, address) => {
    const { startEngine, expectRoutes } = await setUp(kind, { ...EBGP, ...WITH_PASSWORD, neighbour });
    startEngine().configure([sessionConfig(address, { password: PASSWORD })], [VIP4, VIP6]);
    await expectRoutes(ROUTES);
  });
});
