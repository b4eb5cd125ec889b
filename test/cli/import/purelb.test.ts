import { describe, expect, test } from "@jest/globals";
import { joinDocuments, node, object, service } from "./objects.ts";
import { runImport } from "./run-import.ts";

const group = (name: string, spec: object) => object("purelb.io/v2", "ServiceGroup", name, spec);
const POOL = { subnet: "10.0.0.0/24", pool: "10.0.0.16/28", aggregation: "default" };
const ADDRESSES = ["10.0.0.16/28"];

describe("converts a ServiceGroup to an IPPool", () => {
  test.each<{
    readonly name: string;
    readonly group?: string;
    readonly spec: object;
    readonly becomes: object;
    readonly note?: RegExp;
  }>([
    { name: "converts a range set directly on the group", spec: { local: POOL }, becomes: {} },
    {
      name: "converts one range of each family",
      spec: { local: { v4pool: POOL, v6pool: { pool: "fd00::10-fd00::1f" } } },
      becomes: { addresses: [...ADDRESSES, "fd00::10-fd00::1f"] },
    },
    {
      name: "lists",
      spec: { local: { v4pools: [POOL, { pool: "10.0.1.0/28" }], v6pools: [] } },
      becomes: { addresses: [...ADDRESSES, "10.0.1.0/28"] },
    },
    {
      name: "starts a CIDR at the address as written",
      spec: { local: { pool: "10.0.0.200/24" } },
      becomes: { addresses: ["10.0.0.200-10.0.0.255"] },
    },
    {
      name: "turns off autoAssign for a group other than `default`",
      group: "lab",
      spec: { local: POOL },
      becomes: { autoAssign: false },
    },
    {
      name: "keeps autoAssign for a namespace's group",
      group: "lab",
      spec: { local: POOL, namespaces: ["a"], namespaceDefault: true },
      becomes: { namespaces: ["a"] },
    },
    {
      name: "converts a group that enforces its namespaces",
      group: "lab",
      spec: { local: POOL, namespaces: ["a"], enforceNamespaces: true },
      becomes: { autoAssign: false, namespaces: ["a"] },
      note: /operator: NotIn, values: \[a\]/,
    },
    {
      name: "handles allocation of one address from every range",
      spec: { local: { ...POOL, multiPool: true } },
      becomes: {},
      note: /multiPool/,
    },
    {
      name: "reports balancePools",
      spec: { local: { ...POOL, balancePools: true } },
      becomes: {},
      note: /balancePools/,
    },
  ])("$name", ({ group: name = "default", spec, becomes, note }) => {
    const { pools, notes, problems } = runImport("purelb", group(name, spec));
    expect(problems).toEqual([]);
    expect(pools).toEqual({ [name]: { addresses: ADDRESSES, ...becomes } });
    expect(notes.filter((text) => text.startsWith("IPPool "))).toEqual(
      note === undefined ? [] : [expect.stringMatching(note)],
    );
  });

  test.each([
    { create: true, pools: { lan: { addresses: ADDRESSES, autoAssign: false } } },
    { create: false, pools: {} },
  ])("reads the chart values with create set to $create", ({ create, pools }) => {
    const values = { serviceGroup: { name: "lan", create, spec: { local: POOL } }, lbnodeagent: {} };
    expect(runImport("purelb", JSON.stringify(values)).pools).toEqual(pools);
  });

  test("skips a group with externally managed addresses, with a note, and its Services keep their addresses", () => {
    const netbox = group("rented", { netbox: { url: "http://netbox", tenant: "k8s" } });
    const { pools, notes, problems } = runImport(
      "purelb",
      joinDocuments(netbox, service("s", { "purelb.io/allocated-by": "PureLB" }, "10.7.0.3")),
    );
    expect(problems).toEqual([]);
    expect(pools).toEqual({ "kept-addresses": { addresses: ["10.7.0.3/32"], autoAssign: false } });
    expect(notes).toContainEqual(expect.stringMatching(/^ServiceGroup rented: Not imported/));
  });

  test.each<{ readonly name: string; readonly agent: object; readonly l2?: object; readonly isTold?: boolean }>([
    { name: "the interface of the default route", agent: { local: { localint: "default" } } },
    { name: "one interface", agent: { local: { localInterface: "eth1" } }, l2: { interfaces: ["eth1"] } },
    { name: "a regular expression", agent: { local: { localint: "^en(p|s).*" } }, isTold: true },
  ])("handles an LBNodeAgent that specifies $name", ({ agent, l2, isTold = false }) => {
    const { pools, notes } = runImport(
      "purelb",
      joinDocuments(group("default", { local: POOL }), object("purelb.io/v1", "LBNodeAgent", "default", agent)),
    );
    expect(pools).toEqual({ default: l2 === undefined ? { addresses: ADDRESSES } : { addresses: ADDRESSES, l2 } });
    expect(notes.some((text) => text.startsWith("PureLB announces on the interfaces"))).toBe(isTold);
  });
});

