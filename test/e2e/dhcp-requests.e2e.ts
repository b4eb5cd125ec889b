/** Berth asks a real DHCP server for a specific address: one that a Service requests, or had before a reinstallation. */
import { describe, expect, test } from "@jest/globals";
import { sourceDir } from "../lab/paths.ts";
import { useDhcp } from "./dhcp-fixture.ts";

/** Outside the server's range, so only a reservation grants it. */
const RESERVED = "10.99.0.53";
const NS = "dhcp-requests";
const CRDS = `${sourceDir}../../crds`;

const { lab, berth, tenant, network, pool } = useDhcp(NS);

describe.each(["dnsmasq", "kea"] as const)("%s", (kind) => {
  test("leases a requested address once it is reserved, and again to the recreated Service", async () => {
    const server = await network.addDhcpServer(kind, { leaseSeconds: 3600 });
    const options = { spec: { loadBalancerIP: RESERVED } };
    await pool.create();
    await pool.addService(kind, options);
    const other = await lab.waitFor("a lease", async () => (await server.leases())[0], { timeoutMs: 60_000 });
    await lab.eventually("the advice to reserve the address", async () => {
      const message = await tenant.waitForReason(kind, "LeaseRefused");
      for (const text of [other.address, other.mac, `Reserve ${RESERVED}`]) expect(message).toContain(text);
    });
    expect([await berth.ingress(kind, NS), await berth.vips()]).toEqual([[], []]);

    await server.start({ reservations: { [other.mac]: RESERVED } });
    expect(await pool.lease(kind)).toMatchObject({ address: RESERVED, mac: other.mac });

    await tenant.remove(kind);
    await berth.untilReleased(RESERVED);
    expect(await pool.serve(kind, options)).toMatchObject({ address: RESERVED, mac: other.mac });
  });

  test("leases the same address after a reinstallation, whether the pool or the controller comes first", async () => {
    // Both servers would choose another address from the whole range.
    const address = "10.99.0.171";
    const server = await network.addDhcpServer(kind, { range: [address, address] });
    await pool.create();
    const { mac } = await pool.serve("kept");
    await server.start({ range: ["10.99.0.150", "10.99.0.179"] });
    const version = () => berth.kubectl("-n", NS, "get", "service/kept", "-o=jsonpath={.metadata.resourceVersion}");
    const before = await version();

    for (const first of ["pool", "controller"]) {
      await berth.uninstall();
      await server.restartWithoutLeases();
      if (first === "pool") {
        await berth.kubectl("apply", "-f", CRDS);
        await berth.kubectl("wait", "--for=condition=Established", "-f", CRDS);
        await pool.create();
      }
      await berth.install();
      if (first === "controller") {
        await berth.expectReachable(address);
        await pool.create();
      }
      expect(await pool.lease("kept")).toMatchObject({ address, mac });
      expect(await server.leases()).toMatchObject([{ address, mac }]);
      await berth.expectReachable(address);
      expect(await version()).toBe(before);
    }
  });
});
