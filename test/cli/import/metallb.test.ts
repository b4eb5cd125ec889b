import { describe, expect, test } from "@jest/globals";
import { object as anyObject, joinDocuments, service } from "./objects.ts";
import { runImport } from "./run-import.ts";

const object = (kind: string, name: string, spec: object, metadata: object = {}) =>
  anyObject("metallb.io/v1beta1", kind, name, spec, metadata);
const pool = (name: string, spec: object = {}, metadata: object = {}) =>
  object("IPAddressPool", name, { addresses: ["10.0.0.0/28"], ...spec }, metadata);
const advertisement = (spec: object = {}, name = "ad") => object("L2Advertisement", name, spec);
const GENERAL = /^(Existing Service addresses were not checked|A pool outside)/;
const ADDRESSES = ["10.0.0.0/28"];
const on = (...hosts: readonly string[]) => ({ nodeSelectors: hosts.map((host) => ({ matchLabels: { host } })) });

describe("converts an IPAddressPool to an IPPool", () => {
  test.each<{ readonly name: string; readonly spec: object; readonly becomes: object; readonly note?: RegExp }>([
    { name: "omits defaults", spec: { autoAssign: true, avoidBuggyIPs: false }, becomes: {} },
    {
      name: "converts autoAssign and avoidBuggyIPs, also when they are strings",
      spec: { autoAssign: "false", avoidBuggyIPs: "yes" },
      becomes: { autoAssign: false, avoidBuggyIPs: true },
      note: /^No IPPool has autoAssign/,
    },
    {
      name: "normalises ranges",
      spec: { addresses: ["10.0.0.1 - 10.0.0.9", "FD00::10-FD00::1F", "10.0.1.5", "“10.0.2.0/30”"] },
      becomes: { addresses: ["10.0.0.1-10.0.0.9", "fd00::10-fd00::1f", "10.0.1.5/32", "10.0.2.0/30"] },
    },
    {
      name: "reads a CIDR with host bits as the whole network, with a note",
      spec: { addresses: ["10.0.0.1/24"] },
      becomes: { addresses: ["10.0.0.0/24"] },
      note: /^IPPool a: 10\.0\.0\.1\/24 was converted to 10\.0\.0\.0\/24, .*excluded: \[10\.0\.0\.1\/32\]$/,
    },
    { name: "converts a priority", spec: { serviceAllocation: { priority: 20 } }, becomes: { priority: 20 } },
    { name: "treats priority 0 as unset", spec: { serviceAllocation: { priority: 0 } }, becomes: {} },
    {
      name: "converts namespaces and merges selectors that differ in one label",
      spec: {
        serviceAllocation: {
          namespaces: ["a"],
          namespaceSelectors: [{ matchLabels: { tier: 1 } }, { matchLabels: { tier: 2 } }],
        },
      },
      becomes: {
        namespaces: ["a"],
        namespaceSelector: { matchExpressions: [{ key: "tier", operator: "In", values: ["1", "2"] }] },
      },
    },
    {
      name: "keeps the first selector when they cannot be merged, so the pool stays restricted",
      spec: {
        serviceAllocation: {
          serviceSelectors: [
            { matchLabels: { app: "dns" } },
            { matchExpressions: [{ key: "edge", operator: "Exists" }] },
          ],
        },
      },
      becomes: { serviceSelector: { matchLabels: { app: "dns" } } },
      note: /^IPPool a: This pool is restricted to app=dns, because its serviceSelectors .*Not imported: edge Exists\. Add a common label/,
    },
    {
      name: "reports an unknown field",
      spec: { autoAsign: false },
      becomes: {},
      note: /^IPAddressPool a: Unknown field spec\.autoAsign was not imported/,
    },
    {
      name: "notes that Berth reserves the first address of a /64",
      spec: { addresses: ["fd00::/120"] },
      becomes: { addresses: ["fd00::/120"] },
      note: /^IPPool a: Berth never assigns .*A Service that uses fd00:: will get a new address$/,
    },
  ])("$name", ({ spec, becomes, note }) => {
    const { pools, notes, problems } = runImport("metallb", joinDocuments(pool("a", spec), advertisement()));
    expect(problems).toEqual([]);
    expect(pools).toEqual({ a: { addresses: ADDRESSES, ...becomes } });
    const own = notes.filter((text) => !GENERAL.test(text));
    expect(own).toEqual(note === undefined ? [] : [expect.stringMatching(note)]);
  });

  test("shifts all priorities up when one is below 1, and keeps pools without a priority last", () => {
    const at = (priority: number) => ({ serviceAllocation: { priority } });
    const { pools } = runImport("metallb", joinDocuments(pool("a", at(-5)), pool("b", at(3)), pool("c")));
    expect(Object.values(pools).map(({ priority }) => priority)).toEqual([1, 9, undefined]);
  });
});

