/** MetalLB: IPAddressPools with their advertisements, the AddressPools before them, and the ConfigMap before those. */
import { fields, type Json, type JsonObject } from "../../../lib/model/decode.ts";
import type { L2Rules } from "../../../lib/model/selector.ts";
import { flagOf, labelsOf, listOf, nameOf, numberOf, tellUnknown, textOf, textsOf } from "../input/fields.ts";
import { type Findings, type Found, type Marks, tellKinds } from "../input/find.ts";
import { inside, type Report, refuse, tell } from "../input/report.ts";
import { readRanges } from "../pools/addresses.ts";
import { type PoolDraft, priorityFromOne, readWhole } from "../pools/pools.ts";
import { eitherOf, readSelectors, selectorText } from "../pools/selectors.ts";
import { tellPeering, tellRouted } from "./bgp.ts";
import { type Advertisement, l2RulesOf, readAdvertisement, type Taker, takerOf } from "./metallb-l2.ts";

export const metallbMarks: Marks = {
  isOwn: (apiVersion) => apiVersion.startsWith("metallb.io/"),
  isSettings: (raw) =>
    "address-pools" in raw || ("loadBalancerClass" in raw && ("speaker" in raw || "configInline" in raw)),
  text: /address-pools["']?\s*:|kind["']?\s*:\s*["']?(IPAddressPool|AddressPool|L2Advertisement|BGPAdvertisement)\b/,
  parameter: "configInline.",
};

const POOL_KINDS = ["IPAddressPool", "AddressPool"];
/** What MetalLB writes itself. */
const STATUS_KINDS = ["ServiceL2Status", "ServiceBGPStatus", "ConfigurationState"];
const BGP_KINDS = ["BGPPeer", "BGPAdvertisement", "BFDProfile", "Community"];
const POOL_FIELDS = ["addresses", "autoAssign", "avoidBuggyIPs", "serviceAllocation", "protocol", "bgpAdvertisements"];
const OLD_POOL_FIELDS = ["name", "protocol", "addresses", "auto-assign", "avoid-buggy-ips", "bgp-advertisements"];
const OLD_FIELDS = ["address-pools", "peers", "bgp-communities", "bfd-profiles"];

export function metallbPools(report: Report, found: Findings): readonly PoolDraft[] {
  tellKinds(report, found.objects, [...POOL_KINDS, ...BGP_KINDS, ...STATUS_KINDS, "L2Advertisement", "MetalLB"]);
  const objects = ownNamespace(report, found.objects);
  const ofKind = (...kinds: readonly string[]) =>
    objects.filter(({ raw }) => kinds.includes(textOf(raw["kind"]) ?? ""));
  const pools = ofKind(...POOL_KINDS);
  const advertisements = ofKind("L2Advertisement").map((one) => readAdvertisement(report, one));
  const routes = ofKind("BGPAdvertisement").map((one) => takerOf(report, one));
  tellMissing(report, ofKind("L2Advertisement", "BGPAdvertisement"), pools);
  tellPeering(
    report,
    "MetalLB",
    ofKind(...BGP_KINDS).map(({ at }) => at.object),
  );
  tellClass(report, [
    ...ofKind("MetalLB").map(({ raw }) => fields(raw["spec"])),
    ...found.settings.map(({ raw }) => raw),
  ]);
  const drafts = readWhole(report, pools, (one) => readPool(report, one, advertisements, routes));
  const old = found.settings.filter(({ raw }) => "address-pools" in raw);
  if (pools.length === 0)
    return tellSubnets(
      report,
      old.flatMap((one) => readSettings(report, one)),
    );
  const stale = "address-pools was not imported: MetalLB ignores it when IPAddressPools exist";
  for (const { at } of old) tell(report, at.object || at.file, stale);
  return tellSubnets(report, priorityFromOne(drafts));
}

