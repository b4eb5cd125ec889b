/** Converts a pool with dynamicIPv6 to a static one as the manual says, and rolls back to a release without the field. */
import { beforeAll, expect, test } from "@jest/globals";
import { HomeNetwork } from "../lab/addons/home-network.ts";
import { type Release, releasedBerth } from "../lab/toolchain/released.ts";
import { addressesOf, DynamicPool, newPrefix } from "./dynamic-pool.ts";
import { useTenant } from "./fixture.ts";
import { expectNoDisruption } from "./undisturbed.ts";

const ns = "dynamic-ipv6-rollback";
const { lab, berth, tenant, onCleanUp } = useTenant(ns);
const network = new HomeNetwork(lab);
const pool = new DynamicPool(tenant, "lan");
let released: Release;

onCleanUp(() => berth.install());
onCleanUp(() => network.reset());

beforeAll(async () => {
  released = await releasedBerth("9f796b75");
  await Promise.all([lab.loadImage(released.archivePath), tenant.deploy("web", ["n2"])]);
}, 1_500_000);

test("Services keep their addresses through the conversion to a static pool and the rollback", async () => {
  const [first, second] = [newPrefix(), newPrefix()];
  await network.acceptAdvertisements();
  const router = await network.addRouter("radvd", first);
  await pool.create();
  const old = addressesOf(await pool.untilServing(first), "ipv6");
  // The earlier release must also accept the VirtualIPs that a renumbering has created.
  await router.renumber(second);
  const before = await pool.untilServing(second);
  await berth.untilReleased(...old);

  const addresses = [...addressesOf(before, "ipv4"), ...addressesOf(before, "ipv6")];
  const annotations = { "berth.dev/pool": pool.name };
  await expectNoDisruption({ berth, ns, annotations, addresses }, "after-rollback", async () => {
    const { status } = await tenant.poolObject(pool.name);
    await berth.patchSpec(`ippool/${pool.name}`, { addresses: status?.addresses?.split(/, */), dynamicIPv6: null });
    const requested = before["lan-requested"];
    await tenant.annotate("lan-requested", `berth.dev/ips=${requested?.ipv4},${requested?.ipv6}`);
    await lab.apply(released.manifestPath);
    await berth.ready();
  });
  expect(await pool.addresses()).toEqual(before);
  await berth.kubectl("-n", ns, "wait", "service", "--all", "--for=condition=berth.dev/AddressAssigned");
}, 400_000);
