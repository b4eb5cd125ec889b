/**
 * Converts a pool with dhcp and one with dynamicIPv6 to static ones as the changelog says, and rolls back to a release
 * that has neither field.
 */
import { beforeAll, expect, test } from "@jest/globals";
import { dhcpPrograms } from "../lab/addons/dhcp-server.ts";
import { HomeNetwork } from "../lab/addons/home-network.ts";
import { type Release, releasedBerth } from "../lab/toolchain/released.ts";
import { DHCP_FRAMES, DhcpPool, messageTypes } from "./dhcp-pool.ts";
import { addressesOf, DynamicPool, newPrefix } from "./dynamic-pool.ts";
import { useTenant } from "./fixture.ts";
import { expectNoDisruption } from "./undisturbed.ts";

const ns = "lan-rollback";
const { lab, berth, tenant, onCleanUp } = useTenant(ns);
const network = new HomeNetwork(lab);
const dynamicPool = new DynamicPool(tenant, "lan");
const dhcpPool = new DhcpPool(tenant, "dhcp");
let released: Release;

onCleanUp(() => berth.install());
onCleanUp(() => network.reset());

beforeAll(async () => {
  released = await releasedBerth("9f796b75");
  await Promise.all([lab.loadImage(released.archivePath), dhcpPrograms(), tenant.deploy("web", ["n2"])]);
}, 1_500_000);

async function makeStatic(pool: string): Promise<void> {
  const addresses = (await tenant.poolObject(pool)).status?.addresses?.split(/, */);
  await berth.patchSpec(`ippool/${pool}`, { addresses, dhcp: null, dynamicIPv6: null });
}

test("Services keep their addresses through the conversion to static pools and the rollback", async () => {
  const [first, second] = [newPrefix(), newPrefix()];
  await network.acceptAdvertisements();
  const router = await network.addRouter("radvd", first);
  await dynamicPool.create();
  const old = addressesOf(await dynamicPool.untilServing(first), "ipv6");
  // The earlier release must also accept the VirtualIPs that a renumbering has created.
  await router.renumber(second);
  const before = await dynamicPool.untilServing(second);
  await berth.untilReleased(...old);

  const server = await network.addDhcpServer("kea");
  await dhcpPool.create();
  const leases = [await dhcpPool.serve("leased-a"), await dhcpPool.serve("leased-b")];
  const leased = leases.map(({ address }) => address);
  const capture = await lab.capture("switch", DHCP_FRAMES);
  onCleanUp(() => capture.stop());

  const addresses = [...addressesOf(before, "ipv4"), ...addressesOf(before, "ipv6"), ...leased];
  const annotations = { "berth.dev/pool": dynamicPool.name };
  await expectNoDisruption({ berth, ns, annotations, addresses }, "after-rollback", async () => {
    await server.start({ reservations: Object.fromEntries(leases.map(({ mac, address }) => [mac, address])) });
    await makeStatic(dhcpPool.name);
    await makeStatic(dynamicPool.name);
    const requested = before["lan-requested"];
    await tenant.annotate("lan-requested", `berth.dev/ips=${requested?.ipv4},${requested?.ipv6}`);
    const areStatic = async () => (await berth.vips()).every(({ spec }) => spec.dhcp === undefined);
    await lab.waitUntil("no VirtualIP to have a lease", areStatic);
    await lab.apply(released.manifestPath);
    await berth.ready();
  });
  expect(await dynamicPool.addresses()).toEqual(before);
  expect([await tenant.address("leased-a"), await tenant.address("leased-b")]).toEqual(leased);
  expect(messageTypes(await capture.stop())).not.toContain("RELEASE");
  await berth.kubectl("-n", ns, "wait", "service", "--all", "--for=condition=berth.dev/AddressAssigned");
}, 400_000);
