/** PureLB: ServiceGroups of both versions, and the interfaces of its LBNodeAgent. */
import type { TypedRange } from "../../../lib/address/typed.ts";
import { fields, type JsonObject } from "../../../lib/model/decode.ts";
import type { L2Rules } from "../../../lib/model/selector.ts";
import { flagOf, listOf, nameOf, tellUnknown, textOf, textsOf } from "../input/fields.ts";
import { type Findings, type Found, type Marks, tellKinds } from "../input/find.ts";
import { inside, type Place, type Report, tell } from "../input/report.ts";
import { readRanges } from "../pools/addresses.ts";
import { type PoolDraft, readWhole } from "../pools/pools.ts";
import type { Habits } from "../services/movers.ts";
import { tellPeering, tellRouted } from "./bgp.ts";

export const purelbMarks: Marks = {
  isOwn: (apiVersion) => /^(bgp\.)?purelb\.io\//.test(apiVersion),
  isSettings: (raw) => "serviceGroup" in raw,
  text: /kind["']?\s*:\s*["']?ServiceGroup\b/,
};

const SPEC_FIELDS = [
  "local",
  "remote",
  "netbox",
  "egw",
  "external",
  "namespaces",
  "enforceNamespaces",
  "namespaceDefault",
];
const KIND_FIELDS = [
  "subnet",
  "pool",
  "aggregation",
  "v4pool",
  "v6pool",
  "v4pools",
  "v6pools",
  "multiPool",
  "balancePools",
];
const OUTPUT = "allocated-by|allocated-from|pool-type|announcing-IPv4|announcing-IPv6";
const READ = "service-group|addresses|allow-shared-ip";

export const purelbHabits: Habits = {
  product: "PureLB",
  isTheirs: ({ meta, loadBalancerClass }) =>
    meta.annotations["purelb.io/allocated-by"] !== undefined || loadBalancerClass?.startsWith("purelb.io/") === true,
  wishesOf: ({ meta: { annotations } }) => ({
    ips: annotations["purelb.io/addresses"],
    pool: annotations["purelb.io/service-group"],
    sharingKey: annotations["purelb.io/allow-shared-ip"],
  }),
  annotations: { all: /^purelb\.io\//, quiet: new RegExp(`/(${OUTPUT}|${READ}|skip-ipv6-dad|re-evaluate)$`) },
};

export function purelbPools(report: Report, found: Findings): readonly PoolDraft[] {
  const objects = [...found.objects, ...found.settings.flatMap((one) => groupOfValues(report, one))];
  const ofKind = (kind: string) => objects.filter(({ raw }) => raw["kind"] === kind);
  tellKinds(report, objects, ["ServiceGroup", "LBNodeAgent", "BGPConfiguration", "BGPNodeStatus"]);
  tellPeering(
    report,
    "PureLB",
    ofKind("BGPConfiguration").map(({ at }) => at.object),
  );
  if (objects.length > 0) {
    const text =
      "PureLB adds addresses to node interfaces. IPPools report ReservedAddressInUse until PureLB is uninstalled and the addresses are removed. This is harmless";
    tell(report, "", text);
  }
  const l2 = interfacesOf(report, ofKind("LBNodeAgent"));
  return readWhole(report, ofKind("ServiceGroup"), (one) => readGroup(report, one, l2));
}

/** The values of the chart have one group. */
function groupOfValues(report: Report, { raw, at }: Found): readonly Found[] {
  const { name, spec } = fields(raw["serviceGroup"]);
  const place = inside(at, "serviceGroup");
  if (flagOf(report, place, fields(raw["serviceGroup"]), "create") !== true) return [];
  return [{ raw: { kind: "ServiceGroup", metadata: { name }, spec }, at: place }];
}

/** Services without an annotation draw from the group `default`, or from the one that is their namespace's. */
function readGroup(report: Report, { raw, at }: Found, l2: L2Rules | undefined): PoolDraft | undefined {
  const spec = fields(raw["spec"]);
  const place = inside(at, "spec");
  const name = nameOf(report, inside(at, "metadata"), raw["metadata"]);
  const about = `IPPool ${name}`;
  tellUnknown(report, at.object, place, spec, SPEC_FIELDS);
  const isRouted = spec["local"] === undefined;
  const kind = isRouted ? "remote" : "local";
  if (isRouted && spec["remote"] === undefined) {
    const wayOut = "To assign these addresses to new Services, create an IPPool with the range";
    const text = `Not imported, because its addresses come from an external source (Netbox or another service). ${wayOut}`;
    tell(report, at.object, text);
    return undefined;
  }
  if (isRouted) tellRouted(report, about, "PureLB");
  const body = fields(spec[kind]);
  const inner = inside(place, kind);
  tellUnknown(report, at.object, inner, body, KIND_FIELDS);
  tellHabits(report, about, inner, body);
  const namespaces = textsOf(spec["namespaces"]);
  const isClosed = flagOf(report, place, spec, "enforceNamespaces") === true;
  if (isClosed && namespaces.length > 0) {
    const selector = `namespaceSelector: { matchExpressions: [{ key: kubernetes.io/metadata.name, operator: NotIn, values: [${namespaces.join(", ")}] }] }`;
    const text = `When this pool is full, Services in ${namespaces.join(", ")} get addresses from the unrestricted pools. To prevent that, add this to those pools: ${selector}`;
    tell(report, about, text);
  }
  const isUnasked = flagOf(report, place, spec, "namespaceDefault") === true;
  return {
    at,
    name,
    ranges: groupRanges(report, about, inner, body),
    autoAssign: name === "default" || (isUnasked && namespaces.length > 0),
    namespaces,
    l2: isRouted ? undefined : l2,
  };
}

/** A range stands in the group itself, in one entry for each family, or in lists of entries; a CIDR begins with its address. */
function groupRanges(report: Report, about: string, at: Place, body: JsonObject): readonly TypedRange[] {
  const entries = ["v4pool", "v6pool", "v4pools", "v6pools"].flatMap((field) => {
    const isList = Array.isArray(body[field]);
    return listOf(body[field]).map((entry, index) => ({
      entry: fields(entry),
      at: isList ? inside(inside(at, field), index) : inside(at, field),
    }));
  });
  if (body["pool"] !== undefined || entries.length === 0) entries.unshift({ entry: body, at });
  return entries.flatMap(({ entry, at: place }) =>
    readRanges(report, about, inside(place, "pool"), entry["pool"], "from-here"),
  );
}

function tellHabits(report: Report, about: string, at: Place, body: JsonObject): void {
  if (flagOf(report, at, body, "multiPool") === true) {
    const text =
      "multiPool is not supported: Berth assigns one address per IP family, not one per range. Each Service keeps the first address of each family in its status";
    tell(report, about, text);
  }
  if (flagOf(report, at, body, "balancePools") === true) {
    tell(
      report,
      about,
      "balancePools is not supported: Berth assigns the lowest free address first, instead of alternating between ranges",
    );
  }
}

/** `default` is the interface of the default route there; here it is the one whose subnet has the address. */
function interfacesOf(report: Report, agents: readonly Found[]): L2Rules | undefined {
  const names = agents.flatMap(({ raw }) => {
    const spec = fields(raw["spec"]);
    const local = fields(spec["local"]);
    const name = textOf(local["localint"] ?? local["localInterface"] ?? spec["localInterface"]) ?? "default";
    return name === "default" || name === "" ? [] : [name];
  });
  const [name, ...others] = [...new Set(names)];
  if (name === undefined) return undefined;
  if (others.length === 0 && /^[\w.@:-]+$/.test(name))
    return { interfaces: [name], nodeSelector: undefined, preferred: [] };
  const text = `PureLB announces on the interfaces ${names.join(" and ")}, which cannot be converted to a single interface name. If the subnet does not identify the interface, set spec.l2.interfaces in the IPPools to names or globs such as en*`;
  tell(report, "", text);
  return undefined;
}
