import { describe, expect, test } from "@jest/globals";
import { regexToGlobs } from "../../../cli/import/pools/interface-globs.ts";
import { object, service } from "./objects.ts";
import { runImport } from "./run-import.ts";

const NAMESPACE = "io.kubernetes.service.namespace";
const NAME = "io.kubernetes.service.name";
const addresses = ["10.0.0.0/28"];
const pool = (spec: object = {}, version = "v2", name = "a") =>
  object(`cilium.io/${version}`, "CiliumLoadBalancerIPPool", name, { blocks: [{ cidr: addresses[0] }], ...spec });
const policy = (spec: object = {}) =>
  object("cilium.io/v2alpha1", "CiliumL2AnnouncementPolicy", "p", { loadBalancerIPs: true, ...spec });
const notIn = (key: string) => ({ matchExpressions: [{ key, operator: "NotIn", values: ["b"] }] });
const containing = (text: string) => expect.stringContaining(text);

test.each<{ name: string; spec: object; version?: string; becomes: object; note?: string }>([
  {
    name: "all forms of a block",
    spec: { blocks: [{ cidr: "10.0.0.0/28" }, { start: "10.0.1.1", stop: "10.0.1.9" }, { start: "fd00::1" }] },
    becomes: { addresses: ["10.0.0.0/28", "10.0.1.1-10.0.1.9", "fd00::1/128"] },
  },
  {
    name: "allowFirstLastIPs: No, which affects only CIDRs of more than two addresses",
    spec: {
      allowFirstLastIPs: "No",
      blocks: [{ cidr: "10.0.0.0/28" }, { cidr: "10.0.1.0/31" }, { start: "10.0.2.0", stop: "10.0.2.7" }],
    },
    becomes: { addresses: ["10.0.0.1-10.0.0.14", "10.0.1.0/31", "10.0.2.0-10.0.2.7"] },
  },
  {
    name: "the old field cidrs",
    version: "v2alpha1",
    spec: { blocks: null, cidrs: [{ cidr: "10.0.0.0/28" }] },
    becomes: { addresses: ["10.0.0.1-10.0.0.14"] },
  },
  {
    name: "a default that depends on the version",
    version: "v2alpha1",
    spec: {},
    becomes: {},
    note: "Earlier versions reserve them",
  },
  { name: "a disabled pool", spec: { disabled: true }, becomes: { autoAssign: false }, note: "disabled in Cilium" },
  {
    name: "a selector for a namespace and a label",
    spec: { serviceSelector: { matchLabels: { [NAMESPACE]: "shop", tier: "front" } } },
    becomes: { namespaces: ["shop"], serviceSelector: { matchLabels: { tier: "front" } } },
  },
  {
    name: "an excluded namespace",
    spec: { serviceSelector: notIn(NAMESPACE) },
    becomes: { namespaceSelector: notIn("kubernetes.io/metadata.name") },
  },
  {
    name: "a selected name",
    spec: { serviceSelector: { matchLabels: { [NAME]: "web" } } },
    becomes: { autoAssign: false },
    note: `${NAME}=web was not imported`,
  },
  {
    name: "an excluded name",
    spec: { serviceSelector: notIn(NAME) },
    becomes: {},
    note: "The Services that it excludes",
  },
])("converts $name", ({ spec, version, becomes, note }) => {
  const { pools, notes, problems } = runImport("cilium", pool(spec, version), policy());
  expect(problems).toEqual([]);
  expect(pools).toEqual({ a: { addresses, ...becomes } });
  expect(notes.filter((text) => text.startsWith("IPPool a"))).toEqual(note === undefined ? [] : [containing(note)]);
});

test.each([
  [[{ start: "10.0.0.1" }, { stop: "10.0.0.9" }], 'spec.blocks[1] "10.0.0.9": must have cidr, or start'],
  [["10.0.0.0/28"], 'spec.blocks[0] "10.0.0.0/28": must have cidr, or start'],
  [[], "spec.blocks: required value"],
])("refuses the blocks %j", (blocks, problem) => {
  expect(runImport("cilium", pool({ blocks })).problems).toEqual([containing(problem)]);
});

