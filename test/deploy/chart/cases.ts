/**
 * Valid and invalid entries of `pools` and `bgp.peers`, and the means to ask Helm and the hook Job which they reject.
 * The two must agree. validation.e2e.ts checks that without a cluster, and test/e2e/helm-values.e2e.ts with one.
 */
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { dump } from "js-yaml";
import { syncChartValues } from "../../../controller/chart-pools/sync.ts";
import { formatIp, UNUSABLE_BLOCKS } from "../../../lib/address/ip.ts";
import type { KubeApi } from "../../../lib/kube/api.ts";
import { fields, type Json, type JsonObject } from "../../../lib/model/decode.ts";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { readCrd, type Schema, schemaOf } from "../../crds/schema.ts";
import { peerCases, poolCases, routeCases } from "../../e2e/crds.cases.ts";
import { chartPath, type Helm } from "../../lab/addons/helm.ts";

export type List = "pools" | "bgp.peers";

export const valuesOf = (list: List, entries: readonly Json[]): JsonObject =>
  list === "pools" ? { pools: entries } : { bgp: { peers: entries } };

/** Runs `helm template` with a values file. */
export async function templateWith(helm: Helm, values: Json, ...more: readonly string[]): ReturnType<Helm> {
  await using folder = await mkdtempDisposable(join(tmpdir(), "berth-values-"));
  const file = join(folder.path, "values.yaml");
  await writeFile(file, dump(values));
  return await helm("template", "berth", chartPath, "--values", file, ...more);
}

const withNames = (specs: readonly JsonObject[]): readonly Json[] =>
  specs.map((spec, index) => ({ name: `case-${index}`, ...spec }));

/** Returns the specs that the error message names, as JSON. */
function namedIn(message: string, specs: readonly JsonObject[]): readonly string[] {
  const indexes = new Set([...message.matchAll(/^(?:pools|bgp\.peers)\[(\d+)\]/gm)].map(([, index]) => Number(index)));
  if (message !== "" && indexes.size === 0) throw new Error(`unexpected error: ${message}`);
  return specs.filter((_, index) => indexes.has(index)).map((spec) => JSON.stringify(spec));
}

export async function rejectedByHelm(helm: Helm, list: List, specs: readonly JsonObject[]): Promise<readonly string[]> {
  return namedIn((await templateWith(helm, valuesOf(list, withNames(specs)))).stderr, specs);
}

/** One of the specs must be invalid, so that the Job changes nothing. */
export async function rejectedByJob(
  api: KubeApi,
  list: List,
  specs: readonly JsonObject[],
): Promise<readonly string[]> {
  const values = { pools: undefined, "bgp.peers": undefined, [list]: withNames(specs) };
  const message = await syncChartValues(api, values, () => {}).then(
    () => "",
    (thrown: unknown) => BerthError.from(thrown).message,
  );
  return namedIn(message, specs);
}

/** The cases that test the CRDs' own rules. */
export const crdCases = (list: List): readonly { readonly spec: JsonObject; readonly isAdmitted: boolean }[] =>
  (list === "pools" ? [...poolCases, ...routeCases] : peerCases).map(({ object, refusal }) => ({
    spec: fields(object["spec"]),
    isAdmitted: refusal === undefined,
  }));

/** The text with each character in turn left out, doubled, or preceded by a zero. */
const withTypos = (text: string): readonly string[] =>
  [...text].flatMap((character, index) =>
    ["", character + character, `0${character}`].map((typo) => text.slice(0, index) + typo + text.slice(index + 1)),
  );

const ADDRESSES: readonly string[] = [
  ...["10.0.25.199", "fd00::a:B0", "1:2:3:4:5:6:7:8000", "64:ff9b::1.2.3.4"].flatMap(withTypos),
  ...["1:2:3:4:5:6:7::", "::2:3:4:5:6:7:8", "1:2:3:4::5:6:7:8", "1:2:3:4:5:6:1.2.3.4", "1:2:3:4:5:6:7:1.2.3.4"],
  ...["::1.2.3.4", "::ffff:1.2.3.4", "1.2.3.4::", "fd00::g", "fd00::1%eth0", "[fd00::1]", "10.0.0.256", "0x0a.0.0.1"],
  ...[" 10.0.0.1", "10.0.0.1\n", "router", "$(POD_NAME)", "１0.0.0.1", ""],
  ...UNUSABLE_BLOCKS.flatMap(({ family, first, last }) =>
    [first - 1n, first, last, last + 1n].map((value) =>
      formatIp({ family, value: BigInt.asUintN(family === 4 ? 32 : 128, value) }),
    ),
  ),
];

