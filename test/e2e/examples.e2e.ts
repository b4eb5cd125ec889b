/** Applies the files in examples/ with the lab's subnets and image, and checks what their comments claim. */
import { readdirSync, readFileSync } from "node:fs";
import { beforeAll, expect, test } from "@jest/globals";
import { HomeNetwork } from "../lab/addons/home-network.ts";
import { target } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { example, examplesDir, service } from "./manifests.ts";

const SERVICES = ["shop", "shop-admin", "shop-lan", "shop-public", "mail", "dns", "hello", "hello-node-port"];

const { lab, berth, onCleanUp } = useTenant("team-shop");
const network = new HomeNetwork(lab);

beforeAll(async () => {
  await berth.apply(...example("first-pool"), ...example("shop"));
  for (const name of ["shop", "shop-admin"]) await berth.rollout(name);
}, 600_000);

onCleanUp(() => network.reset());
onCleanUp(() => lab.kubectl(["delete", "service,deployment", ...SERVICES, "--ignore-not-found"]));

/** Connects a few times, and returns which pods replied and which client address they saw. */
async function repliesAt(where: string, mode: "http" | "tcp" | "udp" = "http") {
  await berth.waitUntilReachable("c1", where, { mode });
  const client = lab.connect("c1", where, { mode });
  await client.untilOk(5);
  return client.finish();
}

test("first-service: gets an address of each family", async () => {
  await berth.apply(...example("first-service"));
  for (const address of await berth.addresses("hello", 2)) await berth.waitUntilReachable("c1", target(address));
}, 60_000);

test("node-port: is reachable at every node's address and through kubectl port-forward", async () => {
  await berth.apply(...example("node-port"));
  for (const { ipv4 } of lab.nodes) await berth.waitUntilReachable("c1", target(ipv4, 30080));
  const forward = lab.spawn("cp", [lab.kubectlPath, "port-forward", "service/hello", ":80"]);
  try {
    const isOpen = /^Forwarding from 127\.0\.0\.1:(\d+)/;
    await forward.until("a forwarded port", ({ lines }) => lines.some((line) => isOpen.test(line)));
    const port = isOpen.exec(forward.lines.find((line) => isOpen.test(line)) ?? "")?.[1];
    const response = await lab.exec("cp", ["curl", "--silent", "--max-time", "5", `http://127.0.0.1:${port}/`]);
    expect(JSON.parse(response.stdout)).toMatchObject({ pod: expect.stringMatching(/^hello-/) });
  } finally {
    await forward.stop();
  }
}, 60_000);

test("shared-address: one address, and each port leads to its own Service", async () => {
  await berth.apply(...example("shared-address"));
  const address = await berth.address("shop");
  expect(await berth.address("shop-admin")).toBe(address);
  expect(Object.keys((await repliesAt(target(address))).pods)).toEqual([expect.stringMatching(/^shop-(?!admin)/)]);
  expect(Object.keys((await repliesAt(target(address, 8080))).pods)).toEqual([expect.stringMatching(/^shop-admin-/)]);
}, 60_000);

test("client-address: the pod's node holds the address, and the pod sees the client's IP", async () => {
  await berth.apply(...example("client-address"));
  const address = await berth.address("mail");
  const { nodes, seenClients } = await repliesAt(target(address));
  expect(Object.keys(nodes)).toEqual([await berth.holder(address)]);
  expect(Object.keys(seenClients)).toEqual([lab.host("c1").ipv4]);
}, 60_000);

test("udp-server: gets the requested address and is reachable over UDP and TCP", async () => {
  await berth.apply(...example("udp-server"));
  expect(await berth.address("dns")).toBe("10.99.0.210");
  for (const mode of ["udp", "tcp"] as const) {
    expect((await repliesAt(target("10.99.0.210", 53), mode)).ok).toBeGreaterThan(0);
  }
}, 60_000);

test("pool-for-a-team: labelled namespaces use it before the general pool", async () => {
  await berth.apply(...example("pool-for-a-team"));
  await berth.apply(service("web", { namespace: "team-shop", app: "web" }));
  expect(await berth.address("web", "team-shop")).toMatch(/^10\.99\.0\.2\d\d$/);
  await berth.kubectl("label", "namespace", "team-shop", "team=shop");
  await berth.apply(service("labelled", { namespace: "team-shop", app: "web" }));
  expect(await berth.address("labelled", "team-shop")).toMatch(/^10\.99\.0\.(6[4-9]|[78]\d|9[0-5])$/);
}, 60_000);

test("preferred-nodes: the preferred node holds the address", async () => {
  await berth.kubectl("label", "node", "n2", "edge=yes");
  try {
    await berth.apply(...example("preferred-nodes"));
    await berth.apply(service("edge", { annotations: { "berth.dev/pool": "preferred-nodes" }, app: "shop" }));
    expect(await berth.holder(await berth.address("edge"))).toBe("n2");
  } finally {
    await berth.kubectl("delete", "service", "edge");
    await berth.kubectl("label", "node", "n2", "edge-");
  }
}, 60_000);

test("dhcp: leases an address under the name shop", async () => {
  const server = await network.addDhcpServer("dnsmasq");
  await berth.apply(...example("dhcp"));
  const address = await berth.address("shop-lan");
  expect(await server.resolve("shop")).toBe(address);
  await berth.expectReachable(address);
}, 60_000);

test("dynamic-ipv6: gets its suffix in the router's prefix", async () => {
  // The example's IPv4 range is also that of the first pool.
  await berth.deleteServices("team-shop");
  await berth.kubectl("delete", "service", ...SERVICES, "--ignore-not-found");
  await berth.kubectl("delete", "ippool", "--all", "--timeout=30s");
  await network.acceptAdvertisements();
  await network.addRouter("radvd", "2001:db8:a:1::/64");
  await berth.apply(...example("dynamic-ipv6"));
  const addresses = await berth.addresses("shop-public", 2);
  expect(addresses).toEqual(["10.99.0.200", "2001:db8:a:1::1:53"]);
  await berth.expectReachable(...addresses);
}, 60_000);

test("every example file is tested", () => {
  const tests = ["examples", "ingress", "bgp"].map((name) =>
    readFileSync(`${import.meta.dirname}/${name}.e2e.ts`, "utf8"),
  );
  const files = readdirSync(examplesDir)
    .filter((file) => file.endsWith(".yaml"))
    .map((file) => file.replace(".yaml", ""));
  expect(files.filter((name) => !tests.some((source) => source.includes(`example("${name}")`)))).toEqual([]);
});