test("leaves out a pool that Cilium marks as conflicting", () => {
  const status = { conditions: [{ type: "cilium.io/PoolConflict", status: "True" }] };
  const { pools, notes } = runImport("cilium", pool(), JSON.stringify({ ...JSON.parse(pool({}, "v2", "b")), status }));
  expect(Object.keys(pools)).toEqual(["a"]);
  expect(notes).toContainEqual(containing("CiliumLoadBalancerIPPool b: Not imported"));
});

describe("policies", () => {
  test("apply to the pools whose Services they can select", () => {
    const zone = (name: string) => ({ matchLabels: { zone: name } });
    const { pools, notes } = runImport(
      "cilium",
      pool({ serviceSelector: zone("lan") }),
      pool({ serviceSelector: zone("dmz"), blocks: [{ cidr: "10.0.1.0/28" }] }, "v2", "b"),
      policy({ serviceSelector: zone("lan"), interfaces: ["^eth0$"] }),
      policy({ serviceSelector: zone("dmz"), nodeSelector: zone("edge") }),
    );
    expect(pools["a"]?.["l2"]).toEqual({ interfaces: ["eth0"] });
    expect(pools["b"]?.["l2"]).toEqual({ nodeSelector: zone("edge") });
    expect(notes).not.toContainEqual(containing("selected Services by label"));
  });

  test.each([
    [policy({ serviceSelector: { matchLabels: { a: "b" } } }), "but Cilium selected Services by label (a=b)"],
    [
      policy({ loadBalancerIPs: false, interfaces: ["eth0"] }),
      "No CiliumL2AnnouncementPolicy in the input announces this pool",
    ],
    [policy({ externalIPs: true }), "Berth does not announce spec.externalIPs"],
    [policy({ interfaces: ["^eth0$", "^(eth)+$"] }), "^(eth)+$ cannot be converted to a glob"],
  ])("get a note for what an IPPool cannot express: %s", (other, note) => {
    const { pools, notes } = runImport("cilium", pool(), other);
    expect(pools).toEqual({ a: { addresses } });
    expect(notes).toContainEqual(containing(note));
  });

  test.each([
    ["^eth0$", ["eth0"], true],
    ["br0", ["*br0*"], true],
    ["^en.*", ["en*"], true],
    ["^bond0\\.20$", ["bond0.20"], true],
    ["^(eno|eth)1$|^wl.+", ["eno1", "wl?*", "eth1"], true],
    ["^eth[0-9]+", ["eth?*"], false],
    ["^enp\\ds0?$", ["enp?s*"], false],
  ])("have their interface expression %s converted to globs", (expression, globs, isExact) => {
    expect(regexToGlobs(expression)).toEqual({ globs, isExact });
  });

  test.each(["(?i)eth", "eth(0", "(a|b)".repeat(7)])("cannot have %s converted", (expression) => {
    expect(regexToGlobs(expression)).toBeUndefined();
  });
});