const RANGES: readonly string[] = [
  ...ADDRESSES,
  ...["10.0.0.9-10.0.0.10", "10.0.0.20-21", "10.0.0.16/28", "fd00::9-fd00::10", "fd00::a0-B0", "fd00::/64"].flatMap(
    withTypos,
  ),
  ...[..."\t\n\v\f\r\u00a0\u1680\u2003\u200b\u2028\u202f\u3000\ufeff ,;\"'`[](){}|"].flatMap((separator) => [
    `10.0.0.1${separator}10.0.0.2`,
    `10.0.0.1${separator}-${separator}10.0.0.2`,
  ]),
  ...[..."\u2010\u2013\u2015\u2016\u2212~"].map((dash) => `10.0.0.1${dash}10.0.0.2`),
  ...[
    "126.0.0.1-128.0.0.1",
    "128.0.0.0/1",
    "240.0.0.0/5",
    "2000::/3",
    "0.0.0.0/0",
    "::/0",
    "10.0.0.1/32",
    "fd00::1/129",
  ],
  ...["fd00:: fd01::", "10.0.0.0 /24", "10.0.0.0/24-10.0.1.0", "10.0.0.1-10.0.1.0/24", "10.0.0.1-0.9", "fd00::-9"],
  ...[
    "fd00::1.2.3.4-5",
    "10.0.0.1-::ffff:10.0.0.2",
    "10.0.0.1-10.0.0.1",
    "10.0.0.1, lan",
    "10.0.0.1 \u2013 0",
    "[]",
    " ",
  ],
];

const SUFFIXES: readonly string[] = [
  ...["::1:0-::1:ff", "::a:0/120"].flatMap(withTypos).filter((text) => text.includes(":")),
  ...[
    "::1:0-ff",
    "::1:53",
    "::1:0 \u2013 ::1:ff",
    "::1:0, ::2:0",
    "[::1:0]",
    " ::1:0\n",
    "0:0:0:0:1:2:3:4",
    "::1.2.3.4",
  ],
  ...["::", "::1", "::-::ff", "::/64", "::/63", "::ffff:1:2", "::ffff:ffff:ffff:ffff", "::1:0:0:0:0", "::1:ff-::1:0"],
  ...["::1:0-2001:db8::1", "::1:0, 10.0.0.1", "::1:0-10.0.0.1", "::1:1/120", "2001:db8::1:0/120"],
];

/** Values of `within` that the CRD admits. */
const WITHIN: readonly string[] = ["::/0", "fd00::/8", " 2001:DB8::/32\n", "2001:db8::1/64", "fe80::/10", "ff00::/8"];

const withDynamicIPv6 = (change: JsonObject): JsonObject => ({ dynamicIPv6: { suffixes: ["::1:0/120"], ...change } });

function aggregatePools(): readonly JsonObject[] {
  const sets = [
    { addresses: ["10.0.0.0/24", "fd00::/64"] },
    { addresses: ["10.0.0.128/25", "10.0.0.0-127", "fd00::-f", "fd00::10-ff"] },
    { addresses: ["10.0.0.0-200", "10.0.0.100-255, 10.0.0.7"] },
    { addresses: ["10.0.0.0-126", "10.0.0.128-255", "fd00::1-ff"] },
    { addresses: ["10.0.0.0/23"], excluded: ["10.0.1.0-9", "10.0.1.5-255", "10.9.9.9", "255.255.255.255"] },
    { addresses: ["10.0.0.0/24", "fd00::/64"], excluded: ["10.0.0.1", "fd00::/120"] },
    { addresses: ["10.0.0.5"], excluded: ["0.0.0.0/0"] },
  ];
  const lengths = [...[1, 23, 24, 25, 32].map((ipv4) => ({ ipv4 })), ...[63, 64, 120, 121].map((ipv6) => ({ ipv6 }))];
  return sets.flatMap((set) => lengths.map((prefixLength) => ({ ...set, bgp: { routes: [{}, { prefixLength }] } })));
}

const SMALLEST = { pools: { addresses: ["10.0.0.1"] }, "bgp.peers": { asn: 1 } };
const withBgp = (bgp: Json): JsonObject => ({ ...SMALLEST.pools, bgp });
const withCommunity = (community: string) => withBgp({ routes: [{ communities: [community] }] });

/** Pools that the CRD admits, so that only the controller can reject them. A comma exempts a range from the CRD's rules. */
export const controllerPools: readonly JsonObject[] = [
  ...RANGES.map((text) => ({ addresses: [`,${text},`] })),
  ...aggregatePools(),
  ...SUFFIXES.map((text) => withDynamicIPv6({ suffixes: [`,${text},`] })),
  ...WITHIN.map((within) => withDynamicIPv6({ within })),
  withDynamicIPv6({ suffixes: "::1:0-::1:ff" }),
  ...[{}, [""], { maxLeases: 256, clusterName: "my home" }].map((dhcp) => ({ dhcp })),
  ...["fd00::/64", "64:ff9b::1.2.3.4", "fd00::1, 10.0.0.1"].map((text) => ({ dhcp: {}, addresses: [text] })),
  { ...withDynamicIPv6({}), dhcp: {}, excluded: ["10.0.0.1-10.0.0.9"], avoidBuggyIPs: true },
  { ...withDynamicIPv6({}), excluded: ["::1:53"], avoidBuggyIPs: true },
  ...[["10.0.0.0/8"], ["10.0.0.0/8", "11.0.0.0"], ["10.0.0.0/8", "10.0.0.0/9", "fd00::/64"], ["10.0.0.1-11.0.0.1"]].map(
    (addresses) => ({ addresses, excluded: ["10.0.0.0/9"], avoidBuggyIPs: true }),
  ),
  ...[{}, { peers: [] }, { peers: ["a"] }, { peers: ["a", "b"] }].map((bgp) =>
    withBgp({ ...bgp, routes: [{ peers: ["b"] }] }),
  ),
  ...["4294967295:0:0", "0:4294967296:0", "large:0:0:9999999999", " Local_AS "].map(withCommunity),
];

