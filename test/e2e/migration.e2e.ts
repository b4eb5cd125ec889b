/** Tries Berth beside a real MetalLB and then migrates to it, with the commands from docs/migrating.md. */
import { beforeAll, expect, test } from "@jest/globals";
import { type Metallb, prepareMetallb } from "../lab/addons/metallb.ts";
import { target } from "./berth.ts";
import { useTenantWithoutBerth } from "./fixture.ts";
import type { ServiceOptions } from "./manifests.ts";
import { installMetallb, metallbObject, uninstallMetallb } from "./metallb.ts";
import { documentedSteps, UserShell } from "./migration-steps.ts";
import { expectNoFailedConnections } from "./undisturbed.ts";

const WORK_ONLY = { priority: 1, serviceSelectors: [{ matchLabels: { use: "work" } }] };
/** The pools are applied in this order, so "home" could give every Service a new address before the others exist. */
const CONFIGURATION = [
  metallbObject("IPAddressPool", "home", { addresses: ["10.99.0.160-10.99.0.169", "fd99::160/124"] }),
  metallbObject("IPAddressPool", "reserved", { addresses: ["10.99.0.172/30"], autoAssign: false }),
  metallbObject("IPAddressPool", "work", { addresses: ["10.99.0.180/30"], serviceAllocation: WORK_ONLY }),
  metallbObject("L2Advertisement", "all", {}),
];

const sharing = { "metallb.io/allow-shared-ip": "one", "metallb.io/loadBalancerIPs": "10.99.0.167" };
const SERVICES: Readonly<Record<string, ServiceOptions>> = {
  plain: {},
  both: { families: "RequireDualStack" },
  local: { policy: "Local" },
  reserved: { annotations: { "metallb.universe.tf/address-pool": "reserved" } },
  work: { labels: { use: "work" } },
  http: { annotations: sharing },
  more: { annotations: sharing, ports: [8080] },
};
const names = Object.keys(SERVICES);

const { lab, berth, tenant, onCleanUp } = useTenantWithoutBerth("migration");
let metallb: Metallb;
let shell: UserShell;

beforeAll(async () => {
  metallb = await prepareMetallb();
  shell = await UserShell.open(lab);
  await installMetallb(berth, metallb, CONFIGURATION);
  await tenant.deployBackends();
  // Deleting this Service leaves a gap in the pool, so allocating from scratch would give different addresses.
  await berth.apply(tenant.serviceManifest("gone"));
  await tenant.address("gone");
  await berth.apply(...names.map((name) => tenant.serviceManifest(name, undefined, SERVICES[name])));
  await addresses();
  await tenant.remove("gone");
}, 1_500_000);

onCleanUp(async () => {
  await uninstallMetallb(berth, metallb);
  await shell.run(["helm uninstall berth -n berth-system --wait --ignore-not-found"]);
  shell.close();
});

const addresses = () => Promise.all(names.map((name) => tenant.addresses(name, name === "both" ? 2 : 1)));

async function reachableAddresses(): Promise<readonly string[]> {
  const all = [...new Set((await addresses()).flat())];
  await Promise.all(all.map((address) => berth.waitUntilReachable("c1", target(address))));
  return all;
}

test("during a trial, Berth serves one Service and MetalLB's Services are undisturbed", async () => {
  const { commands, manifest } = documentedSteps("Try Berth beside MetalLB");
  const [, install, uninstall] = commands;
  const clients = (await reachableAddresses()).map((address) => lab.connect("c1", target(address), { everyMs: 200 }));
  const objects = () => Promise.all(names.map((name) => berth.service(name, tenant.ns)));
  const before = await objects();
  const inNamespace = (command: string) => command.replace(/^kubectl/, `kubectl -n ${tenant.ns}`);

  await shell.run(install);
  await shell.run([inNamespace(`kubectl apply -f - <<EOF\n${manifest}EOF`)]);
  const address = await tenant.address("trial");
  expect(address).toMatch(/^10\.99\.0\.24[0-5]$/);
  await berth.expectReachable(address);
  expect(await berth.replyingMacs(address, "c2", 1)).toEqual([lab.node(await berth.holder(address)).mac]);
  await berth.apply(tenant.serviceManifest("later"));
  expect(await tenant.address("later")).toBe("10.99.0.160");
  await berth.waitUntilReachable("c1", target("10.99.0.160"));
  expect((await berth.vips()).map(({ spec }) => spec.address)).toEqual([address]);
  await tenant.remove("later");
  await shell.run(uninstall?.map(inNamespace));

  for (const summary of await Promise.all(clients.map((client) => client.finish()))) expectNoFailedConnections(summary);
  expect(await objects()).toEqual(before);
}, 600_000);

test("every Service keeps its addresses throughout, and in the end only Berth announces them", async () => {
  const before = await addresses();
  expect(before[names.indexOf("work")]).toEqual(["10.99.0.180"]);
  const all = await reachableAddresses();
  const [convert, prepare, switchOver] = documentedSteps("From MetalLB").commands;
  const clients = all.map((address) => lab.connect("c1", target(address), { everyMs: 200 }));
  const watches = names.map((name) => tenant.watchAddresses(name));
  try {
    await shell.run(convert);
    await shell.run(prepare);
    // Until the switch, MetalLB's speakers serve every address.
    for (const summary of await Promise.all(clients.map((client) => client.finish())))
      expectNoFailedConnections(summary);
    await shell.run(switchOver);
    await Promise.all(all.map((a) => berth.holder(a)));
    await berth.expectReachable(...all);
    await uninstallMetallb(berth, metallb);
  } finally {
    await Promise.all(watches.map((watch) => watch.stop()));
  }
  expect(watches.map(({ lines }) => [...new Set(lines)])).toEqual(before.map((own) => [own.join(" ")]));
  await berth.expectReachable(...all);
  for (const address of all)
    expect(await berth.replyingMacs(address, "c2", 1)).toEqual([lab.node(await berth.holder(address)).mac]);
}, 600_000);

test("a new Service gets a free address of the imported pool", async () => {
  await berth.apply(tenant.serviceManifest("new"));
  expect(await tenant.address("new")).toBe("10.99.0.160");
}, 60_000);
