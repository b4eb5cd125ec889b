import { readFileSync } from "node:fs";
import { describe, expect, test } from "@jest/globals";
import { loadAll } from "js-yaml";
import type { Json } from "../../../lib/model/decode.ts";
import { parseService } from "../../../lib/model/service.ts";
import { DhcpCluster } from "../../controller/scenarios/dhcp/dhcp-cluster.ts";
import { longTest } from "../../long-test.ts";
import { daemonSet, joinDocuments, service } from "./objects.ts";
import { runImport } from "./run-import.ts";

const CLUSTER = readFileSync(new URL("./kube-vip-dhcp.yaml", import.meta.url), "utf8");
const IPS = "kube-vip.io/loadbalancerIPs";
const DHCP = { [IPS]: "0.0.0.0" };
const ON_REQUEST = { dhcp: {}, autoAssign: false };

const config = (data: object) =>
  JSON.stringify({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "kubevip" }, data });
const speaker = (env: object) =>
  daemonSet({
    image: "kube-vip",
    env: Object.entries({ svc_enable: "true", ...env }).map(([name, value]) => ({ name, value })),
  });

function convert(...objects: readonly string[]) {
  const output = runImport("kube-vip", joinDocuments(...objects));
  return { ...output, notes: output.notes.filter((text) => /^(Service|IPPool) /.test(text)) };
}

test("converts a cluster with DHCP and static Services, and warns of each new MAC", () => {
  const { pools, services, notes } = convert(CLUSTER);
  expect(pools).toEqual({
    global: { addresses: ["10.0.0.16/28", "fd00::10/124"] },
    media: { dhcp: {}, namespaces: ["media"] },
    dhcp: ON_REQUEST,
    "kept-addresses": { addresses: ["10.0.0.5/32"], autoAssign: false },
  });
  expect(services).toEqual({
    "infra/dns": { "berth.dev/ips": "fd00::15", "berth.dev/pool": "dhcp,global" },
    "media/tv": { "berth.dev/pool": "media", "berth.dev/hostname": "Television", loadBalancerIP: null },
  });
  expect(notes.filter((text) => text.startsWith("Service "))).toEqual([
    expect.stringMatching(
      /^Service infra\/dns: Its DHCP MAC changes from 00:00:6c:ab:cd:ef, so it loses 10\.0\.0\.102 /,
    ),
    expect.stringMatching(
      /^Service media\/tv: Its DHCP MAC changes from 00:00:6c:12:34:56, .* reserve the address .* berth\.dev\/ips=10\.0\.0\.101/,
    ),
  ]);
});

longTest("the controller gives leases to the DHCP Services only", async () => {
  const cluster = new DhcpCluster();
  const before = loadAll(CLUSTER).flatMap((raw) => parseService(raw as Json) ?? []);
  const loadBalancers = before.filter(({ type }) => type === "LoadBalancer");
  const { pools, services } = convert(CLUSTER);
  for (const { meta, ipFamilies, loadBalancerIP, ingress } of loadBalancers) {
    const { namespace, name, annotations } = meta;
    cluster.service(name, { namespace, annotations, families: ipFamilies, loadBalancerIP });
    cluster.overwriteStatus(
      name,
      ingress.map(({ ip }) => ip),
      namespace,
    );
    const { loadBalancerIP: cleared, ...patch } = services[`${namespace}/${name}`] ?? {};
    const spec = cleared === null ? { loadBalancerIP: null } : {};
    cluster.edit(name, { metadata: { annotations: patch }, spec }, namespace);
  }
  await cluster.settle(30_000);
  for (const [name, spec] of Object.entries(pools)) {
    cluster.api.call({ verb: "create", path: "/apis/berth.dev/v1alpha1/ippools", body: { metadata: { name }, spec } });
    await cluster.settle(100);
  }
  await cluster.settle(30_000);
  for (const namespace of ["media", "shop"]) cluster.service("new", { namespace });
  await cluster.settle();
  const owners = cluster.vips().map(({ services: [user], pool, address, dhcp }) => {
    const isPublished = cluster.addresses(user?.name ?? "", user?.namespace).includes(address);
    return `${user?.namespace}/${user?.name} ${pool} ${dhcp === undefined ? address : "leased"} ${isPublished}`;
  });
  expect(owners.sort()).toEqual([
    "infra/dns dhcp leased true",
    "infra/dns global fd00::15 true",
    "media/fixed kept-addresses 10.0.0.5 true",
    "media/new media leased true",
    "media/tv media leased true",
    "shop/new global 10.0.0.16 true",
    "shop/web global 10.0.0.20 true",
  ]);
  expect(cluster.hostnames()).toEqual(["dns-infra", "new-media", "television"]);
  const conditions = loadBalancers.map(({ meta }) => cluster.serviceCondition(meta.name, meta.namespace));
  expect(conditions).toEqual(loadBalancers.map(() => expect.stringMatching(/^Assigned/)));
});

