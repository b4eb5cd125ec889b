/**
 * The scenarios that run against each DHCP server. The time limits are generous; `make bench ONLY=lan/dhcp/` has the
 * timings. Each test's Services have their own names, so that earlier events are not counted.
 *
 * The servers are Debian's dnsmasq, Kea and BusyBox udhcpd, which run only in the lab's namespaces. `make demo
 * MODE=dhcp` leaves dnsmasq running, so run `make lab-down` first.
 */
import { expect, test } from "@jest/globals";
import type { DhcpServerKind, DhcpSettings } from "../lab/addons/dhcp-server.ts";
import { berthNamespace } from "./berth.ts";
import { useDhcp } from "./dhcp-fixture.ts";

/** For tests that wait for a regular renewal. */
const SHORT_LEASE = { leaseSeconds: 30 } as const;
const RESERVED = "10.99.0.53";

function useServer(kind: DhcpServerKind) {
  const ns = `dhcp-${kind}`;
  const fixture = useDhcp(ns);

  /** Starts the server, and waits until a new Service works. */
  async function start(service: string, settings?: Partial<DhcpSettings>) {
    const server = await fixture.network.addDhcpServer(kind, settings);
    await fixture.pool.create();
    return { server, lease: await fixture.pool.serve(service) };
  }

  return { ...fixture, kind, ns, start };
}
type Fixture = ReturnType<typeof useServer>;

function testLeases(fixture: Fixture): void {
  const { kind, ns, lab, berth, tenant, pool, frames, start, untilSent } = fixture;

  test("leases an address under the Service's name, and shows the MAC, the server and the end", async () => {
    const { server, lease } = await start("first");
    const { address, mac, leaseEnd } = lease;
    const hostname = `first-${ns}`;
    expect(await server.leases()).toMatchObject([{ mac, address, hostname }]);
    expect(Math.abs(((await server.leaseOf(mac))?.endMs ?? 0) - Date.parse(leaseEnd))).toBeLessThan(5_000);
    if (kind === "dnsmasq") expect(await server.resolve(hostname)).toBe(address);

    const table = await berth.kubectl("get", "virtualips", "-o", "wide");
    const { stdout: explanation } = await berth.cli("cp", ["-n", ns, "explain", "svc/first"]);
    for (const text of [mac, `${server.address} `, leaseEnd]) expect(table).toContain(text);
    for (const text of [mac, server.address, leaseEnd]) expect(explanation).toContain(text);

    // The synthetic MAC is only in the messages' payload.
    expect(await berth.replyingMacs(address, "c1", 1)).toEqual([lab.node(await berth.holder(address)).mac]);
    expect(frames().map(({ source }) => source)).not.toContain(mac);
  });

  test("releases the lease of a deleted Service", async () => {
    const { server, lease } = await start("gone");
    await tenant.remove("gone");
    await lab.eventually("the server to end the lease", async () => expect(await server.leases()).toEqual([]));
    expect((await untilSent("RELEASE")).dhcp?.clientMac).toBe(lease.mac);
    expect(await berth.vips()).toEqual([]);
    if (kind === "dnsmasq") expect(await server.resolve(`gone-${ns}`)).toBeUndefined();
  });

  test("moves a Service to the address that is reserved for its MAC", async () => {
    const { server, lease } = await start("fixed", SHORT_LEASE);
    await server.start({ reservations: { [lease.mac]: RESERVED } });
    expect(await pool.lease("fixed", ({ address }) => address === RESERVED)).toMatchObject({ mac: lease.mac });
    await berth.expectReachable(RESERVED);
    await berth.untilReleased(lease.address);
    const event = await lab.waitFor("an event", async () => (await berth.events("fixed", "LeaseChanged", ns)).at(-1));
    expect(event.message).toContain(`${lease.address} was replaced by ${RESERVED}`);
    expect(await server.leaseOf(lease.mac)).toMatchObject({ address: RESERVED });
  });

  test("declines an offered address that a foreign host uses", async () => {
    // A server without leases always offers a MAC the same address, and a recreated Service has the same MAC.
    const { server, lease } = await start("taken");
    await tenant.remove("taken");
    await untilSent("RELEASE");
    await server.restartWithoutLeases();
    const foreign = lab.host("c2");
    // Hide the host from the server's own check.
    await lab.addFaults([{ label: "hidden", from: [foreign.name], match: `ether daddr ${server.host.mac}` }]);
    const changeAddress = (verb: string) =>
      lab.exec("c2", ["ip", "address", verb, `${lease.address}/32`, "dev", "eth0"]);
    expect(await changeAddress("add")).toMatchObject({ code: 0 });
    try {
      await pool.addService("taken");
      expect((await untilSent("DECLINE")).dhcp?.clientMac).toBe(lease.mac);
      const next = await pool.lease("taken", ({ address }) => address !== lease.address);
      await berth.expectReachable(next.address);
      expect(await server.leaseOf(lease.mac)).toMatchObject({ address: next.address });
      expect(await berth.replyingMacs(lease.address, "c1", 1)).toEqual([foreign.mac]);
    } finally {
      await changeAddress("delete");
    }
  });
}