describe("converts a pool's L2Advertisements to its l2 block", () => {
  const selects = (...values: readonly string[]) =>
    values.length === 1
      ? { matchLabels: { host: values[0] } }
      : { matchExpressions: [{ key: "host", operator: "In", values }] };
  test.each<{ readonly name: string; readonly specs: readonly object[]; readonly l2?: object; readonly note?: RegExp }>(
    [
      { name: "an empty advertisement selects every node and interface", specs: [{}] },
      {
        name: "matches the pool by name",
        specs: [{ ipAddressPools: ["a"], interfaces: ["eth0"] }],
        l2: { interfaces: ["eth0"] },
      },
      {
        name: "matches the pool by label",
        specs: [{ ipAddressPoolSelectors: [{ matchLabels: { zone: "1" } }], interfaces: ["eth0"] }],
        l2: { interfaces: ["eth0"] },
      },
      {
        name: "ignores an advertisement for another pool",
        specs: [{ ipAddressPools: ["b"], interfaces: ["eth9"] }, {}],
        note: /^L2Advertisement ad0: References pool b, which is not in the input/,
      },
      { name: "combines node selectors with OR", specs: [on("n1", "n2")], l2: { nodeSelector: selects("n1", "n2") } },
      {
        name: "combines several advertisements",
        specs: [
          { ...on("n1"), interfaces: ["eth0"] },
          { ...on("n2"), interfaces: ["eth0"] },
        ],
        l2: { interfaces: ["eth0"], nodeSelector: selects("n1", "n2") },
      },
      { name: "an advertisement for every node overrides the other selectors", specs: [on("n1"), {}] },
      {
        name: "cannot keep interfaces tied to particular nodes",
        specs: [
          { ...on("n1"), interfaces: ["eth0"] },
          { ...on("n2"), interfaces: ["eth1"] },
        ],
        l2: { interfaces: ["eth0", "eth1"], nodeSelector: selects("n1", "n2") },
        note: /^IPPool a: An IPPool uses one list of interfaces for all nodes, but MetalLB used eth0 on host=n1, and eth1 on host=n2/,
      },
      {
        name: "handles node selectors with different labels",
        specs: [{ nodeSelectors: [{ matchLabels: { host: "n1" } }, { matchLabels: { rack: "b" } }] }],
        l2: { nodeSelector: selects("n1") },
        note: /^IPPool a: Only nodes matching host=n1 will announce this pool, .*Not imported: rack=b/,
      },
      {
        name: "handles preferred nodes",
        specs: [{ preferredNodeSelectors: [{ weight: 50, preference: { matchLabels: { host: "n1" } } }] }],
        l2: { preferred: [{ weight: 50, selector: selects("n1") }] },
      },
      {
        name: "reports Service selectors, which the l2 block does not support",
        specs: [{ serviceSelectors: [{ matchLabels: { app: "web" } }] }],
        note: /^IPPool a: Berth announces every Service .*\(app=web\)/,
      },
    ],
  )("$name", ({ specs, l2, note }) => {
    const objects = specs.map((spec, index) => advertisement(spec, `ad${index}`));
    const { pools, notes, problems } = runImport(
      "metallb",
      joinDocuments(pool("a", {}, { labels: { zone: 1 } }), ...objects),
    );
    expect(problems).toEqual([]);
    expect(pools).toEqual({ a: l2 === undefined ? { addresses: ADDRESSES } : { addresses: ADDRESSES, l2 } });
    const own = notes.filter((text) => !GENERAL.test(text));
    expect(own).toEqual(note === undefined ? [] : [expect.stringMatching(note)]);
  });

  test("notes that Berth will announce a pool that has no advertisement in MetalLB", () => {
    const { notes } = runImport(
      "metallb",
      joinDocuments(pool("a"), pool("b"), advertisement({ ipAddressPools: ["b"] })),
    );
    expect(notes).toContainEqual(expect.stringMatching(/^IPPool a: No advertisement selects this pool/));
    expect(notes).not.toContainEqual(expect.stringMatching(/^IPPool b: No advertisement/));
  });
});