describe("a Service uses DHCP", () => {
  test.each([
    { name: "by spec.loadBalancerIP", given: service("s", {}, "10.7.0.9", { loadBalancerIP: "0.0.0.0" }) },
    {
      name: "by the annotation, which overrides spec.loadBalancerIP",
      given: service("s", DHCP, "10.7.0.9", { loadBalancerIP: "10.7.0.1" }),
    },
    {
      name: "before it has a status",
      given: service("s", { "kube-vip.io/requestedIP": "10.7.0.9", "kube-vip.io/hwaddr": "x" }, "", {
        loadBalancerIP: "0.0.0.0",
      }),
    },
  ])("$name", ({ given }) => {
    const { pools, services, notes } = convert(given);
    expect(pools).toEqual({ dhcp: ON_REQUEST });
    expect(services).toEqual({ "x/s": { "berth.dev/pool": "dhcp", loadBalancerIP: null } });
    expect(notes).toEqual([expect.stringMatching(/^Service x\/s: Its DHCP MAC changes, so it loses 10\.7\.0\.9 /)]);
  });

  test("by the cloud provider's key, if its manifest requests nothing", () => {
    const { pools, services, notes } = convert(config({ "cidr-global": "0.0.0.0/32" }), service("s", {}, ""));
    expect(pools).toEqual({ global: { dhcp: {} } });
    expect(services).toEqual({ "x/s": { "berth.dev/pool": "global" } });
    expect(notes).toEqual([expect.stringContaining("Its DHCP MAC changes, so its address changes")]);
  });
});

test.each([
  ["has a static annotation", service("s", { [IPS]: "10.7.0.9" }, "10.7.0.9", { loadBalancerIP: "0.0.0.0" })],
  [
    "has only a leftover MAC",
    service("s", { "kube-vip.io/hwaddr": "00:00:6c:12:34:56" }, "10.7.0.9", { loadBalancerIP: "10.7.0.9" }),
  ],
  ["is ignored by kube-vip", service("s", { ...DHCP, "kube-vip.io/ignore": "true" }, "")],
  ["is no LoadBalancer", service("s", DHCP, "", { type: "ClusterIP" })],
  ["has another product's class", service("s", {}, "", { loadBalancerClass: "example.com/lb" })],
  ["requests it from another product", service("s", {}, "", { loadBalancerClass: "a/b", loadBalancerIP: "0.0.0.0" })],
  ["requests any address from Berth", service("s", { "berth.dev/ips": "0.0.0.0" }, "")],
  ["has only IPv6", service("s", {}, "", { ipFamilies: ["IPv6"] })],
  ["is in a namespace with addresses", service("s", {}, "", {}, { namespace: "dev" })],
  ["may be in a namespace with addresses", service("s", {}, "", {}, { namespace: undefined })],
])("a Service does not use DHCP if it %s", (_, given) => {
  const { yaml } = convert(config({ "cidr-global": "0.0.0.0/32", "cidr-dev": "10.0.0.16/28" }), given);
  expect(yaml).not.toMatch(/berth\.dev\/pool|MAC/);
});