describe("BGP", () => {
  const bgp = (kind: string, spec: object, labels: object = {}) =>
    object("cilium.io/v2", `CiliumBGP${kind}`, "x", spec, { labels });
  const SERVICES = { advertisementType: "Service", service: { addresses: ["LoadBalancerIP"] }, selector: {} };
  const advertisement = (entry: object = {}, labels = { to: "router" }) =>
    bgp("Advertisement", { advertisements: [{ ...SERVICES, ...entry }] }, labels);
  const clusterConfig = (peer: object) => bgp("ClusterConfig", { bgpInstances: [{ localASN: 65001, peers: [peer] }] });
  const peerConfig = bgp("PeerConfig", {
    families: [{ afi: "ipv4", advertisements: { matchLabels: { to: "router" } } }],
  });
  const SESSION = [clusterConfig({ peerAddress: "10.1.0.1", peerConfigRef: { name: "x" } }), peerConfig];
  const peeringPolicy = (router: object) => bgp("PeeringPolicy", { virtualRouters: [router] });
  const serviceSelector = { matchLabels: { zone: "a" } };

  test.each([
    ["an advertisement that a peer selects", [...SESSION, advertisement()]],
    ["an advertisement alone", [advertisement()]],
    ["a peering policy", [peeringPolicy({ serviceSelector: notIn("a") })]],
    ["an object within a string", [JSON.stringify({ manifest: advertisement() })]],
  ])("stays with Cilium, given %s", (_, objects) => {
    const { pools, peers, notes } = runImport("cilium", pool(), ...objects);
    expect([pools, peers]).toEqual([{ a: { addresses, bgp: { peers: [] } } }, {}]);
    expect(notes.slice(1)).toEqual([
      expect.stringMatching(/stay announced by Cilium.*one session.*To let Berth announce/),
    ]);
  });

  test("is combined with layer 2 if a policy announces the pool too", () => {
    expect(runImport("cilium", pool(), policy(), advertisement()).pools).toEqual({
      a: { addresses, l2: {}, bgp: { peers: [] } },
    });
  });

  test.each([
    [
      "pod routes",
      [...SESSION, bgp("Advertisement", { advertisements: [{ advertisementType: "PodCIDR" }] }, { to: "router" })],
    ],
    ["pod routes of a peering policy", [peeringPolicy({ exportPodCIDR: true })]],
    ["cluster IPs", [advertisement({ service: { addresses: ["ClusterIP"] } })]],
    ["an advertisement without a selector", [advertisement({ selector: null })]],
    ["the Services of another pool", [advertisement({ selector: { matchLabels: { zone: "b" } } })]],
    ["an advertisement that no peer config selects", [...SESSION, advertisement({}, { to: "other" })]],
    ["a peer config that no peer uses", [clusterConfig({}), peerConfig, advertisement()]],
  ])("says nothing about a pool, given %s", (_, objects) => {
    const { pools, notes } = runImport("cilium", pool({ serviceSelector }), policy(), ...objects);
    expect(pools).toEqual({ a: { addresses, serviceSelector } });
    expect(notes.join()).not.toContain("BGP");
  });

  test("gets a warning if the advertisements are missing from the input", () => {
    expect(runImport("cilium", pool(), ...SESSION).notes).toContainEqual(
      containing("No CiliumBGPAdvertisement is in the input"),
    );
  });

  test.each([{ advertisementType: "service" }, { service: { addresses: ["LoadBalancer"] } }])(
    "gets a warning for the misspelt type in %j",
    (entry) => {
      expect(runImport("cilium", pool(), advertisement(entry)).notes).toContainEqual(
        containing("spec.advertisements[0] advertises the unknown type"),
      );
    },
  );

  test("has its kinds in the suggested command", () => {
    expect(runImport("cilium", policy()).problems).toEqual([
      expect.stringMatching(
        /ciliumbgpclusterconfigs,ciliumbgppeerconfigs,ciliumbgpadvertisements.*ciliumbgppeeringpolicies/,
      ),
    ]);
  });
});

describe("Services", () => {
  test("request their current addresses, and keep their requests and sharing keys", () => {
    const sharing = { "lbipam.cilium.io/sharing-key": "k", "lbipam.cilium.io/sharing-cross-namespace": "*" };
    const { pools, services, notes } = runImport(
      "cilium",
      pool(),
      service("plain", {}, "10.0.0.2"),
      service("pending", { "io.cilium/lb-ipam-ips": "10.0.0.3" }, ""),
      service("http", sharing, "10.0.0.4"),
      service("dns", sharing, "10.0.0.4", { ports: [{ port: 53 }] }, { namespace: "y" }),
    );
    expect(services).toEqual({
      "x/plain": { "berth.dev/ips": "10.0.0.2" },
      "x/pending": { "berth.dev/ips": "10.0.0.3" },
      "x/http": { "berth.dev/ips": "10.0.0.4", "berth.dev/sharing-key": "k" },
      "y/dns": { "berth.dev/ips": "10.0.0.4", "berth.dev/sharing-key": "k" },
    });
    expect(pools["a"]?.["sharing"]).toBe("AcrossNamespaces");
    expect(notes).toContainEqual(expect.stringMatching(/^Service y\/dns: .*Services of any namespace can share/));
  });

  test("with one of Cilium's classes must be recreated, except those of Node IPAM", () => {
    const { pools, services, notes } = runImport(
      "cilium",
      pool(),
      service("l2", {}, "10.0.0.2", { loadBalancerClass: "io.cilium/l2-announcer" }),
      service("node", {}, "10.0.0.3", { loadBalancerClass: "io.cilium/node" }),
    );
    expect([Object.keys(pools), services]).toEqual([["a"], {}]);
    expect(notes.filter((text) => text.startsWith("Service"))).toEqual([
      expect.stringMatching(/^Service x\/l2: .*Recreate.*10.0.0.2$/),
    ]);
  });
});
