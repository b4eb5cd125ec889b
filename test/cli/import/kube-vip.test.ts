import { describe, expect, test } from "@jest/globals";
import { dump } from "js-yaml";
import { daemonSet, joinDocuments, object, service } from "./objects.ts";
import { runImport } from "./run-import.ts";

const config = (data: object) =>
  JSON.stringify({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "kubevip" }, data });

describe("converts each key of the cloud provider's ConfigMap to an IPPool", () => {
  test.each<{ readonly name: string; readonly data: object; readonly pools: object; readonly note?: RegExp }>([
    {
      name: "converts a global key",
      data: { "cidr-global": "10.0.0.16/28" },
      pools: { global: { addresses: ["10.0.0.16/28"] } },
    },
    {
      name: "converts a namespace key with several entries",
      data: { "cidr-dev": "10.0.0.20/30, 10.0.1.10-10.0.1.19", "interface-dev": "eth2" },
      pools: {
        dev: { addresses: ["10.0.0.20/30", "10.0.1.10-10.0.1.19"], namespaces: ["dev"], l2: { interfaces: ["eth2"] } },
      },
      note: /^IPPool dev: When this pool is full/,
    },
    {
      name: "uses the ranges when there is no CIDR",
      data: { "range-global": "10.0.0.20-10.0.0.29,fd00::10-fd00::1f" },
      pools: { global: { addresses: ["10.0.0.20-10.0.0.29", "fd00::10-fd00::1f"] } },
    },
    {
      name: "ignores a range that a CIDR overrides",
      data: { "cidr-global": "10.0.0.16/28", "range-dev": "10.0.1.1-10.0.1.9" },
      pools: { global: { addresses: ["10.0.0.16/28"] } },
      note: /^ConfigMap kubevip: range-dev was not imported/,
    },
    {
      name: "excludes the first and last address of each CIDR",
      data: { "cidr-global": "10.0.0.16/28,10.0.1.5/32", "skip-end-ips-in-cidr": "true" },
      pools: { global: { addresses: ["10.0.0.17-10.0.0.30", "10.0.1.5/32"] } },
      note: /^IPPool global: The first and last address of each CIDR are omitted \([\d.]+, [\d.]+/,
    },
    {
      name: "excludes .0 and .255, which kube-vip never allocates",
      data: { "cidr-global": "10.0.0.0/28" },
      pools: { global: { addresses: ["10.0.0.0/28"], avoidBuggyIPs: true } },
    },
    {
      name: "handles descending allocation order",
      data: { "cidr-global": "10.0.0.16/28", "search-order": "desc" },
      pools: { global: { addresses: ["10.0.0.16/28"] } },
      note: /search-order: desc was not imported/,
    },
    {
      name: "handles automatic address sharing",
      data: { "cidr-global": "10.0.0.16/28", "allow-share-global": "true" },
      pools: { global: { addresses: ["10.0.0.16/28"] } },
      note: /allow-share-global: /,
    },
    { name: "converts DHCP", data: { "cidr-global": "0.0.0.0/32" }, pools: { global: { dhcp: {} } } },
    {
      name: "converts DHCP beside IPv6 addresses",
      data: { "cidr-global": "0.0.0.0/32, fd00::10/124" },
      pools: { global: { dhcp: {}, addresses: ["fd00::10/124"] } },
    },
    {
      name: "leaves out DHCP beside IPv4 addresses",
      data: { "cidr-global": "0.0.0.0/32,10.0.0.16/28" },
      pools: { global: { addresses: ["10.0.0.16/28"] } },
      note: /0\.0\.0\.0\/32 in cidr-global was not imported: an IPPool has either/,
    },
    {
      name: "leaves out DHCPv6",
      data: { "cidr-global": "::/128" },
      pools: {},
      note: /::\/128 in cidr-global was not imported: Berth does not support DHCPv6/,
    },
  ])("$name", ({ data, pools, note }) => {
    const seen = runImport("kube-vip", config(data));
    expect(seen.pools).toEqual(pools);
    const own = seen.notes.filter((text) => /^(IPPool|ConfigMap) /.test(text));
    expect(own).toEqual(note === undefined ? [] : [expect.stringMatching(note)]);
  });
});

describe("the control plane address", () => {
  const env = [
    { name: "address", value: "10.0.0.5" },
    { name: "cp_enable", value: "true" },
  ];
  const containers = [{ image: "ghcr.io/kube-vip/kube-vip:v1.0.0", env }];
  test.each([
    { name: "without its manifest", manifest: config({}), address: "address stays" },
    {
      name: "from the DaemonSet",
      manifest: object("apps/v1", "DaemonSet", "kube-vip-ds", { template: { spec: { containers } } }),
      address: "address (10.0.0.5) stays",
    },
    {
      name: "from the static Pod",
      manifest: object("v1", "Pod", "kube-vip", { containers }),
      address: "address (10.0.0.5) stays",
    },
  ])("is the first note: $name", ({ manifest, address }) => {
    const { notes } = runImport("kube-vip", joinDocuments(config({ "cidr-global": "10.0.0.16/28" }), manifest));
    expect(notes[0]).toContain(`The control plane ${address} with kube-vip`);
  });
});

test("excludes the control plane address from a range that contains it", () => {
  const env = [{ name: "address", value: "10.0.0.20" }];
  const pod = object("v1", "Pod", "kube-vip", { containers: [{ image: "kube-vip", env }] });
  const { pools } = runImport(
    "kube-vip",
    joinDocuments(config({ "cidr-global": "10.0.0.16/28", "cidr-a": "10.0.1.16/28" }), pod),
  );
  expect(pools["global"]).toEqual({ addresses: ["10.0.0.16/28"], excluded: ["10.0.0.20/32"] });
  expect(pools["a"]).toEqual({ addresses: ["10.0.1.16/28"], namespaces: ["a"] });
});

const RANGE = config({ "range-global": "10.0.0.16-10.0.0.31" });
const addresses = ["10.0.0.16-10.0.0.31"];
const containing = (text: string) => expect.stringContaining(text);

describe("the values of kube-vip's chart", () => {
  const nodeSelector = { role: "edge" };
  const flux = (spec: object, chart = "kube-vip") =>
    object("helm.toolkit.fluxcd.io/v2", "HelmRelease", "lb", { chart: { spec: { chart } }, ...spec });
  const argo = (helm: object) =>
    object("argoproj.io/v1alpha1", "Application", "lb", { sources: [{ chart: "kube-vip", helm }] });
  const releases: [string, (values: object) => string][] = [
    ["a HelmRelease", (values) => flux({ values })],
    [
      "a HelmChart",
      (values) => object("helm.cattle.io/v1", "HelmChart", "lb", { chart: "kube-vip", valuesContent: dump(values) }),
    ],
    ["an Application's string", (values) => argo({ values: dump(values) })],
    ["an Application's object", (valuesObject) => argo({ valuesObject })],
  ];

  test.each<[string, (values: object) => string]>([
    ...releases,
    ["a file", (values) => dump(values)],
    ["a ConfigMap", (values) => config({ "values.yaml": dump(values) })],
  ])("are read from %s", (_, wrap) => {
    const values = { nodeSelector, config: { address: "10.0.0.17" }, env: { cp_enable: true, vip_interface: "eth1" } };
    expect(runImport("kube-vip", RANGE, wrap(values)).pools).toEqual({
      global: {
        addresses,
        excluded: ["10.0.0.17/32"],
        l2: { interfaces: ["eth1"], nodeSelector: { matchLabels: nodeSelector } },
      },
    });
  });

  test.each(releases)("are recognised by the chart's name in %s", (_, wrap) => {
    expect(runImport("kube-vip", RANGE, wrap({ nodeSelector })).pools["global"]).toHaveProperty("l2.nodeSelector");
  });

  test.each([
    ["the cloud provider's", flux({ values: { nodeSelector } }, "kube-vip-cloud-provider")],
    ["those of a release that serves no Services", flux({ values: { nodeSelector, env: { svc_enable: "false" } } })],
    ["an unused config.address", flux({ values: { config: { address: "10.0.0.17" } } })],
  ])("do not include %s", (_, content) => {
    expect(runImport("kube-vip", RANGE, content).pools).toEqual({ global: { addresses } });
  });

  test.each([
    [flux({ valuesFrom: [{ name: "a" }] }), "The values in spec.valuesFrom were not read"],
    [argo({ parameters: [{ name: "env.bgp_enable" }] }), "The values in spec.sources[0].helm.parameters were not read"],
    [flux({ values: { envValueFrom: { bgp_peers: {}, vip_nodename: {} } } }), "Takes bgp_peers from another object"],
    [
      daemonSet({ image: "kube-vip", env: [{ name: "address", valueFrom: {} }], envFrom: [{}] }),
      "Takes address, envFrom from",
    ],
    [joinDocuments("env: { vip_arp: true }", "env: { svc_enable: true }"), "was read as a separate release"],
  ])("get a warning if they are incomplete: %s", (content, note) => {
    expect(runImport("kube-vip", RANGE, content).notes).toContainEqual(containing(note));
  });
});

describe("BGP", () => {
  const values = (env: object) =>
    JSON.stringify({ env: { bgp_enable: "true", bgp_as: "65001", bgp_peers: "10.1.0.1:65002::false", ...env } });

  test("becomes a bgp block and BGPPeers, without printing a password", () => {
    const bgp_peers = "10.1.0.1:65002:hidden:false,[fd00::1]:65003::true:1179,unnumbered:eth1:65004";
    const content = values({ bgp_peers, bgp_peeraddress: "10.1.0.2", bgp_hold_time: "15", vip_interface: "lo" });
    const { pools, peers, yaml } = runImport("kube-vip", RANGE, content);
    const shared = { localASN: 65001, holdSeconds: 15 };
    expect(pools).toEqual({ global: { addresses, bgp: {} } });
    expect(peers).toEqual({
      "router-10-1-0-1": { ...shared, asn: 65002, addresses: ["10.1.0.1"], passwordSecret: "bgp-password" },
      "router-fd00-1": { ...shared, asn: 65003, addresses: ["fd00::1"], port: 1179 },
      "router-eth1": { ...shared, asn: 65004, interface: "eth1" },
      "router-10-1-0-2": { ...shared, asn: 65000, addresses: ["10.1.0.2"] },
    });
    expect(yaml).not.toContain("hidden");
  });

  test("also announces the addresses that are in no range", () => {
    const { pools, peers } = runImport(
      "kube-vip",
      values({}),
      service("s", {}, "10.7.0.9", { loadBalancerIP: "10.7.0.9" }),
    );
    expect(pools).toEqual({ "kept-addresses": { addresses: ["10.7.0.9/32"], autoAssign: false, bgp: {} } });
    expect(Object.keys(peers)).toEqual(["router-10-1-0-1"]);
  });

  test.each([
    ["kube-vip keeps the session", values({ cp_enable: "true" }), "keeps its sessions for the control plane address"],
    [
      "instances differ",
      joinDocuments(values({}), values({ bgp_as: "65009" })),
      "another kube-vip has different settings",
    ],
    ["a peer is invalid", values({ bgp_peers: "10.1.0.1:hidden" }), "BGP peer 1 was not imported"],
    [
      "a routing daemon announces",
      values({ bgp_enable: "false", vip_routingtable: "true" }),
      "Leaves announcing to a routing daemon",
    ],
  ])("gets a bgp block and a warning, but no BGPPeer, if %s", (_, content, note) => {
    const { pools, peers, notes, yaml } = runImport("kube-vip", RANGE, content);
    expect([pools, peers]).toEqual([{ global: { addresses, bgp: {} } }, {}]);
    expect(notes).toContainEqual(containing(note));
    expect(yaml).not.toContain("hidden");
  });

  test.each([
    [{ bgp_sourceif: "eth1" }, "bgp_sourceif"],
    [{ bgp_peers: "10.1.0.1:65002::false:179::true;300;300;3" }, "the options after the port"],
  ])("reports what a BGPPeer does not get from %j", (env, name) => {
    expect(runImport("kube-vip", RANGE, values(env)).notes).toContainEqual(
      containing(`BGPPeer router-10-1-0-1: Not imported: ${name}`),
    );
  });
});

describe("Services", () => {
  const IPS = "kube-vip.io/loadbalancerIPs";
  const noted = { [IPS]: "10.0.0.20", "kube-vip.io/vipHost": "n1" };
  test.each<{ readonly name: string; readonly given: string; readonly patch?: object; readonly note?: RegExp }>([
    {
      name: "does not treat an address that the provider recorded as a request",
      given: service("s", noted, "10.0.0.20", { loadBalancerIP: "10.0.0.20" }),
    },
    {
      name: "treats an address that the user wrote as a request",
      given: service("s", { [IPS]: "10.0.0.20" }, "10.0.0.20"),
      patch: { "berth.dev/ips": "10.0.0.20" },
    },
    {
      name: "drops a second address of the same family",
      given: service("s", { [IPS]: "10.0.0.20,10.0.0.21" }, "10.0.0.20,10.0.0.21"),
      patch: { "berth.dev/ips": "10.0.0.20" },
      note: /Cannot keep 10\.0\.0\.21 and will not get a replacement: .*To keep it, .*berth\.dev\/ips: 10\.0\.0\.21$/,
    },
    {
      name: "handles a Service that kube-vip was set to ignore",
      given: service("s", { "kube-vip.io/ignore": "true" }, ""),
      note: /kube-vip ignores this Service, but Berth handles every Service without a class/,
    },
    {
      name: "notes that interfaces are configured on the pool",
      given: service("s", { ...noted, "kube-vip.io/serviceInterface": "eth2" }, "10.0.0.20", {
        loadBalancerIP: "10.0.0.20",
      }),
      note: /Set interfaces in the IPPool's spec\.l2\.interfaces/,
    },
  ])("$name", ({ given, patch, note }) => {
    const { services, notes } = runImport("kube-vip", joinDocuments(config({ "cidr-global": "10.0.0.16/28" }), given));
    expect(services).toEqual(patch === undefined ? {} : { "x/s": patch });
    expect(notes.filter((text) => text.startsWith("Service "))).toEqual(
      note === undefined ? [] : [expect.stringMatching(note)],
    );
  });

  test("splits the addresses over several IPPools when they exceed the limit for one", () => {
    const all = Array.from({ length: 1100 }, (_, at) =>
      service(`s${at}`, {}, `10.7.${at >> 8}.${at & 255}`, { loadBalancerIP: "10.7.0.1" }),
    );
    const { pools } = runImport("kube-vip", joinDocuments(...all));
    expect(Object.keys(pools)).toEqual(["kept-addresses", "kept-addresses-2"]);
  });

  test.each([
    {
      name: "from DHCP, if the Service requests it from Berth",
      given: service("s", { [IPS]: "0.0.0.0", "berth.dev/ips": "10.7.0.9" }, "10.7.0.9", { loadBalancerIP: "0.0.0.0" }),
      patch: { "berth.dev/ips": "10.7.0.9", loadBalancerIP: null },
    },
    {
      name: "written by hand, without a provider",
      given: service("s", {}, "10.7.0.9", { loadBalancerIP: "10.7.0.9" }),
      patch: undefined,
    },
  ])("creates a separate pool for an address outside all ranges: $name", ({ given, patch }) => {
    const { pools, services } = runImport("kube-vip", given);
    expect(pools).toEqual({ "kept-addresses": { addresses: ["10.7.0.9/32"], autoAssign: false } });
    expect(services).toEqual(patch === undefined ? {} : { "x/s": patch });
  });
});