function testServerFaults(fixture: Fixture): void {
  const { kind, ns, berth, tenant, network, pool, frames, start, untilSent, expectAddressesKept } = fixture;

  test("regains its address from a server that restarts without its leases", async () => {
    const { server, lease } = await start("lost", SHORT_LEASE);
    await expectAddressesKept(async () => {
      await server.restartWithoutLeases();
      expect(await server.leases()).toEqual([]);
      await pool.untilRenewed("lost", lease, server);
    });
  });

  test("leaves a Service pending while the server's range is exhausted", async () => {
    const only = "10.99.0.150";
    const { lease } = await start("early", { range: [only, only] });
    expect(lease.address).toBe(only);
    await expectAddressesKept(async () => {
      await pool.addService("late");
      await tenant.waitForReason("late", "NoDHCPOffer");
      expect(await berth.ingress("late", ns)).toEqual([]);
    });
    await tenant.remove("early");
    expect(await pool.lease("late")).toMatchObject({ address: only });
    await berth.expectReachable(only);
  });

  test("leaves a Service pending until there is a server", async () => {
    await pool.create();
    await pool.addService("wait");
    expect(await tenant.waitForReason("wait", "NoDHCPOffer")).toContain("snooping");
    expect(await berth.vips()).toEqual([]);
    await network.addDhcpServer(kind);
    await berth.expectReachable((await pool.lease("wait")).address);
  });

  test("ignores the NAK and the offer of a second server while its own is down", async () => {
    const { server, lease } = await start("loyal");
    // udhcpd refuses every lease that it does not know.
    const second = await network.addDhcpServer("udhcpd", { range: ["10.99.0.180", "10.99.0.189"] });
    await expectAddressesKept(async () => {
      await server.stop();
      // A new speaker renews at once.
      await berth.kubectl("-n", berthNamespace, "delete", "pod", await berth.speakerOn(lease.node));
      await untilSent("NAK", second.host.mac);
      await untilSent("OFFER", second.host.mac);
      await server.start();
      expect(await pool.untilRenewed("loyal", lease, server)).toMatchObject({ server: server.address });
      await berth.ready();
    });
    expect(frames().filter(({ source, dhcp }) => source === second.host.mac && dhcp?.type === "ACK")).toEqual([]);
  });
}

function testClusterFaults(fixture: Fixture): void {
  const { lab, berth, pool, start, untilSent, expectAddressesKept } = fixture;

  test("renews from another node after the renewing node dies", async () => {
    const { server, lease } = await start("moved");
    await expectAddressesKept(async () => {
      await lab.pullCable(lease.node);
      const { node } = await pool.untilRenewed("moved", lease, server);
      expect(node).not.toBe(lease.node);
      await untilSent("REQUEST", lab.node(node).mac);
      await berth.holder(lease.address, (holder) => holder === node);
      await berth.expectReachable(lease.address);
      await lab.plugCable(lease.node);
      await berth.ready();
    });
  });

  test("keeps and renews its lease through a restart of all of Berth", async () => {
    const { server, lease } = await start("kept");
    await expectAddressesKept(async () => {
      await berth.kubectl("-n", berthNamespace, "delete", "pod", "--all");
      await berth.ready();
      await pool.untilRenewed("kept", lease, server);
    });
    await pool.serve("new");
    expect(await server.leaseOf(lease.mac)).toMatchObject({ address: lease.address });
  });
}

export function testDhcpServer(kind: DhcpServerKind): void {
  const fixture = useServer(kind);
  testLeases(fixture);
  testServerFaults(fixture);
  testClusterFaults(fixture);
}
