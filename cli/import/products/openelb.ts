/** OpenELB, Porter before: each Eip is one range. */
import { asText, fields, type JsonObject } from "../../../lib/model/decode.ts";
import type { L2Rules, LabelSelector } from "../../../lib/model/selector.ts";
import { flagOf, labelsOf, nameOf, numberOf, tellUnknown, textOf, textsOf } from "../input/fields.ts";
import type { Findings, Found, Marks } from "../input/find.ts";
import { inside, type Report, refuse, tell } from "../input/report.ts";
import { readRanges } from "../pools/addresses.ts";
import { type PoolDraft, priorityFromOne, readWhole } from "../pools/pools.ts";
import type { Habits } from "../services/movers.ts";
import { tellPeering, tellRouted } from "./bgp.ts";

export const openelbMarks: Marks = {
  isOwn: (apiVersion, kind) =>
    apiVersion.startsWith("network.kubesphere.io/") && ["Eip", "BgpConf", "BgpPeer"].includes(kind),
  isSettings: () => false,
  text: /kind["']?\s*:\s*["']?Eip\b/,
};

const DOMAIN = /^[a-z0-9.-]*\b(openelb|porter)\.kubesphere\.io\//;
const SERVED = "lb.kubesphere.io/v1alpha1";
const FIELDS = [
  "address",
  "protocol",
  "interface",
  "disable",
  "usingKnownIPs",
  "priority",
  "namespaces",
  "namespaceSelector",
];

export const openelbHabits: Habits = {
  product: "OpenELB",
  isTheirs: ({ meta }) => SERVED in meta.annotations,
  wishesOf: ({ meta }) => ({
    ips: annotated(meta.annotations, "eip", "v1alpha1"),
    pool: annotated(meta.annotations, "eip", "v1alpha2"),
  }),
  annotations: { all: DOMAIN, quiet: /^(eip|protocol|layer2)\./ },
};

function annotated(annotations: Readonly<Record<string, string>>, word: string, version: string): string | undefined {
  return ["openelb", "porter"]
    .map((name) => annotations[`${word}.${name}.kubesphere.io/${version}`])
    .find((text) => text !== undefined);
}

export function openelbPools(report: Report, { objects }: Findings): readonly PoolDraft[] {
  const eips = objects.filter(({ raw }) => raw["kind"] === "Eip");
  tellPeering(
    report,
    "OpenELB",
    objects.filter((one) => !eips.includes(one)).map(({ at }) => at.object),
  );
  if (objects.length > 0) {
    const text = `OpenELB handles only Services with the ${SERVED} annotation. Berth handles every LoadBalancer Service without a class. To limit Berth to class berth.dev/l2, set BERTH_CLASS_LESS=false`;
    tell(report, "", text);
  }
  const drafts = readWhole(report, eips, (one) => readEip(report, one));
  const ranked = drafts.filter(({ priority }) => priority !== undefined);
  // All at one priority is the same as none.
  const isOrdered = new Set(ranked.map(({ priority }) => priority)).size > 1;
  return isOrdered ? priorityFromOne(drafts) : drafts.map((draft) => ({ ...draft, priority: undefined }));
}

/** Only the default Eip, and those for some namespaces, give addresses unasked. */
function readEip(report: Report, { raw, at }: Found): PoolDraft {
  const spec = fields(raw["spec"]);
  const place = inside(at, "spec");
  const name = nameOf(report, inside(at, "metadata"), raw["metadata"]);
  const about = `IPPool ${name}`;
  tellUnknown(report, at.object, place, spec, FIELDS);
  const isDefault = Object.entries(labelsOf(fields(raw["metadata"])["annotations"])).some(
    ([annotation, value]) => annotation.endsWith(".kubesphere.io/is-default-eip") && value === "true",
  );
  const drawers = { namespaces: textsOf(spec["namespaces"]), namespaceSelector: selectorOf(spec) };
  const isForSome = drawers.namespaces.length > 0 || drawers.namespaceSelector !== undefined;
  const isOff = flagOf(report, place, spec, "disable") === true;
  if (isOff)
    tell(
      report,
      about,
      "The Eip is disabled in OpenELB. Berth will not assign its addresses automatically, but Services can still request the pool by name",
    );
  if (isDefault && isForSome)
    tell(report, about, "The default Eip applies to all namespaces, so its namespace restrictions were not imported");
  if (!isDefault && isForSome) {
    const text =
      "Services in other namespaces cannot use this pool, even if they request it by name. When it is full, Services in its namespaces get addresses from other pools";
    tell(report, about, text);
  }
  const priority = numberOf(report, place, spec, "priority") ?? 0;
  return {
    at,
    name,
    ranges: readRanges(report, about, inside(place, "address"), spec["address"]),
    autoAssign: !isOff && (isDefault || isForSome),
    ...(isDefault || !isForSome ? {} : { ...drawers, priority }),
    l2: readInterface(report, about, spec, { raw, at }),
  };
}

function selectorOf(spec: JsonObject): LabelSelector | undefined {
  const matchLabels = labelsOf(spec["namespaceSelector"]);
  return Object.keys(matchLabels).length === 0 ? undefined : { matchLabels, matchExpressions: [] };
}

function readInterface(report: Report, about: string, spec: JsonObject, { at }: Found): L2Rules | undefined {
  const protocol = textOf(spec["protocol"]) || "bgp";
  if (protocol === "bgp") {
    tellRouted(report, about, "OpenELB");
    return undefined;
  }
  if (protocol !== "layer2" && protocol !== "vip") {
    refuse(report, inside(at, "spec.protocol"), protocol, "must be one of: layer2, vip, bgp");
  }
  if (protocol === "vip") tell(report, about, "Berth announces this pool like any other, so keepalived is not needed");
  const name = asText(spec["interface"])?.trim() ?? "";
  if (name === "") return undefined;
  if (!name.startsWith("can_reach:")) return { interfaces: [name], nodeSelector: undefined, preferred: [] };
  const text = `${name} was not imported. Berth announces each address on the interface whose subnet contains it. To use another interface, set spec.l2.interfaces`;
  tell(report, about, text);
  return undefined;
}