/** The input does not have the nodes' subnets, so this is said wherever it may be so. Returns the pools as they are. */
function tellSubnets(report: Report, pools: readonly PoolDraft[]): readonly PoolDraft[] {
  const text =
    "A pool outside the nodes' subnets needs spec.l2.interfaces, such as [eth0]. Unlike MetalLB, Berth does not announce it otherwise. To find such pools after installing Berth, run: kubectl berth doctor";
  if (pools.some(({ l2 }) => (l2?.interfaces.length ?? 0) === 0)) tell(report, "", text);
  return pools;
}

/** MetalLB reads its own namespace alone: that of the pools; of several the one with advertisements. */
function ownNamespace(report: Report, objects: readonly Found[]): readonly Found[] {
  const namespaceOf = ({ raw }: Found): string => textOf(fields(raw["metadata"])["namespace"]) ?? "";
  const isPool = ({ raw }: Found): boolean => POOL_KINDS.includes(textOf(raw["kind"]) ?? "");
  const named = (some: readonly Found[]) => [...new Set(some.map(namespaceOf).filter((name) => name !== ""))];
  const all = named(objects.filter(isPool));
  const advertised = all.filter((name) => objects.some((one) => !isPool(one) && namespaceOf(one) === name));
  const usual = all.filter((name) => name === "metallb-system");
  const [own] = [all, advertised, usual].find(({ length }) => length === 1) ?? [];
  const others = objects.filter((one) => all.length > 0 && !["", own].includes(namespaceOf(one)));
  for (const { raw, at } of others) {
    const namespace = namespaceOf({ raw, at });
    const ranges = textsOf(fields(raw["spec"])["addresses"]).join(", ");
    const wayOut = "MetalLB reads only one namespace. Make sure that you import only the namespace it uses";
    const left = `Not imported${ranges && ` (${ranges})`}: it is in namespace "${namespace}", but the other objects are in "${own}". ${wayOut}`;
    if (own !== undefined) tell(report, at.object, left);
    else
      refuse(report, inside(at, "metadata.namespace"), namespace, `pools were found in several namespaces. ${wayOut}`);
  }
  return objects.filter((one) => !others.includes(one));
}

function readPool(
  report: Report,
  found: Found,
  advertisements: readonly Advertisement[],
  routes: readonly Taker[],
): PoolDraft {
  const { raw, at } = found;
  const spec = fields(raw["spec"]);
  const place = inside(at, "spec");
  const name = nameOf(report, inside(at, "metadata"), raw["metadata"]);
  tellUnknown(report, at.object, place, spec, POOL_FIELDS);
  const labels = labelsOf(fields(raw["metadata"])["labels"]);
  const isOld = raw["kind"] === "AddressPool";
  const isRouted = isOld ? spec["protocol"] === "bgp" : routes.some((takes) => takes(name, labels));
  if (isRouted) tellRouted(report, `IPPool ${name}`, "MetalLB");
  return {
    at,
    name,
    ranges: readRanges(report, `IPPool ${name}`, inside(place, "addresses"), spec["addresses"]),
    autoAssign: flagOf(report, place, spec, "autoAssign") ?? true,
    avoidBuggyIPs: flagOf(report, place, spec, "avoidBuggyIPs"),
    ...readAllocation(report, found, name),
    l2: isOld ? undefined : l2Of(report, name, labels, advertisements, isRouted),
  };
}

function l2Of(
  report: Report,
  name: string,
  labels: Readonly<Record<string, string>>,
  advertisements: readonly Advertisement[],
  isRouted: boolean,
): L2Rules | undefined {
  const about = `IPPool ${name}`;
  const taking = advertisements.filter(({ takes }) => takes(name, labels));
  if (taking.length > 0) return l2RulesOf(report, about, taking);
  if (advertisements.length > 0 && !isRouted) {
    const text =
      "No advertisement selects this pool, so MetalLB does not announce its addresses. Berth will announce them";
    tell(report, about, text);
  }
  if (advertisements.length === 0 && !isRouted) {
    const text =
      "No L2Advertisement found in the input. If you have any that select nodes or interfaces, import them together with the pools";
    tell(report, "", text);
  }
  return undefined;
}

