/** The DHCP scenarios that do not depend on the kind of server. dhcp-scenarios.ts has the others. */
import { expect, test } from "@jest/globals";
import { addressIn } from "../lab/addons/home-network.ts";
import { writeScript } from "../lab/host/run.ts";
import { berthNamespace, target } from "./berth.ts";
import { useDhcp } from "./dhcp-fixture.ts";
import { messageTypes, RENEWAL } from "./dhcp-pool.ts";
import { newPrefix } from "./dynamic-pool.ts";
import { onlyOn } from "./manifests.ts";

const ns = "dhcp";
const { lab, berth, tenant, network, pool, frames, expectAddressesKept } = useDhcp(ns);

/** udhcpc runs this at each change of its lease. It needs the address on the interface to renew by unicast. */
const UDHCPC_SCRIPT = `#!/bin/sh
[ "$1" = deconfig ] && exit
[ "$1" = bound ] && ip address add "$ip/32" dev "$interface"
echo "$1 $ip"
`;

test("never disturbs the lease of the node that runs the client", async () => {
  // udhcpd tells clients apart only by their MAC.
  const server = await network.addDhcpServer("udhcpd", { leaseSeconds: 30 });
  const { installation } = server.host;
  const node = lab.node("n3");
  writeScript(installation.path("script"), UDHCPC_SCRIPT);
  const flags = ["-f", "-C", "-i", "eth0", "-x", "hostname:n3", "-s", installation.path("script")];
  await using cleanUp = new AsyncDisposableStack();
  const client = lab.spawn(node.name, installation.program("bin/busybox", "udhcpc", ...flags));
  cleanUp.defer(async () => void (await client.stop()));
  await client.until("the node's lease", ({ lines }) => lines.length > 0, 30_000);
  const own = client.lines[0]?.replace("bound ", "") ?? "";
  cleanUp.defer(async () => void (await lab.exec(node.name, ["ip", "address", "delete", `${own}/32`, "dev", "eth0"])));
  const expectOwnRenewal = async () => {
    expect(await server.leaseOf(node.mac)).toMatchObject({ address: own, hostname: "n3" });
    const count = client.lines.length;
    client.signal("SIGUSR1");
    await client.until("the node's renewal", ({ lines }) => lines.length > count);
  };

  await pool.create({ l2: onlyOn(node.name) });
  const lease = await pool.serve("beside");
  expect(lease).toMatchObject({ node: node.name });
  expect(lease.address).not.toBe(own);
  await expectOwnRenewal();
  await pool.untilRenewed("beside", lease, server);
  await expectOwnRenewal();
  await tenant.remove("beside");
  await lab.waitUntil("the Service's lease to end", async () => (await server.leaseOf(lease.mac)) === undefined);
  await expectOwnRenewal();
  expect(new Set(client.lines.slice(1))).toEqual(new Set([`renew ${own}`]));
  expect(messageTypes(frames())).not.toContain("NAK");
});

test("Services that share an address share a lease, which lasts until the last of them is deleted", async () => {
  const server = await network.addDhcpServer("kea", { leaseSeconds: 20 });
  await pool.create();
  const annotations = { "berth.dev/sharing-key": "one" };
  const lease = await pool.serve("shared-a", { annotations });
  await pool.addService("shared-b", { annotations, ports: [8080] });
  expect(await pool.lease("shared-b")).toMatchObject({ address: lease.address, mac: lease.mac });

  await tenant.remove("shared-a");
  await pool.untilRenewed("shared-b", await pool.lease("shared-b"), server);
  await berth.waitUntilReachable("c1", target(lease.address, 8080));
  expect(await server.leases()).toMatchObject([{ address: lease.address }]);
  expect(messageTypes(frames())).not.toContain("RELEASE");
  await tenant.remove("shared-b");
  await lab.eventually("the server to end the lease", async () => expect(await server.leases()).toEqual([]));
});

test("requests no more than maxLeases, and takes no address away when that is lowered", async () => {
  const server = await network.addDhcpServer("kea");
  await pool.create({ dhcp: { maxLeases: 2 } });
  const leases = [await pool.serve("one"), await pool.serve("two")];
  await expectAddressesKept(async () => {
    await pool.addService("three");
    expect(await tenant.waitForReason("three", "PoolExhausted")).toContain("maxLeases");
    await berth.patchSpec(`ippool/${pool.name}`, { dhcp: { maxLeases: 1 } });
    await pool.addService("four");
    await tenant.waitForReason("four", "PoolExhausted");
  });
  expect(new Set(frames().map(({ dhcp }) => dhcp?.clientMac))).toEqual(new Set(leases.map(({ mac }) => mac)));

  await tenant.remove("four");
  await berth.patchSpec(`ippool/${pool.name}`, { dhcp: { maxLeases: 3 } });
  await pool.lease("three");
  expect(await server.leases()).toHaveLength(3);
});

test("gives a dual-stack Service a lease and a static IPv6 address", async () => {
  await network.addDhcpServer("kea");
  await pool.create({ addresses: ["fd99::d:1/128"] });
  const { address } = await pool.serve("static", { families: "RequireDualStack" });
  expect(await tenant.addresses("static", 2)).toEqual([address, "fd99::d:1"]);
  await berth.expectReachable("fd99::d:1");
});

test("keeps the lease of a dual-stack Service whose IPv6 prefix changes", async () => {
  const [first, second] = [newPrefix(), newPrefix()];
  await network.addDhcpServer("kea");
  await network.acceptAdvertisements();
  const router = await network.addRouter("radvd", first);
  await pool.create({ dynamicIPv6: { suffixes: ["::1:53-::1:53"] } });
  const { address } = await pool.serve("dynamic", { families: "RequireDualStack" });
  expect(await tenant.addresses("dynamic", 2)).toEqual([address, addressIn(first, "::1:53")]);
  await router.renumber(second);
  await berth.expectReachable(address, addressIn(second, "::1:53"));
  expect(await tenant.addresses("dynamic", 2)).toEqual([address, addressIn(second, "::1:53")]);
  expect(messageTypes(frames())).not.toContain("RELEASE");
});

test("still announces an address whose lease has expired, and regains the lease", async () => {
  const server = await network.addDhcpServer("kea", { leaseSeconds: 20 });
  await pool.create();
  const lease = await pool.serve("expired");
  await expectAddressesKept(async () => {
    await server.stop();
    const isExpired = async () =>
      expect((await berth.vip(lease.address)).status?.conditions).toContainEqual(
        expect.objectContaining({ type: "Leased", status: "False" }),
      );
    await lab.eventually("the lease to expire", isExpired, RENEWAL);
    expect(await berth.replyingMacs(lease.address, "c1", 1)).toEqual([lab.node(await berth.holder(lease.address)).mac]);
    await server.start();
    await pool.untilRenewed("expired", lease, server);
  });
});

test("assigns no address while the VirtualIP CRD cannot store its lease", async () => {
  const path = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/dhcp";
  await network.addDhcpServer("kea");
  await berth.kubectl(
    "patch",
    "crd/virtualips.berth.dev",
    "--type=json",
    "-p",
    JSON.stringify([{ op: "remove", path }]),
  );
  try {
    await pool.create();
    await pool.addService("outdated");
    await lab.waitUntil("an event", async () => (await berth.events("outdated", "OutdatedCRD", ns)).length > 0);
    expect(await berth.vips()).toEqual([]);
  } finally {
    await berth.install();
  }
  await berth.kubectl("-n", berthNamespace, "rollout", "restart", "deployment/berth-controller");
  await berth.ready();
  await berth.expectReachable((await pool.lease("outdated")).address);
});
