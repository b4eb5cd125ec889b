import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, test } from "@jest/globals";
import { parsePeerWithStatus } from "../../lib/model/bgp/peer.ts";
import { fields, type Json } from "../../lib/model/decode.ts";
import { INHERITED_FIELDS, parseIPPool } from "../../lib/model/ip-pool.ts";
import { API_VERSION } from "../../lib/model/meta.ts";
import { holderJson, parseVirtualIP, usedByText, virtualIPJson } from "../../lib/model/virtual-ip.ts";
import { peerCases, poolCases, scenarios, virtualIpCases } from "../e2e/crds.cases.ts";
import {
  type Crd,
  fullSample,
  pathsRead,
  readCrd,
  readDocuments,
  type Schema,
  schemaOf,
  schemaPaths,
  violations,
} from "./schema.ts";

const pool = readCrd("ippool.yaml");
const vip = readCrd("virtualip.yaml");
const peer = readCrd("bgppeer.yaml");
const crdOf = (kind: unknown) => [pool, vip, peer].find((crd) => crd.spec.names.kind === kind);

const specFieldsOf = (crd: Crd) => schemaOf(crd).properties?.["spec"]?.properties ?? {};

/** The schema without its descriptions and Kubernetes' extensions, such as CEL rules. */
function structureOf(schema: Schema | undefined): unknown {
  const isOmitted = (key: string) => key === "description" || key.startsWith("x-kubernetes-");
  return JSON.parse(JSON.stringify(schema, (key, value) => (isOmitted(key) ? undefined : value)));
}

function rulesOf(schema: Schema): readonly string[] {
  const children = [...Object.values(schema.properties ?? {}), ...(schema.items === undefined ? [] : [schema.items])];
  return [...(schema["x-kubernetes-validations"] ?? []).map(({ rule }) => rule), ...children.flatMap(rulesOf)];
}

/**
 * Whether a CEL rule applies == or != to an IP or CIDR value itself, rather than to the result of one of its methods.
 */
function comparesAddresses(rule: string): boolean {
  let text = rule;
  // Remove the arguments of calls, innermost first.
  for (let before = ""; before !== text; ) {
    before = text;
    text = text.replace(/(\w)\([^()]*\)/g, "$1");
  }
  const address = "\\b(ip|cidr)(\\.ip|\\.masked)?(?![\\w.])";
  return new RegExp(`${address}\\s*[!=]=|[!=]=\\s*${address}`).test(text);
}

/** Returns the path of every property, at any depth, that has no description. */
function undescribedProperties(schema: Schema, path = ""): readonly string[] {
  if (schema.items !== undefined) return undescribedProperties(schema.items, `${path}[]`);
  return Object.entries(schema.properties ?? {}).flatMap(([name, child]) => [
    ...(child.description?.trim() ? [] : [`${path}.${name}`]),
    ...undescribedProperties(child, `${path}.${name}`),
  ]);
}