/** `serviceAllocation`: one of its selectors is enough, while an IPPool has one that must hold. */
function readAllocation(report: Report, { raw, at }: Found, name: string): Partial<PoolDraft> {
  const allocation = fields(fields(raw["spec"])["serviceAllocation"]);
  const place = inside(at, "spec.serviceAllocation");
  tellUnknown(report, at.object, place, allocation, [
    "priority",
    "namespaces",
    "namespaceSelectors",
    "serviceSelectors",
  ]);
  const single = (field: string) => {
    const [first, ...others] = eitherOf(readSelectors(report, inside(place, field), allocation[field]));
    if (others.length > 0 && first !== undefined) {
      const left = others.map(selectorText).join("; or ");
      const text = `This pool is restricted to ${selectorText(first)}, because its ${field} cannot be merged into one selector. Not imported: ${left}. Add a common label to all the selected objects and select that label`;
      tell(report, `IPPool ${name}`, text);
    }
    return first;
  };
  return {
    // 0 is none there.
    priority: numberOf(report, place, allocation, "priority") || undefined,
    namespaces: textsOf(allocation["namespaces"]),
    namespaceSelector: single("namespaceSelectors"),
    serviceSelector: single("serviceSelectors"),
  };
}

/** The ConfigMap of MetalLB up to 0.12, also as `configInline` in the values of its chart. */
function readSettings(report: Report, { raw, at }: Found): readonly PoolDraft[] {
  tellUnknown(report, at.object || at.file, at, raw, OLD_FIELDS);
  const peering = OLD_FIELDS.slice(1).filter(
    (field) => Object.keys(fields(raw[field])).length + listOf(raw[field]).length > 0,
  );
  tellPeering(
    report,
    "MetalLB",
    peering.map((field) => inside(at, field).path),
  );
  const list = inside(at, "address-pools");
  const items = listOf(raw["address-pools"]).map((item, index) => ({ item, at: inside(list, index) }));
  return readWhole(report, items, ({ item, at: place }) => readOldPool(report, item, place));
}

function readOldPool(report: Report, item: Json, at: Found["at"]): PoolDraft {
  const raw = fields(item);
  const name = nameOf(report, at, raw);
  tellUnknown(report, `IPPool ${name}`, at, raw, OLD_POOL_FIELDS);
  if (textOf(raw["protocol"]) === "bgp") tellRouted(report, `IPPool ${name}`, "MetalLB");
  return {
    at,
    name,
    ranges: readRanges(report, `IPPool ${name}`, inside(at, "addresses"), raw["addresses"]),
    autoAssign: flagOf(report, at, raw, "auto-assign") ?? true,
    avoidBuggyIPs: flagOf(report, at, raw, "avoid-buggy-ips"),
  };
}

function tellMissing(report: Report, advertisements: readonly Found[], pools: readonly Found[]): void {
  const known = pools.map(({ raw }) => textOf(fields(raw["metadata"])["name"]));
  for (const { raw, at } of advertisements) {
    const missing = textsOf(fields(raw["spec"])["ipAddressPools"]).filter((name) => !known.includes(name));
    if (missing.length > 0)
      tell(
        report,
        at.object,
        `References pool ${missing.join(", ")}, which is not in the input. If it exists, import it too`,
      );
  }
}

function tellClass(report: Report, settings: readonly JsonObject[]): void {
  for (const raw of settings) {
    const name = textOf(raw["loadBalancerClass"]) ?? "";
    if (name === "") continue;
    const text = `MetalLB handles only loadBalancerClass "${name}". Berth handles berth.dev/l2 and Services without a class. The class cannot be edited, so recreate each Service of class "${name}", or change its type to ClusterIP and back. Use class berth.dev/l2 or no class, and put its current address in the berth.dev/ips annotation. If another load balancer handles Services without a class, set BERTH_CLASS_LESS=false`;
    tell(report, "", text);
  }
}
