/** Migrates from a real MetalLB in native BGP mode to Berth with the commands from docs/migrating.md. */
import { join } from "node:path";
import { beforeAll, expect, test } from "@jest/globals";
import { root } from "../../scripts/image/names.ts";
import { type Metallb, prepareMetallb } from "../lab/addons/metallb.ts";
import type { Router } from "../lab/addons/routers.ts";
import { runOrThrow } from "../lab/host/run.ts";
import { createRemoteSegment, ROUTER_HOSTS, removeRemoteSegment } from "../lab/network/remote-segment.ts";
import { berthNamespace, optionalManifestPath, target } from "./berth.ts";
import { ALL_NODES, documented, startRouter } from "./bgp-network.ts";
import { useTenantWithoutBerth } from "./fixture.ts";
import { installMetallb, metallbNamespace, metallbObject, uninstallMetallb } from "./metallb.ts";
import { documentedSteps, UserShell } from "./migration-steps.ts";

const PASSWORD = "ge'heim$1";
const PERMISSION = optionalManifestPath("bgp-passwords");

const { lab, berth, tenant, onCleanUp } = useTenantWithoutBerth("migration-bgp");
let metallb: Metallb;
let router: Router;
let shell: UserShell;

function configuration(peerAddress: string): readonly object[] {
  const peer = { myASN: 64512, peerASN: 64500 };
  const unused = { peerAddress: "10.99.0.253", nodeSelectors: [{ matchLabels: { no: "node" } }] };
  const metadata = { name: "md5", namespace: metallbNamespace };
  return [
    { apiVersion: "v1", kind: "Secret", type: "kubernetes.io/basic-auth", metadata, stringData: { password: "other" } },
    metallbObject("IPAddressPool", "routed", { addresses: ["10.50.0.16/28"] }),
    metallbObject("Community", "names", { communities: [{ name: "inside", value: "64512:100" }] }),
    metallbObject("BGPPeer", "router", { ...peer, peerAddress, password: PASSWORD }),
    metallbObject("BGPPeer", "unused", { ...peer, ...unused, passwordSecret: metadata }),
    metallbObject("BGPAdvertisement", "hosts", { communities: ["inside"], peers: ["router"] }),
    metallbObject("BGPAdvertisement", "aggregate", { aggregationLength: 28 }),
  ];
}

beforeAll(async () => {
  metallb = await prepareMetallb();
  shell = await UserShell.open(lab);
  const host = lab.host(ROUTER_HOSTS.frr);
  await createRemoteSegment([host]);
  const config = documented("frr").replace(
    "remote-as 64512",
    (text) => `${text}\n neighbor nodes password ${PASSWORD}`,
  );
  router = await startRouter(lab, "frr", config);
  await installMetallb(berth, metallb, configuration(host.ipv4));
  await tenant.deployBackends();
}, 1_500_000);

onCleanUp(async () => {
  shell.close();
  await uninstallMetallb(berth, metallb);
  await router.stop();
  await removeRemoteSegment([lab.host(ROUTER_HOSTS.frr)]);
  await berth.kubectl("delete", "-f", PERMISSION, "--ignore-not-found");
  await berth.kubectl("-n", berthNamespace, "delete", "secret", "bgp-password", "bgp-password-2", "--ignore-not-found");
});

/** Waits until every node announces the aggregate, and the host route with its community. */
async function expectAnnounced(address: string): Promise<void> {
  const nextHops = ALL_NODES.map((name) => lab.node(name).ipv4);
  await lab.eventually(
    "the routes",
    async () => {
      expect(await router.routes()).toEqual({ [address]: nextHops, "10.50.0.16/28": nextHops });
      const { paths } = JSON.parse(await router.command(`show bgp ipv4 unicast ${address}/32 json`));
      expect(paths).toMatchObject(nextHops.map(() => ({ community: { string: "64512:100" } })));
    },
    { timeoutMs: 60_000 },
  );
  await berth.waitUntilReachable("remote", target(address), { paths: ALL_NODES.length });
}

test("the router gets the same routes from Berth, and each node's session ends only once", async () => {
  // Allocating from scratch would give the Service the first address instead.
  await berth.apply(tenant.serviceManifest("first"));
  await tenant.address("first");
  await berth.apply(tenant.serviceManifest("web"));
  const address = await tenant.address("web");
  await tenant.remove("first");
  await expectAnnounced(address);
  const dropsBefore = router.sessionDrops;

  const [convert, prepare, switchOver] = documentedSteps("From MetalLB").commands;
  await shell.run(convert);
  const pools = shell.readFile("pools.yaml");
  expect(pools).not.toContain("heim");
  // This test takes the way without Helm.
  await shell.run(prepare?.map((command) => command.replace(/^helm install .*/, "kubectl apply -f deploy/berth.yaml")));
  await berth.ready();
  await shell.run(pools.match(/(?<=^# )kubectl .* create secret .*/gm) ?? []);
  await berth.kubectl("apply", "-f", PERMISSION);
  await shell.run(switchOver);
  await uninstallMetallb(berth, metallb);

  expect(await tenant.address("web")).toBe(address);
  await expectAnnounced(address);
  expect(router.sessionDrops - dropsBefore).toBe(ALL_NODES.length);
  const copy = await lab.get(`/api/v1/namespaces/${berthNamespace}/secrets/bgp-password-2`);
  expect(copy).toMatchObject({ data: { password: btoa("other") } });
}, 600_000);

test("the API server accepts the import of every MetalLB field", async () => {
  const input = await shell.run([`kubectl berth import metallb ${join(root, "test/cli/import/every-field.yaml")}`]);
  const output = await runOrThrow([lab.kubectlPath, "apply", "--dry-run=server", "-o=name", "-f", "-"], { input });
  expect(output).toContain("bgppeer.berth.dev/router");
}, 60_000);