describe("CRDs and model", () => {
  test.each([
    { crd: pool, kind: "IPPool" },
    { crd: vip, kind: "VirtualIP" },
    { crd: peer, kind: "BGPPeer" },
  ])("every field of $kind has a description for kubectl explain", ({ crd }) => {
    expect(schemaOf(crd).description).toBeTruthy();
    // The API server rejects a CRD that describes metadata.
    expect(undescribedProperties(schemaOf(crd))).toEqual([".metadata"]);
  });

  test.each([
    { crd: pool, kind: "IPPool", short: "ipp" },
    { crd: vip, kind: "VirtualIP", short: "vip" },
    { crd: peer, kind: "BGPPeer", short: "bgpp" },
  ])("$kind has the expected names and a status subresource", ({ crd, kind, short }) => {
    expect(`${crd.spec.group}/${crd.spec.versions[0]?.name}`).toBe(API_VERSION);
    expect(crd.metadata.name).toBe(`${crd.spec.names.plural}.${crd.spec.group}`);
    expect(crd.spec.scope).toBe("Cluster");
    expect(crd.spec.names.kind).toBe(kind);
    expect(crd.spec.names.shortNames).toEqual([short]);
    expect(crd.spec.versions[0]?.subresources.status).toEqual({});
  });

  test.each([
    { crd: pool, kind: "IPPool", parse: parseIPPool },
    { crd: vip, kind: "VirtualIP", parse: parseVirtualIP },
    { crd: peer, kind: "BGPPeer", parse: parsePeerWithStatus },
  ])("the model of $kind reads exactly the fields of the schema", ({ crd, parse }) => {
    const schema = schemaOf(crd);
    const sample = { ...fields(fullSample(schema)), metadata: { name: "sample" } };
    expect(parse(sample)).toBeDefined();
    expect([...pathsRead(sample, parse)].sort()).toEqual([...schemaPaths(schema)].sort());
  });

  test("a serialised VirtualIP matches its schema and parses back unchanged", () => {
    const spec = {
      address: "10.99.0.200",
      pool: "first",
      services: [
        {
          namespace: "default",
          name: "web",
          uid: "u1",
          externalTrafficPolicy: "Local" as const,
          ports: [
            { name: "", protocol: "TCP" as const, port: 80 },
            { name: "dns", protocol: "UDP" as const, port: 53 },
          ],
        },
      ],
      l2: {
        interfaces: ["eth0"],
        nodeSelector: {
          matchLabels: { rack: "a" },
          matchExpressions: [
            { key: "edge", operator: "In" as const, values: ["yes"] },
            { key: "off", operator: "DoesNotExist" as const, values: [] },
          ],
        },
        preferred: [
          { weight: 100, selector: { matchLabels: { edge: "yes" }, matchExpressions: [] } },
          {
            weight: 1,
            selector: {
              matchLabels: {},
              matchExpressions: [{ key: "rack", operator: "In" as const, values: ["a", "b"] }],
            },
          },
        ],
      },
    };
    const json = virtualIPJson("10.99.0.200", spec);
    expect(violations(schemaOf(vip), json)).toEqual([]);
    expect(parseVirtualIP(json)).toMatchObject(spec);
    expect(usedByText([...spec.services, { ...spec.services[0], name: "dns" } as never])).toBe(
      "default/web,default/dns",
    );
  });

  test("a serialised holder record parses back unchanged", () => {
    const holder = {
      node: "n1",
      instance: "n1-x",
      epoch: 7,
      since: "2026-11-01T10:00:00Z",
      interface: "eth0",
      mac: "02:00:00:00:00:01",
      from: "",
      reason: "first-holder",
    };
    const json = {
      ...fields(
        virtualIPJson("10.0.0.1", {
          address: "10.0.0.1",
          pool: "p",
          services: [],
          l2: { interfaces: [], nodeSelector: undefined, preferred: [] },
        }),
      ),
      status: { holder: holderJson(holder) },
    };
    expect(violations(schemaOf(vip), json)).toEqual([]);
    expect(parseVirtualIP(json)?.holder).toEqual(holder);
  });

  test("a VirtualIP inherits every field that its spec shares with the pool's, with the same structure", () => {
    const [poolSpec, vipSpec] = [specFieldsOf(pool), specFieldsOf(vip)];
    // A pool's `dhcp` has settings, and a VirtualIP's identifies one lease.
    const shared = Object.keys(poolSpec).filter((name) => name in vipSpec && name !== "dhcp");
    expect(shared.sort()).toEqual(Object.keys(INHERITED_FIELDS).sort());
    for (const name of shared) expect(structureOf(vipSpec[name])).toEqual(structureOf(poolSpec[name]));
  });

  test("IPPools and VirtualIPs have the same l2 block and the same conditions", () => {
    expect(specFieldsOf(vip)["l2"]?.properties).toEqual(specFieldsOf(pool)["l2"]?.properties);
    expect(schemaOf(vip).properties?.["status"]?.properties?.["conditions"]).toEqual(
      schemaOf(pool).properties?.["status"]?.properties?.["conditions"],
    );
  });

  test.each([
    { crd: pool, kind: "IPPool", parse: parseIPPool },
    { crd: vip, kind: "VirtualIP", parse: parseVirtualIP },
    { crd: peer, kind: "BGPPeer", parse: parsePeerWithStatus },
  ])("the defaults of $kind are the same in the schema and the model", ({ crd, parse }) => {
    const spec: Schema = { type: "object", properties: specFieldsOf(crd) };
    const parseSpec = (raw: Json | undefined) => parse({ metadata: { name: "a" }, spec: raw });
    const withDefaults = parseSpec(fullSample(spec, (schema) => schema.default));
    const withoutDefaults = parseSpec(fullSample(spec, () => undefined));
    expect(withDefaults).toBeDefined();
    expect({ ...withoutDefaults, raw: undefined }).toEqual({ ...withDefaults, raw: undefined });
  });

  test("the columns show single values, since kubectl prints only the first item of a list", () => {
    for (const crd of [pool, vip, peer]) {
      const paths = schemaPaths(schemaOf(crd));
      for (const column of crd.spec.versions[0]?.additionalPrinterColumns ?? []) {
        if (column.jsonPath.startsWith(".metadata") || column.jsonPath.includes("conditions[?(@.type==")) continue;
        expect(paths).toContain(column.jsonPath.slice(1));
      }
    }
    expect(vip.spec.versions[0]?.additionalPrinterColumns.map((column) => column.name)).toEqual(
      "POOL SERVICES ANNOUNCED NODE SINCE REASON ADDRESS INTERFACE MAC EPOCH"
        .split(" ")
        .concat("LAST MOVE", "BGP NODES", "DHCP MAC", "DHCP SERVER", "LEASE END"),
    );
  });

  test("a VirtualIP's REASON column says why it is or is not announced", () => {
    const column = vip.spec.versions[0]?.additionalPrinterColumns.find(({ name }) => name === "REASON");
    expect(column).toEqual({
      name: "REASON",
      type: "string",
      jsonPath: '.status.conditions[?(@.type=="Announced")].reason',
    });
  });

  test("the holder rules are at the schema's root, where `status: null` cannot bypass them", () => {
    const root = schemaOf(vip)["x-kubernetes-validations"] ?? [];
    expect(root.filter((rule) => rule.rule.includes("oldSelf.status.holder"))).toHaveLength(2);
    expect(schemaOf(vip).properties?.["status"]?.["x-kubernetes-validations"]).toBeUndefined();
  });

  test("no rule compares addresses with ==, because Kubernetes 1.31 cannot bound its cost and rejects the CRD", () => {
    const rejected = ["cidr(self) == cidr(self).masked()", "ip(a.replace('-', ':')) == ip(b.c)", "x && ip(a) != y"];
    const accepted = ["ip(a.split('-')[0]).family() == ip(b).family()", "ip(a) in [ip(b)]", "self.size() == 1"];
    expect([...rejected, ...accepted].filter(comparesAddresses)).toEqual(rejected);
    const rules = [pool, vip, peer].flatMap((crd) => rulesOf(schemaOf(crd)));
    expect(rules.length).toBeGreaterThan(10);
    expect(rules.filter(comparesAddresses)).toEqual([]);
  });

  test("every rule has a fixed message, because a computed one with a line break is replaced by the rule's source", () => {
    const texts = [pool, vip, peer].flatMap((crd) => JSON.stringify(crd).match(/"rule":/g) ?? []);
    const messages = [pool, vip, peer].flatMap((crd) => JSON.stringify(crd).match(/"message":"/g) ?? []);
    expect(messages).toHaveLength(texts.length);
    expect(texts.length).toBeGreaterThan(10);
  });
});

describe("objects", () => {
  const accepted = [...poolCases, ...virtualIpCases, ...peerCases].filter((one) => one.refusal === undefined);
  test.each([...accepted, ...scenarios])("$name matches the schema", ({ object }) => {
    const schema = schemaOf(crdOf(object["kind"]) ?? pool);
    expect(violations(schema, object)).toEqual([]);
  });

  test("an invalid object does not match the schema", () => {
    const wrong = {
      spec: {
        addresses: "10.0.0.0/24",
        autoAssign: "yes",
        priority: 0,
        weight: 1,
        l2: { nodeSelector: { matchExpressions: [{ key: "a", operator: "Is" }] } },
      },
    };
    expect(violations(schemaOf(pool), wrong)).toEqual([
      ".spec.addresses: not a list",
      ".spec.autoAssign: not a boolean",
      ".spec.priority: out of bounds",
      ".spec.weight: unknown",
      ".spec.l2.nodeSelector.matchExpressions[0].operator: Is is not one of In,NotIn,Exists,DoesNotExist",
    ]);
    expect(violations(schemaOf(pool), { spec: { dynamicIPv6: {} } })).toEqual([".spec.dynamicIPv6.suffixes: missing"]);
  });
});

describe("examples", () => {
  const files = readdirSync(new URL("../../examples/", import.meta.url)).filter((file) => file.endsWith(".yaml"));

  test("exist", () => {
    expect(files).toEqual(expect.arrayContaining(["first-pool.yaml", "first-service.yaml"]));
  });

  test.each(files)("%s contains complete objects that match the schema", (file) => {
    const documents = readDocuments(`examples/${file}`).map(fields);
    expect(documents.length).toBeGreaterThan(0);
    for (const document of documents) {
      expect(document).toMatchObject({
        apiVersion: expect.any(String),
        kind: expect.any(String),
        metadata: { name: expect.any(String) },
      });
      const crd = crdOf(document["kind"]);
      if (crd !== undefined) expect(violations(schemaOf(crd), document)).toEqual([]);
    }
  });

  test.each(files)("%s uses no image or address of the lab", (file) => {
    const text = readFileSync(new URL(`../../examples/${file}`, import.meta.url), "utf8");
    expect(text).not.toMatch(/lab\.local|imagePullPolicy: Never|10\.99\.|fd99:/);
    // A LoadBalancer Service would expose the /shell endpoint of agnhost's netexec to the whole network.
    expect(text).not.toContain("netexec");
  });

  test("every Service selects the pods of an example", () => {
    const objects = files.flatMap((file) => readDocuments(`examples/${file}`).map(fields));
    const selectorsOf = (kind: string) =>
      objects.filter((object) => object["kind"] === kind).map((object) => fields(fields(object["spec"])["selector"]));
    const podLabels = selectorsOf("Deployment").map((selector) => selector["matchLabels"]);
    expect(podLabels).toEqual(expect.arrayContaining(selectorsOf("Service")));
  });

  test("the first Service requests only what the first pool offers", () => {
    const service = readDocuments("examples/first-service.yaml")
      .map(fields)
      .find((document) => document["kind"] === "Service");
    expect(service?.["spec"]).toMatchObject({ type: "LoadBalancer", ipFamilyPolicy: "PreferDualStack" });
  });
});