test("converts requests on Services to Berth's annotations, but not what PureLB itself recorded", () => {
  const dual = { ipFamilies: ["IPv4", "IPv6"], ipFamilyPolicy: "PreferDualStack" };
  const noted = {
    "purelb.io/allocated-by": "PureLB",
    "purelb.io/allocated-from": "default",
    "purelb.io/announcing-IPv4": "n1,eth0",
  };
  const { services, notes } = runImport(
    "purelb",
    joinDocuments(
      group("default", { local: { v4pool: POOL, v6pool: { pool: "fd00::10-fd00::1f" } } }),
      service("plain", noted, "10.0.0.17"),
      service(
        "requesting",
        { ...noted, "purelb.io/addresses": "10.0.0.18, fd00::12", "purelb.io/service-group": "default" },
        "10.0.0.18,fd00::12",
        dual,
      ),
      service("shares", { "purelb.io/allow-shared-ip": "files", "purelb.io/allow-local": "true" }, "10.0.0.19"),
      service("classed", {}, "10.0.0.20", { loadBalancerClass: "purelb.io/purelb" }),
    ),
  );
  expect(services).toEqual({
    "x/requesting": { "berth.dev/ips": "10.0.0.18,fd00::12", "berth.dev/pool": "default" },
    "x/shares": { "berth.dev/sharing-key": "files" },
  });
  expect(notes).toContainEqual(
    expect.stringMatching(/^Service x\/shares: Berth does not support the annotation purelb\.io\/allow-local/),
  );
  expect(notes).toContainEqual(
    expect.stringMatching(/^Service x\/classed: Berth does not handle loadBalancerClass "purelb\.io\/purelb"/),
  );
});

describe("routed groups", () => {
  const v1 = (local: object) => object("purelb.io/v1", "ServiceGroup", "default", { local });
  const FAR = { subnet: "10.8.0.0/24", pool: "10.8.0.16/28" };
  const NODE = node("n1", "10.0.0.2");

  test.each<[string, string, object, string]>([
    ["a remote group", group("default", { remote: { v4pools: [FAR] } }), { bgp: {} }, "PureLB routes this group"],
    [
      "an aggregated subnet that is on no Node",
      v1({ ...FAR, aggregation: "/32" }),
      { bgp: {} },
      "replace spec.bgp with spec.l2",
    ],
    [
      "a subnet that may be on another interface",
      v1(FAR),
      { l2: {}, bgp: {} },
      "remove spec.bgp instead, and otherwise spec.l2",
    ],
    [
      "one of two subnets",
      v1({ v4pools: [POOL, { ...FAR, aggregation: "/32" }] }),
      { l2: {}, bgp: {} },
      "No Node has an address in 10.8.0.0/24, so",
    ],
  ])("get a bgp block: %s", (_, content, announcement, note) => {
    const { pools, notes } = runImport("purelb", content, NODE);
    expect(pools).toEqual({ default: { addresses: expect.anything(), ...announcement } });
    expect(notes.filter((text) => text.startsWith("IPPool"))).toEqual([
      expect.stringContaining(note),
      expect.stringContaining("no BGPPeer was imported"),
    ]);
  });

  test("do not include a group whose subnet has a Node, however large it is", () => {
    const { pools, notes } = runImport("purelb", v1({ ...FAR, subnet: "10.0.0.0/8", aggregation: "/32" }), NODE);
    expect(pools).toEqual({ default: { addresses: [FAR.pool] } });
    expect(notes.filter((text) => /IPPool default|routes/.test(text))).toEqual([]);
  });

  test("cannot be recognised without the Nodes, which gets a warning", () => {
    expect(runImport("purelb", v1(FAR)).notes).toContainEqual(
      expect.stringMatching(/subnet is on no node.*import the Nodes/),
    );
  });
});
