/** A DHCP server in a node's network namespace, like Pi-hole with hostNetwork. */
import { expect, test } from "@jest/globals";
import { configureDhcpServer, DHCP_DEFAULTS, dhcpPrograms, untilStarted } from "../lab/addons/dhcp-server.ts";
import { Installation } from "../lab/addons/routers/installation.ts";
import { useDhcp } from "./dhcp-fixture.ts";
import { onlyOn } from "./manifests.ts";

const { lab, tenant, pool, frames, untilSent } = useDhcp("dhcp-on-node");

test("a pool that selects only the server's node gets and releases a lease", async () => {
  const node = lab.node("n2");
  await using cleanUp = new AsyncDisposableStack();
  const installation = new Installation(await dhcpPrograms(), node.namespace, (argv) => lab.spawn(node.name, argv));
  cleanUp.defer(() => installation.remove());
  const server = lab.spawn(node.name, configureDhcpServer("dnsmasq", installation, DHCP_DEFAULTS));
  cleanUp.defer(async () => void (await server.stop()));
  await untilStarted(server);

  await pool.create({ l2: onlyOn(node.name) });
  const lease = await pool.serve("local");
  expect(lease).toMatchObject({ node: node.name });
  expect(server.stderr).toContain(`DHCPACK(eth0) ${lease.address} ${lease.mac}`);

  await tenant.remove("local");
  await untilSent("RELEASE");
  await server.until("the RELEASE", ({ stderr }) => stderr.includes(`DHCPRELEASE(eth0) ${lease.address} ${lease.mac}`));
  expect(frames().filter(({ dhcp }) => dhcp?.type === "RELEASE")).toHaveLength(1);
});