describe("the legacy ConfigMap", () => {
  test("converts every pool field", () => {
    const pools = `address-pools:\n- addresses: ["10.0.0.0/28"]\n  name: a\n  protocol: layer2\n  auto-assign: off\n  avoid-buggy-ips: true\n`;
    expect(runImport("metallb", pools).pools).toEqual({
      a: { addresses: ADDRESSES, autoAssign: false, avoidBuggyIPs: true },
    });
  });

  test("is ignored when custom resources exist, since a MetalLB upgrade leaves it behind", () => {
    const { pools, notes } = runImport(
      "metallb",
      joinDocuments(pool("a"), "address-pools: [{ name: b, addresses: [x] }]"),
    );
    expect(pools).toEqual({ a: { addresses: ADDRESSES } });
    expect(notes).toContainEqual(expect.stringMatching(/^1\.yaml: address-pools was not imported/));
  });

  test("replaces invalid Kubernetes names with unused ones and updates the Services", () => {
    const names = ["Office_LAN", "office-lan", "Büro"];
    const items = names.map((name, index) => ({ name, protocol: "layer2", addresses: [`10.0.${index}.0/28`] }));
    const services = [
      service("wiki", { "metallb.universe.tf/address-pool": "Office_LAN" }, "10.0.0.3"),
      service("scan", { "metallb.io/address-pool": "office-lan" }, "10.0.1.3"),
    ];
    const seen = runImport("metallb", JSON.stringify({ "address-pools": items }), joinDocuments(...services));
    expect(Object.keys(seen.pools)).toEqual(["office-lan-2", "office-lan", "buro"]);
    expect(seen.services).toEqual({ "x/wiki": { "metallb.universe.tf/address-pool": "office-lan-2" } });
    expect(seen.notes).toContainEqual(expect.stringMatching(/^IPPool office-lan-2: Renamed from "Office_LAN"/));
  });
});

