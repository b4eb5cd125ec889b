/** kube-vip: the ConfigMap of its cloud provider has the ranges, by namespace; the control plane's address is another matter. */
import { formatIp, parseIp } from "../../../lib/address/ip.ts";
import { formatRange, rangeSize } from "../../../lib/address/range.ts";
import type { TypedRange } from "../../../lib/address/typed.ts";
import { fields, type Json } from "../../../lib/model/decode.ts";
import type { Service } from "../../../lib/model/service.ts";
import { flagOf, listOf, textOf } from "../input/fields.ts";
import type { Findings, Found, Marks } from "../input/find.ts";
import { inside, type Report, tell } from "../input/report.ts";
import { readRanges } from "../pools/addresses.ts";
import { type PoolDraft, poolWith, readWhole } from "../pools/pools.ts";
import type { Habits, Wishes } from "../services/movers.ts";

const RANGE_KEY = /^(cidr|range)-(.+)$/;
const OPTION_KEY = /^(search-order|skip-end-ips-in-cidr|(allow-share|interface)-.+)$/;
/** It asks a DHCP server for the address. */
const ANY = /^(0\.0\.0\.0|::)(\/\d+)?$/;

export const kubeVipMarks: Marks = {
  // Its DaemonSet or static Pod names the control plane's address.
  isOwn: (_apiVersion, kind) => kind === "DaemonSet" || kind === "Pod",
  isSettings: (raw) => Object.keys(raw).some((key) => RANGE_KEY.test(key)),
  text: /^\s*["']?(cidr|range)-[a-z0-9-]+["']?\s*:/m,
};

const OUTPUT = "loadbalancerIPs|vipHost|active-endpoint|active-endpoint-ipv6|kube-vip-class|ignore";

export const kubeVipHabits: Habits = {
  product: "kube-vip",
  isTheirs: ({ meta, loadBalancerClass, loadBalancerIP }) =>
    // Without its provider people write the address themselves.
    (loadBalancerClass === undefined && loadBalancerIP !== "") ||
    meta.labels["implementation"] === "kube-vip" ||
    loadBalancerClass?.startsWith("kube-vip.io/") === true ||
    Object.keys(meta.annotations).some((name) => name.startsWith("kube-vip.io/")),
  isLeftAlone: ({ meta }) => meta.annotations["kube-vip.io/ignore"] === "true",
  wishesOf,
  annotations: { all: /^kube-vip\.io\//, quiet: new RegExp(`/(${OUTPUT})$`) },
};

/** Its provider notes what it gave in the annotation and in spec.loadBalancerIP; who asks for an address writes one of the two. */
function wishesOf({ meta, loadBalancerIP }: Service): Wishes {
  const ips = meta.annotations["kube-vip.io/loadbalancerIPs"];
  const isNoted = loadBalancerIP !== "" && !ANY.test(loadBalancerIP);
  return isNoted ? {} : { ips: ips ?? (loadBalancerIP === "" ? undefined : loadBalancerIP) };
}

export function kubeVipPools(report: Report, { objects, settings }: Findings): readonly PoolDraft[] {
  const own = controlPlaneAddresses(objects);
  const which = own.length === 0 ? "address" : `address (${own.join(", ")})`;
  const stays = `The control plane ${which} stays with kube-vip. Keep kube-vip running with cp_enable=true, and disable its Service handling with svc_enable=false. If an IPPool's range contains that address, add it to spec.excluded`;
  const leaves =
    "kube-vip adds addresses to node interfaces. IPPools report ReservedAddressInUse until the Service addresses are removed from the nodes. This is harmless";
  for (const text of [stays, leaves]) tell(report, "", text);
  const taken = own.flatMap((text) => {
    const ip = parseIp(text);
    return ip.ok ? [ip.value] : [];
  });
  return settings
    .flatMap((one) => readSettings(report, one))
    .map((draft) => ({ ...draft, excluded: taken.filter((ip) => poolWith([draft], ip) !== undefined) }));
}

function controlPlaneAddresses(objects: readonly Found[]): readonly string[] {
  const found = objects.flatMap(({ raw }) => {
    const spec = fields(raw["spec"]);
    const pod = raw["kind"] === "Pod" ? spec : fields(fields(spec["template"])["spec"]);
    const containers = listOf(pod["containers"]).map(fields);
    const variables = containers.flatMap(({ image, env }) => (/kube-vip/.test(textOf(image) ?? "") ? listOf(env) : []));
    return variables.map(fields).flatMap(({ name, value }) => {
      const isAddress = name === "address" || name === "vip_address";
      return (isAddress && textOf(value)) || [];
    });
  });
  return [...new Set(found)];
}

/** A namespace has its `cidr-` key, else cidr-global, else its `range-` key, else range-global. */
function readSettings(report: Report, { raw, at }: Found): readonly PoolDraft[] {
  const keys = Object.keys(raw).filter((key) => RANGE_KEY.test(key));
  const isInForce = (key: string): boolean => {
    const [, kind, namespace] = RANGE_KEY.exec(key) ?? [];
    return kind === "cidr" || !("cidr-global" in raw || `cidr-${namespace}` in raw);
  };
  for (const key of keys.filter((one) => !isInForce(one))) {
    const text = `${key} was not imported: a cidr- key takes precedence, so kube-vip never assigns these addresses. To use them, create an IPPool`;
    tell(report, at.object || at.file, text);
  }
  const unknown = Object.keys(raw).filter((key) => !RANGE_KEY.test(key) && !OPTION_KEY.test(key));
  if (unknown.length > 0) tell(report, at.object || at.file, `Unknown key ${unknown.join(", ")} was not imported`);
  if (textOf(raw["search-order"]) === "desc") {
    const text = "search-order: desc was not imported: Berth assigns the lowest free address first";
    tell(report, at.object || at.file, text);
  }
  const sharing = Object.keys(raw).filter((key) => key.startsWith("allow-share-") && textOf(raw[key]) === "true");
  if (sharing.length > 0) {
    const text = `${sharing.join(", ")}: kube-vip lets new Services share any address whose ports are free. Berth shares an address only between Services with the same berth.dev/sharing-key, so the pools may run out sooner`;
    tell(report, at.object || at.file, text);
  }
  return readWhole(report, keys.filter(isInForce), (key) => readPool(report, { raw, at }, key));
}

function readPool(report: Report, { raw, at }: Found, key: string): PoolDraft | undefined {
  const namespace = RANGE_KEY.exec(key)?.[2] ?? "";
  const isGlobal = namespace === "global";
  const about = `IPPool ${namespace}`;
  const parts = (textOf(raw[key]) ?? "").split(",").map((part) => part.trim());
  const ranges = parts.filter((part) => part !== "" && !ANY.test(part));
  if (ranges.length < parts.length && parts.some((part) => ANY.test(part))) {
    const text = `${key} uses DHCP, which Berth does not support. Create an IPPool with addresses outside the DHCP server's range`;
    tell(report, at.object || at.file, text);
    if (ranges.length === 0) return undefined;
  }
  const skipsEnds = flagOf(report, at, raw, "skip-end-ips-in-cidr") === true;
  const found = readRanges(report, about, inside(at, key), ranges.join(",") as Json);
  if (!isGlobal)
    tell(report, about, "When this pool is full, Services in its namespace get addresses from the unrestricted pools");
  if (skipsEnds && found.some(({ text }) => text.includes("/"))) {
    const text =
      "The first and last address of each CIDR are omitted, because skip-end-ips-in-cidr is set. A Service that still uses one will get a new address";
    tell(report, about, text);
  }
  const name = textOf(raw[`interface-${namespace}`] ?? raw["interface-global"]) ?? "";
  return {
    at: inside(at, key),
    name: namespace,
    ranges: skipsEnds ? found.map(withoutEnds) : found,
    autoAssign: true,
    // Its provider gives out neither .0 nor .255.
    avoidBuggyIPs: found.some(hasBuggy),
    namespaces: isGlobal ? [] : [namespace],
    l2: name === "" ? undefined : { interfaces: [name], nodeSelector: undefined, preferred: [] },
  };
}

function withoutEnds(typed: TypedRange): TypedRange {
  const { range, text } = typed;
  if (!text.includes("/") || rangeSize(range) <= 2n) return typed;
  const inner = { ...range, first: range.first + 1n, last: range.last - 1n };
  return { range: inner, text: formatRange(inner) };
}

function hasBuggy({ range }: TypedRange): boolean {
  if (range.family === 6) return false;
  const ends = [range.first, range.last].map((value) => formatIp({ family: 4, value }));
  return (
    rangeSize(range) > 255n || ends.some((end) => /\.(0|255)$/.test(end)) || range.first >> 8n !== range.last >> 8n
  );
}
