/** Updates nodes whose addresses are /128s from a release that did not count their on-link prefix as a subnet. */
import { beforeAll, test } from "@jest/globals";
import { addressIn, HomeNetwork } from "../lab/addons/home-network.ts";
import { releasedBerth } from "../lab/toolchain/released.ts";
import { newPrefix } from "./dynamic-pool.ts";
import { useTenantWithoutBerth } from "./fixture.ts";
import { manualPool } from "./manifests.ts";
import { expectNoDisruption } from "./undisturbed.ts";

const ns = "update-on-link";
const { lab, berth, tenant, onCleanUp } = useTenantWithoutBerth(ns);
const network = new HomeNetwork(lab);

onCleanUp(() => network.reset());

beforeAll(async () => {
  const released = await releasedBerth("4931c780");
  await lab.loadImage(released.archivePath);
  await lab.apply(released.manifestPath);
  await Promise.all([berth.ready(), tenant.deploy("web", ["n2"])]);
}, 1_500_000);

test("a pool that names its interface keeps its holder and its connections", async () => {
  const prefix = newPrefix();
  const named = addressIn(prefix, "::2:1");
  await network.acceptAdvertisements();
  await network.addManagedRouter(prefix);
  await network.addHostAddresses(prefix);
  await berth.apply(
    manualPool("named", [`${named}/128`, "10.99.0.216/30"], { l2: { interfaces: ["eth0"] } }),
    tenant.serviceManifest("named", "named", { ipFamilies: ["IPv6"] }),
  );
  await berth.expectReachable(named);

  const annotations = { "berth.dev/pool": "named" };
  await expectNoDisruption({ berth, ns, annotations, addresses: [named] }, "after-update", () => berth.install());
}, 300_000);