/** A small value that matches the schema. Some are invalid for other reasons. */
function smallestValue(schema: Schema): Json {
  const { required = [], properties = {} } = schema;
  if (properties["operator"] !== undefined) return { key: "a", operator: "In", values: ["a"] };
  if (properties["suffixes"] !== undefined) return { suffixes: ["::1:0"] };
  if (properties["addresses"] !== undefined && properties["dynamicIPv6"] !== undefined) return SMALLEST.pools;
  if (properties["matchLabels"] !== undefined) return { matchLabels: { a: "a" } };
  if (schema.type === "object")
    return Object.fromEntries(
      Object.entries(properties).flatMap(([key, child]) =>
        required.includes(key) ? [[key, smallestValue(child)]] : [],
      ),
    );
  return { array: ["10.0.0.1"], string: "10.0.0.1", integer: schema.minimum ?? 1, boolean: true }[schema.type];
}

/** Values of every type, and values on both sides of each of the schema's bounds. */
function oddValues(schema: Schema): readonly Json[] {
  const { minimum, maximum, maxLength, maxItems, items } = schema;
  const atAndAbove = (bound: number | undefined) => (bound === undefined ? [] : [bound, bound + 1]);
  const item = (index: number) =>
    items?.type === "object" ? smallestValue(items) : `10.1.${index >> 8}.${index & 255}`;
  return [
    ...[null, "", "1", "a b", 1, 1.5, false, [], [""], {}, { unknown: "a" }],
    ...(schema.enum ?? []),
    ...atAndAbove(minimum === undefined ? undefined : minimum - 1),
    ...atAndAbove(maximum),
    ...atAndAbove(maxLength).flatMap((length) => ["a".repeat(length), "é".repeat(length)]),
    ...atAndAbove(maxItems).map((length) => Array.from({ length }, (_, index) => item(index))),
  ];
}

/** Values in which one field, at any depth, is odd. */
function withOddField(schema: Schema): readonly Json[] {
  const variants = (child: Schema) => [...oddValues(child), ...withOddField(child)];
  if (schema.items !== undefined) return variants(schema.items).map((item) => [item]);
  const children = schema.additionalProperties ? { a: schema.additionalProperties } : (schema.properties ?? {});
  return Object.entries(children).flatMap(([key, child]) =>
    variants(child).map((value) => ({ ...fields(smallestValue(schema)), [key]: value })),
  );
}

/** Every case, including those that only a real API server can judge. */
export function allSpecs(list: List): readonly JsonObject[] {
  const schema = schemaOf(readCrd(list === "pools" ? "ippool.yaml" : "bgppeer.yaml")).properties?.["spec"];
  if (schema === undefined) throw new Error(`the CRD of ${list} has no spec`);
  const names = [
    "a.b-c",
    "0",
    "A",
    "a_b",
    "a..b",
    "a.-b",
    "-a",
    "a b",
    "a".repeat(253),
    "a".repeat(254),
    "twice",
    "twice",
  ];
  const common = [
    ...crdCases(list).map(({ spec }) => spec),
    ...withOddField(schema).map(fields),
    ...names.map((name) => ({ ...SMALLEST[list], name })),
    { ...SMALLEST[list], unknown: null },
  ];
  if (list === "bgp.peers")
    return [
      ...common,
      ...ADDRESSES.map((addresses) => ({ asn: 1, addresses })),
      { asn: 1, interface: "a", addresses: [] },
    ];
  return [
    ...common,
    ...controllerPools,
    { addresses: ["10.0.0.1\u008510.0.0.2"] },
    // Beside the IPv4 address of the smallest pool, every value of dhcp is invalid.
    ...withOddField({ type: "object", properties: { dhcp: schema.properties?.["dhcp"] ?? schema } }).map(fields),
    ...SUFFIXES.map((text) => withDynamicIPv6({ suffixes: [text] })),
    ...[...withTypos("2001:db8::/64"), "::ffff:0:0/64", "10.0.0.0/8"].map((within) => withDynamicIPv6({ within })),
    ...[...new Set(RANGES)].map((text) => ({ ...SMALLEST.pools, excluded: [text] })),
    ...["00001:1", "060000:1", "1:65536", "LARGE:1:2:3", "large:1:2", "1:2:3:4", "1: 2"].map(withCommunity),
  ];
}