describe("changes a Service only where Berth would interpret it differently", () => {
  const NEW = "metallb.io/";
  const OLD = "metallb.universe.tf/";
  test.each<{ readonly name: string; readonly given: string; readonly patch?: object; readonly note?: RegExp }>([
    {
      name: "keeps annotations with either prefix",
      given: service("a", { [`${OLD}address-pool`]: "a", [`${NEW}allow-shared-ip`]: "k" }, "10.0.0.3"),
    },
    {
      name: "keeps both prefixes when their values agree",
      given: service("a", { [`${OLD}allow-shared-ip`]: "k", [`${NEW}allow-shared-ip`]: "k" }, "10.0.0.3"),
    },
    {
      name: "removes the old prefix when the values differ",
      given: service("a", { [`${OLD}address-pool`]: "b", [`${NEW}address-pool`]: "a" }, "10.0.0.3"),
      patch: { [`${OLD}address-pool`]: null },
      note: /MetalLB uses metallb\.io\/address-pool: a/,
    },
    {
      name: "handles a request for a pool that does not exist",
      given: service("a", { [`${NEW}address-pool`]: "gone" }, "10.0.0.3"),
      note: /^Service x\/a: Requests pool "gone", which was not imported/,
    },
    {
      name: "drops a request for an address that cannot be allocated",
      given: service("a", { [`${NEW}loadBalancerIPs`]: "10.0.0.3,fd00::" }, "10.0.0.3,fd00::"),
      patch: { [`${NEW}loadBalancerIPs`]: "10.0.0.3" },
      note: /^Service x\/a: Cannot keep fd00:: and will get a new address/,
    },
    {
      name: "notes that a Service of another class must be recreated",
      given: service("a", {}, "10.0.0.3", { loadBalancerClass: "example.org/lb" }),
      note: /^Service x\/a: Berth does not handle loadBalancerClass "example\.org\/lb", .*annotation berth\.dev\/ips: 10\.0\.0\.3$/,
    },
    {
      name: "ignores a Service of another class with an address outside the pools",
      given: service("a", {}, "172.16.0.1", { loadBalancerClass: "example.org/lb" }),
    },
    {
      name: "leaves a Service of Berth's class unchanged",
      given: service("a", {}, "10.0.0.3", { loadBalancerClass: "berth.dev/l2" }),
    },
    {
      name: "leaves a Service of another type unchanged",
      given: service("a", { [`${NEW}address-pool`]: "gone" }, "10.0.0.3", { type: "ClusterIP" }),
    },
    {
      name: "reports an address that is outside the imported pools",
      given: service("a", {}, "172.16.0.1"),
      note: /^Service x\/a: Uses 172\.16\.0\.1, which is not in any imported pool/,
    },
  ])("$name", ({ given, patch, note }) => {
    const { services, notes, problems, pools } = runImport(
      "metallb",
      joinDocuments(pool("a"), advertisement({ interfaces: ["eth0"] }), given),
    );
    expect(problems).toEqual([]);
    expect(Object.keys(pools)).toEqual(["a"]);
    expect(services).toEqual(patch === undefined ? {} : { "x/a": patch });
    expect(notes).toEqual(note === undefined ? [] : [expect.stringMatching(note)]);
  });

  test("creates a separate pool for a MetalLB address outside all pools", () => {
    const { pools } = runImport(
      "metallb",
      joinDocuments(pool("a"), service("a", { [`${NEW}ip-allocated-from-pool`]: "b" }, "10.9.0.3")),
    );
    expect(pools["kept-addresses"]).toEqual({ addresses: ["10.9.0.3/32"], autoAssign: false });
  });

  test("enables cross-namespace sharing on a pool whose address several namespaces share", () => {
    const other = service("b", { [`${NEW}allow-shared-ip`]: "k" }, "10.0.0.3").replace('"x"', '"y"');
    const { pools } = runImport(
      "metallb",
      joinDocuments(pool("a"), service("a", { [`${NEW}allow-shared-ip`]: "k" }, "10.0.0.3"), other),
    );
    expect(pools).toEqual({ a: { addresses: ADDRESSES, sharing: "AcrossNamespaces" } });
  });
});

describe("imports only one namespace, as MetalLB reads only one", () => {
  const within = (namespace: string, range: string) => pool("a", { addresses: [range] }, { namespace });
  test("picks the namespace with the advertisement", () => {
    const ad = object("L2Advertisement", "ad", {}, { namespace: "lb" });
    const { pools, notes } = runImport(
      "metallb",
      joinDocuments(within("default", "10.1.0.0/28"), within("lb", "10.2.0.0/28"), ad),
    );
    expect(pools).toEqual({ a: { addresses: ["10.2.0.0/28"] } });
    expect(notes).toContainEqual(
      expect.stringMatching(/^IPAddressPool a: Not imported \(10\.1\.0\.0\/28\): it is in namespace "default"/),
    );
  });

  test("asks the user to choose when the namespace is ambiguous", () => {
    const { problems } = runImport(
      "metallb",
      joinDocuments(within("one", "10.1.0.0/28"), within("two", "10.2.0.0/28")),
    );
    expect(problems).toHaveLength(2);
    expect(problems[0]).toMatch(
      /metadata\.namespace "one": pools were found in several namespaces\. MetalLB reads only one/,
    );
  });
});

test.each([
  { where: "in the values of the chart", content: "loadBalancerClass: example.org/lb\nspeaker: {}\n" },
  { where: "in the operator's object", content: object("MetalLB", "metallb", { loadBalancerClass: "example.org/lb" }) },
])("reports a custom load balancer class $where, with a remedy", ({ content }) => {
  const { notes } = runImport("metallb", joinDocuments(pool("a"), content));
  expect(notes).toContainEqual(
    expect.stringMatching(/^MetalLB handles only loadBalancerClass "example\.org\/lb"\. .*BERTH_CLASS_LESS=false$/),
  );
});
