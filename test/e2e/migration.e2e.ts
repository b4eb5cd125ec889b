/** Migrates from a real MetalLB to Berth with the commands from docs/migrating.md. */
import { afterAll, beforeAll, expect, test } from "@jest/globals";
import { archivePath } from "../../scripts/image/names.ts";
import { type Metallb, prepareMetallb } from "../lab/addons/metallb.ts";
import type { Lab } from "../lab/lab.ts";
import { type SharedLab, withLab } from "../lab/shared.ts";
import { Berth, manifestPath, target } from "./berth.ts";
import type { ServiceOptions } from "./manifests.ts";
import { installMetallb, metallbObject, uninstallMetallb } from "./metallb.ts";
import { followMigrationSteps, importMetallb } from "./migration-steps.ts";
import { Tenant } from "./tenant.ts";

const CONFIGURATION = [
  metallbObject("IPAddressPool", "home", { addresses: ["10.99.0.160-10.99.0.169", "fd99::160/124"] }),
  metallbObject("IPAddressPool", "reserved", { addresses: ["10.99.0.172/30"], autoAssign: false }),
  metallbObject("L2Advertisement", "all", {}),
];

const sharing = { "metallb.io/allow-shared-ip": "one", "metallb.io/loadBalancerIPs": "10.99.0.167" };
const SERVICES: Readonly<Record<string, ServiceOptions>> = {
  plain: {},
  both: { families: "RequireDualStack" },
  local: { policy: "Local" },
  reserved: { annotations: { "metallb.universe.tf/address-pool": "reserved" } },
  http: { annotations: sharing },
  more: { annotations: sharing, ports: [8080] },
};
const names = Object.keys(SERVICES);

let shared: SharedLab;
let lab: Lab;
let berth: Berth;
let tenant: Tenant;
let metallb: Metallb;

beforeAll(async () => {
  metallb = await prepareMetallb();
  shared = await withLab();
  lab = shared.lab;
  berth = new Berth(lab);
  tenant = new Tenant(berth, "migration");
  // Remove what an earlier test left installed.
  await berth.kubectl("delete", "-f", manifestPath, "--ignore-not-found", "--timeout=60s");
  await installMetallb(berth, metallb, CONFIGURATION);
  await lab.loadImage(archivePath);
  await tenant.build();
  // Deleting this Service leaves a gap in the pool, so allocating from scratch would give different addresses.
  await berth.apply(tenant.serviceManifest("gone"));
  await tenant.address("gone");
  await berth.apply(...names.map((name) => tenant.serviceManifest(name, undefined, SERVICES[name])));
  await addresses();
  await tenant.remove("gone");
}, 1_500_000);

afterAll(async () => {
  await uninstallMetallb(berth, metallb);
  await berth.install();
  await tenant.clear();
  await shared.release();
}, 400_000);

const addresses = () => Promise.all(names.map((name) => tenant.addresses(name, name === "both" ? 2 : 1)));

test("every Service keeps its addresses throughout, and in the end only Berth announces them", async () => {
  const before = await addresses();
  const all = [...new Set(before.flat())];
  for (const address of all) await berth.waitUntilReachable("c1", target(address));
  const watches = names.map((name) => tenant.watchAddresses(name));
  try {
    await followMigrationSteps(lab, await importMetallb(lab));
    await berth.ready();
    await uninstallMetallb(berth, metallb);
    await tenant.expectReachable(...all);
  } finally {
    await Promise.all(watches.map((watch) => watch.stop()));
  }
  expect(watches.map(({ lines }) => [...new Set(lines)])).toEqual(before.map((own) => [own.join(" ")]));
  for (const address of all)
    expect(await berth.replyingMacs(address, "c2", 1)).toEqual([lab.node(await berth.holder(address)).mac]);
}, 600_000);

test("a new Service gets a free address of the imported pool", async () => {
  await berth.apply(tenant.serviceManifest("new"));
  expect(await tenant.address("new")).toBe("10.99.0.160");
}, 60_000);
