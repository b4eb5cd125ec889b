/**
 * Applies the Helm chart's `pools` and `bgp.peers` values. The objects cannot be templates, because Helm rejects objects
 * whose CRD is in the same release. They cannot be hook objects either, because Helm deletes and recreates those on every
 * upgrade.
 *
 * The chart repeats this file's checks and conversions in templates/_validate.tpl, so change both together.
 */
import { ignoreNotFound } from "../../lib/kube/errors.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { asObject, asText, fields, items, type Json, type JsonObject, parseMeta } from "../../lib/model/decode.ts";
import { CHART_POOL_ANNOTATION, parseIPPool } from "../../lib/model/ip-pool.ts";
import { API_VERSION } from "../../lib/model/meta.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { compilePool, isFatal } from "../ipam/pools/pool-config.ts";
import type { HookApi } from "./retry.ts";

const APPLY_QUERY = { fieldManager: "berth-chart", force: "true", fieldValidation: "Strict" };

/** Each value is a list of specs with a `name`. If it is undefined, no object of that kind changes. */
type ChartValues = Readonly<Record<"pools" | "bgp.peers", Json | undefined>>;

interface Resource {
  readonly value: keyof ChartValues;
  readonly kind: string;
  readonly plural: string;
  /**
   * Marks an object as the chart's. The value is the object's name, so a copy under another name is not the chart's.
   * Only marked objects are ever deleted.
   */
  readonly annotation: string;
  /** Runs the controller's checks that the CRD cannot express. */
  readonly check?: (object: Json) => readonly string[];
}

/** BGPPeers come first, so that a new pool finds those that it names. */
const RESOURCES: readonly Resource[] = [
  { value: "bgp.peers", kind: "BGPPeer", plural: "bgppeers", annotation: "berth.dev/helm-peer" },
  { value: "pools", kind: "IPPool", plural: "ippools", annotation: CHART_POOL_ANNOTATION, check: checkPool },
];

/**
 * What to apply for the fields in which `{}` has a meaning. `l2` gets a field with its default value, because
 * server-side apply turns a non-atomic object without fields into null, which the API server then rejects.
 */
const EMPTY_VALUES = new Map<string, Json>([
  ["bgp", {}],
  ["dhcp", {}],
  ["l2", { interfaces: [] }],
  ["bfd", {}],
  ["peers", []],
]);

interface Entry {
  readonly resource: Resource;
  readonly index: number;
  readonly name: string;
  readonly spec: JsonObject;
}

/**
 * Applies the listed objects, then deletes the chart's objects that are no longer listed. If any entry is invalid,
 * rejects with "bad-config" and changes nothing.
 */
export async function syncChartValues(
  api: HookApi,
  values: ChartValues,
  printLine: (line: string) => void,
): Promise<void> {
  const resources = RESOURCES.filter(({ value }) => values[value] !== undefined);
  const entries = resources.flatMap((resource) =>
    items(values[resource.value]).map((raw, index) => ({ resource, index, ...parseEntry(raw) })),
  );
  const find = (resource: Resource, name: string) =>
    entries.find((entry) => entry.resource === resource && entry.name === name);
  const problems: string[] = [];
  for (const entry of entries) {
    const { resource, index, name } = entry;
    const isRepeated = find(resource, name) !== entry;
    const found = isRepeated ? ["name: already used. Give each entry its own name"] : await findProblems(api, entry);
    problems.push(...found.map((problem) => `${resource.value}[${index}] (${name}): ${problem}`));
  }
  if (problems.length > 0) {
    const kinds = resources.map(({ kind }) => kind).join(" or ");
    throw new BerthError("bad-config", `invalid chart value. No ${kinds} was changed.\n${problems.join("\n")}`);
  }
  // Applying comes first, so that the addresses of a renamed pool are in some pool at all times.
  for (const entry of entries) {
    await applyEntry(api, entry, APPLY_QUERY);
    printLine(`${entry.resource.kind.toLowerCase()}/${entry.name} applied`);
  }
  for (const resource of resources) {
    const list = fields(await api.get(apiPath(API_VERSION, resource.plural)));
    for (const { name, uid, annotations } of items(list["items"]).flatMap((raw) => parseMeta(raw) ?? [])) {
      if (annotations[resource.annotation] !== name || find(resource, name) !== undefined) continue;
      const options = { apiVersion: "v1", kind: "DeleteOptions", preconditions: { uid } };
      // An earlier attempt may have deleted the object without a response.
      await ignoreNotFound(api.delete(apiPath(API_VERSION, resource.plural, { name }), options));
      printLine(`${resource.kind.toLowerCase()}/${name} deleted`);
    }
  }
}

function parseEntry(raw: Json): Pick<Entry, "name" | "spec"> {
  const { name, ...spec } = fields(raw);
  const definedFields = Object.entries(spec).filter(([, field]) => field !== null);
  return { name: asText(name) ?? "", spec: normalize(Object.fromEntries(definedFields)) };
}

function normalize(object: JsonObject): JsonObject {
  return Object.fromEntries(Object.entries(object).map(([key, value = null]) => [key, normalizeField(key, value)]));
}

/** Helm's `--set` turns `addresses=RANGE` into a string, and `KEY={}` into a list with one empty string. */
function normalizeField(key: string, value: Json): Json {
  if (["addresses", "suffixes"].includes(key) && typeof value === "string") return [value];
  if (["{}", '[""]'].includes(JSON.stringify(value))) return EMPTY_VALUES.get(key) ?? value;
  const nested = asObject(value);
  return ["bgp", "dynamicIPv6"].includes(key) && nested !== undefined ? normalize(nested) : value;
}

/** Has the API server validate the object without storing it. */
async function findProblems(api: HookApi, entry: Entry): Promise<readonly string[]> {
  try {
    const object = await applyEntry(api, entry, { ...APPLY_QUERY, dryRun: "All" });
    return entry.resource.check?.(object) ?? [];
  } catch (thrown) {
    const { code, message } = BerthError.from(thrown);
    if (code !== "api-refused") throw thrown;
    return [message];
  }
}

function checkPool(object: Json): readonly string[] {
  const pool = parseIPPool(object);
  const problems = pool === undefined ? [] : compilePool(pool.meta.name, pool).problems;
  return problems.filter(({ reason }) => isFatal(reason)).map(({ message }) => message);
}

function applyEntry(api: HookApi, entry: Entry, query: Readonly<Record<string, string>>): Promise<Json> {
  const { resource, name, spec } = entry;
  const metadata = { name, annotations: { [resource.annotation]: name } };
  const object = { apiVersion: API_VERSION, kind: resource.kind, metadata, spec };
  return api.patch(apiPath(API_VERSION, resource.plural, { name }), "apply", object, { query });
}
