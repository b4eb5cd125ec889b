/** DHCP with a server that moves, stays down or insists on an address, and with the previous release. */
import { expect, test } from "@jest/globals";
import { releasedBerth } from "../lab/toolchain/released.ts";
import { berthNamespace, manifestPath } from "./berth.ts";
import { useDhcp } from "./dhcp-fixture.ts";
import { messageTypes, RENEWAL } from "./dhcp-pool.ts";
import { expectNoDisruption } from "./undisturbed.ts";

const ns = "dhcp-home";
const RESERVED = "10.99.0.53";
const { lab, berth, tenant, network, pool, frames, expectAddressesKept } = useDhcp(ns);

/** The condition Leased, as `status reason: message`. */
async function leased(address: string): Promise<string> {
  const found = (await berth.vip(address)).status?.conditions?.find(({ type }) => type === "Leased");
  return `${found?.status} ${found?.reason}: ${found?.message}`;
}

function untilLeased(address: string, text: string | RegExp): Promise<void> {
  return lab.eventually(`Leased to be ${text}`, async () => expect(await leased(address)).toMatch(text), RENEWAL);
}

test.each(["dnsmasq", "kea"] as const)("%s on another address extends the lease, and then owns it", async (kind) => {
  const old = await network.addDhcpServer("kea", { leaseSeconds: 40 });
  await pool.create();
  const { address, mac } = await pool.serve(`moved-${kind}`);
  const { uid } = (await berth.vip(address)).metadata;
  await old.stop();
  const moved = await network.addDhcpServer(kind, { leaseSeconds: 40, reservations: { [mac]: address } });
  await untilLeased(address, new RegExp(`^True Bound: .*${moved.address} extended .*${old.address} does not reply`));
  expect(await pool.lease(`moved-${kind}`, ({ server }) => server === moved.address)).toMatchObject({ address, mac });
  expect((await berth.vip(address)).metadata.uid).toBe(uid);
  await berth.expectReachable(address);
  expect(await berth.events(`moved-${kind}`, "NotLeased", ns)).toEqual([]);
});

test("a new server that has another address moves the Service only after the lease's end", async () => {
  const old = await network.addDhcpServer("kea", { leaseSeconds: 60 });
  await pool.create();
  const { address, mac, leaseEnd } = await pool.serve("replaced");
  await old.stop();
  const next = await network.addDhcpServer("udhcpd", { reservations: { [mac]: RESERVED } });
  await untilLeased(address, `True OtherServer: The DHCP server ${old.address} does not reply, and ${next.address}`);
  await pool.lease("replaced", (lease) => lease.address === RESERVED);
  expect(Date.now()).toBeGreaterThan(Date.parse(leaseEnd));
});

test("an expired lease stays expired when another speaker takes it over", async () => {
  const server = await network.addDhcpServer("kea", { leaseSeconds: 20 });
  await pool.create();
  const { address, node } = await pool.serve("stale");
  await server.stop();
  await untilLeased(address, "False Expired");
  await berth.kubectl("-n", berthNamespace, "delete", "pod", await berth.speakerOn(node));
  // A new client reports after 9 s, and counts the lease as valid for 20 s.
  const seen = new Set<string>();
  const endMs = Date.now() + 25_000;
  await lab.waitUntil("the take-over", async () => seen.add(await leased(address)) && Date.now() > endMs, RENEWAL);
  expect([...seen].filter((text) => text.startsWith("True"))).toEqual([]);
  await berth.ready();
});

test("an address that the server offers again is declined once, and a reservation fixes it within a minute", async () => {
  const excluded = "10.99.0.54";
  await pool.create({ excluded: [excluded] });
  await pool.addService("again");
  const [, mac = ""] = /MAC (\S+)/.exec(await tenant.waitForReason("again", "NoDHCPOffer")) ?? [];
  // udhcpd ignores the DECLINE of a reserved address.
  const server = await network.addDhcpServer("udhcpd", { leaseSeconds: 3_600, reservations: { [mac]: excluded } });
  const advises = async () =>
    expect(await tenant.waitForReason("again", "LeaseRefused")).toContain(`Reserve another address for MAC ${mac}`);
  await lab.eventually("the advice", advises, RENEWAL);
  await server.start({ reservations: { [mac]: RESERVED } });
  expect(await berth.address("again", ns, 60_000)).toBe(RESERVED);
  expect(messageTypes(frames()).filter((type) => type === "DECLINE")).toHaveLength(1);
});

test("leases of release 4931c780 keep their MACs and addresses through an upgrade and a rollback", async () => {
  const released = await releasedBerth("4931c780");
  await lab.loadImage(released.archivePath);
  const switchTo = (path: string) => lab.apply(path).then(() => berth.ready());
  try {
    await switchTo(released.manifestPath);
    const server = await network.addDhcpServer("kea", { leaseSeconds: 30 });
    await pool.create();
    const shared = { annotations: { "berth.dev/sharing-key": "edge" } };
    const before = { plain: await pool.serve("plain"), shared: await pool.serve("shared", shared) };
    const addresses = Object.values(before).map(({ address }) => address);
    const targets = { berth, ns, annotations: { "berth.dev/pool": pool.name }, addresses };
    for (const [name, path] of Object.entries({ upgraded: manifestPath, "rolled-back": released.manifestPath })) {
      await expectNoDisruption(targets, name, () => expectAddressesKept(() => switchTo(path)));
      for (const [service, { mac, address }] of Object.entries(before)) {
        const renewed = await pool.untilRenewed(service, await pool.lease(service), server);
        expect(renewed).toMatchObject({ mac, address });
      }
    }
  } finally {
    await berth.install();
  }
}, 1_500_000);