test("each interface gets its own pool, since it has its own server", () => {
  const on = (name: string, link: string) => service(name, { ...DHCP, "kube-vip.io/serviceInterface": link }, "");
  const { pools, services, notes } = convert(
    speaker({ vip_interface: "eth0" }),
    config({ "cidr-x": "0.0.0.0/32", "interface-x": "eth1" }),
    ...[service("a", DHCP, ""), on("b", "auto"), on("c", "eth1"), on("d", "eth0.20"), service("e", {}, "")],
  );
  expect(pools).toEqual({
    x: { dhcp: {}, namespaces: ["x"], l2: { interfaces: ["eth1"] } },
    dhcp: { ...ON_REQUEST, l2: { interfaces: ["eth0"] } },
    "dhcp-eth0-20": { ...ON_REQUEST, l2: { interfaces: ["eth0.20"] } },
  });
  expect(Object.values(services).map((patch) => patch["berth.dev/pool"])).toEqual([
    "dhcp",
    "dhcp",
    "x",
    "dhcp-eth0-20",
    "x",
  ]);
  expect(notes.join()).not.toContain("does not support");
});

test("an invalid interface is an error that names the Service", () => {
  const { problems } = convert(
    service("a", {}, ""),
    service("b", { ...DHCP, "kube-vip.io/serviceInterface": "a b" }, ""),
  );
  expect(problems).toEqual([expect.stringMatching(/document 2, Service .*b "a b": must be an interface name/)]);
});

test("the new pool comes first, and does not take the name of a namespace's pool", () => {
  const { pools, services } = convert(config({ "cidr-dhcp": "10.0.0.16/28" }), service("s", DHCP, ""));
  expect(Object.keys(pools)).toEqual(["dhcp-2", "dhcp"]);
  expect(services).toEqual({ "x/s": { "berth.dev/pool": "dhcp-2" } });
});

test("a DHCP pool uses layer 2 even if kube-vip uses BGP", () => {
  const { pools, notes } = convert(speaker({ bgp_enable: "true" }), config({ "cidr-global": "0.0.0.0/32" }));
  expect(pools).toEqual({ global: { dhcp: {} } });
  expect(notes).toEqual([expect.stringContaining("IPPool global: Announces by ARP only")]);
});

test.each([
  [8, {}, []],
  [9, { maxLeases: 17 }, []],
  [256, { maxLeases: 256 }, []],
  [257, { maxLeases: 256 }, [expect.stringContaining("257 Services use DHCP, but Berth supports at most 256")]],
])("sizes the pool for %i Services", (count, dhcp, problems) => {
  const output = convert(...Array.from({ length: count }, (_, index) => service(`s${index}`, DHCP, "")));
  expect(output).toMatchObject({ problems });
  expect(output.pools).toEqual({ dhcp: { ...ON_REQUEST, dhcp } });
});

test.each([
  ["nas.home.arpa", { "berth.dev/hostname": "nas" }, 'It becomes "nas"'],
  ["my nas\n", {}, "It was not imported. Set berth.dev/hostname"],
  ["n".repeat(64), {}, "It was not imported"],
])("reports the host name %j, which is not a DNS label", (hostname, patch, note) => {
  const { services, notes } = convert(service("s", { ...DHCP, "kube-vip.io/loadbalancerHostname": hostname }, ""));
  expect(services).toEqual({ "x/s": { "berth.dev/pool": "dhcp", ...patch } });
  expect(notes[1]).toContain(note);
});

test("a Service with DHCPv6 keeps its IPv6 address without a lease", () => {
  const { pools, services, notes } = convert(service("s", { [IPS]: "0.0.0.0,::" }, "10.7.0.9,fd00::9"));
  expect(pools).toEqual({ dhcp: ON_REQUEST, "kept-addresses": { addresses: ["fd00::9/128"], autoAssign: false } });
  expect(services).toEqual({ "x/s": { "berth.dev/ips": "fd00::9", "berth.dev/pool": "dhcp,kept-addresses" } });
  expect(notes[0]).toContain("Uses DHCPv6, which Berth does not support. It keeps fd00::9 without a lease");
});

test("a Service that must be recreated is told which pool to request", () => {
  const { services, notes } = convert(service("s", DHCP, "", { loadBalancerClass: "kube-vip.io/kube-vip-class" }));
  expect(services).toEqual({});
  expect(notes[1]).toMatch(/Recreate the Service.*To use DHCP, annotate it with berth\.dev\/pool: dhcp$/);
});
