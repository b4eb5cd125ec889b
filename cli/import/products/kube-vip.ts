/**
 * Imports from kube-vip. The ConfigMap of its cloud provider (the "settings") holds the ranges for each namespace. The
 * control plane's address is not imported and stays with kube-vip.
 */

import { formatIp } from "../../../lib/address/ip.ts";
import { rangeContains, rangeSize } from "../../../lib/address/range.ts";
import type { ParsedRange } from "../../../lib/address/user-input.ts";
import { fields, parseJson } from "../../../lib/model/decode.ts";
import type { Service } from "../../../lib/model/service.ts";
import { type FieldReader, settingsReader } from "../input/field-reader.ts";
import { readList, readString, readStringMap } from "../input/fields.ts";
import type { FoundConfig, ProductMatchers } from "../input/find.ts";
import { addNote, type Report } from "../input/report.ts";
import { readRange, withoutFirstAndLast } from "../pools/addresses.ts";
import { type PoolDraft, readValidItems } from "../pools/pools.ts";
import type { ServiceRequests, ServiceRules } from "../services/migration.ts";
import type { RecordedUse } from "../services/recorded-use.ts";
import {
  KUBE_VIP_IMAGE,
  kubeVipChart,
  noteUnreadSettings,
  readControlPlaneAddresses,
  readKubeVipAnnouncement,
} from "./kube-vip-speakers.ts";

const RANGE_KEY = /^(cidr|range)-(.+)$/;
/** Early versions of the cloud provider list the assigned addresses under this key, as JSON. */
const SERVICES_KEY = "kubevip-services";
const OPTION_KEY = /^(kubevip-services|search-order|skip-end-ips-in-cidr|(allow-share|interface)-.+)$/;
/** The unspecified address, which makes kube-vip get an address by DHCP. */
const DHCP_ADDRESS = /^(0\.0\.0\.0|::)(\/\d+)?$/;

export const kubeVipMatchers: ProductMatchers = {
  isProductObject: () => false,
  isSettings: (raw) => Object.keys(raw).some((key) => RANGE_KEY.test(key) || key === SERVICES_KEY),
  speakerImage: KUBE_VIP_IMAGE,
  speakerChart: kubeVipChart,
  /** Recognises a string that contains the settings, or the values of kube-vip's chart, as embedded YAML. */
  textPattern:
    /^[ \t]*["']?(cidr|range)-[a-z0-9-]+["']?\s*:|^[ \t]*env:.*\n(?:[ \t].*\n|\n){0,50}?[ \t]+(vip_\w+|(bgp|cp|svc)_enable):/m,
};

const KNOWN_ANNOTATIONS = "loadbalancerIPs|vipHost|active-endpoint|active-endpoint-ipv6|kube-vip-class|ignore";

export const kubeVipServiceRules: ServiceRules = {
  product: "kube-vip",
  isManaged: ({ meta, loadBalancerClass, loadBalancerIP }) =>
    // Without the cloud provider, users set the address themselves.
    (loadBalancerClass === undefined && loadBalancerIP !== "") ||
    meta.labels["implementation"] === "kube-vip" ||
    loadBalancerClass?.startsWith("kube-vip.io/") === true ||
    Object.keys(meta.annotations).some((name) => name.startsWith("kube-vip.io/")),
  isIgnored: ({ meta }) => meta.annotations["kube-vip.io/ignore"] === "true",
  readRequests,
  annotations: { all: /^kube-vip\.io\//, known: new RegExp(`/(${KNOWN_ANNOTATIONS})$`) },
};

/**
 * Returns the addresses to request through Berth's annotation. There are none if spec.loadBalancerIP holds a real
 * address, because Berth reads that field itself. kube-vip's annotation is then ignored. A user sets either the field
 * or the annotation, so if both are set, the cloud provider has filled in the other with the address that it allocated.
 */
function readRequests({ meta, loadBalancerIP }: Service): ServiceRequests {
  const ips = meta.annotations["kube-vip.io/loadbalancerIPs"];
  const hasSpecAddress = loadBalancerIP !== "" && !DHCP_ADDRESS.test(loadBalancerIP);
  return hasSpecAddress ? {} : { ips: ips ?? (loadBalancerIP === "" ? undefined : loadBalancerIP) };
}

export function readKubeVipPools(report: Report, found: FoundConfig): readonly PoolDraft[] {
  const controlPlane = readControlPlaneAddresses(found).map(({ ip }) => ip);
  const addressText = controlPlane.length === 0 ? "address" : `address (${controlPlane.map(formatIp).join(", ")})`;
  const controlPlaneNote = `The control plane ${addressText} stays with kube-vip. Keep kube-vip running with cp_enable=true, and disable its Service handling with svc_enable=false. If an IPPool's range contains that address, add it to spec.excluded`;
  const interfaceNote =
    "kube-vip adds addresses to node interfaces. IPPools report ReservedAddressInUse until the Service addresses are removed from the nodes. This is harmless";
  for (const text of [controlPlaneNote, interfaceNote]) addNote(report, "", text);
  noteUnreadSettings(report, found);
  const { l2, bgp } = readKubeVipAnnouncement(found);
  return found.settings
    .flatMap((config) => readSettings(settingsReader(report, config)))
    .map((draft) => ({
      ...draft,
      excluded: controlPlane.filter((ip) => draft.ranges.some(({ range }) => rangeContains(range, ip))),
      ...(draft.dhcp ? { l2: draft.l2 ?? l2 } : { l2: l2 && (draft.l2 ?? l2), bgp }),
    }));
}

export function readKubeVipUse({ settings }: FoundConfig): readonly RecordedUse[] {
  return settings.flatMap(({ raw, at }) =>
    readList(fields(parseJson(readString(raw[SERVICES_KEY]) ?? ""))["services"])
      .map(readStringMap)
      .filter(({ vip = "" }) => !DHCP_ADDRESS.test(vip))
      .map(({ vip = "", serviceName = "unnamed Service" }) => ({
        source: at.object || at.file,
        address: vip,
        users: serviceName,
      })),
  );
}

/** The order of precedence for a namespace is its `cidr-` key, cidr-global, its `range-` key, then range-global. */
function readSettings(settings: FieldReader): readonly PoolDraft[] {
  const { raw } = settings;
  const keys = Object.keys(raw).filter((key) => RANGE_KEY.test(key));
  const isEffective = (key: string): boolean => {
    const [, kind, namespace] = RANGE_KEY.exec(key) ?? [];
    return kind === "cidr" || !("cidr-global" in raw || `cidr-${namespace}` in raw);
  };
  for (const key of keys.filter((candidate) => !isEffective(candidate))) {
    const text = `${key} was not imported: a cidr- key takes precedence, so kube-vip never assigns these addresses. To use them, create an IPPool`;
    settings.note(text);
  }
  const unknown = Object.keys(raw).filter((key) => !RANGE_KEY.test(key) && !OPTION_KEY.test(key));
  if (unknown.length > 0) settings.note(`Unknown key ${unknown.join(", ")} was not imported`);
  if (settings.text("search-order") === "desc")
    settings.note("search-order: desc was not imported: Berth assigns the lowest free address first");
  const sharing = Object.keys(raw).filter((key) => key.startsWith("allow-share-") && settings.text(key) === "true");
  if (sharing.length > 0) {
    const text = `${sharing.join(", ")}: kube-vip lets new Services share any address whose ports are free. Berth shares an address only between Services with the same berth.dev/sharing-key, so the pools may run out sooner`;
    settings.note(text);
  }
  return readValidItems(settings.report, keys.filter(isEffective), (key) => readPool(settings, key));
}

function readPool(settings: FieldReader, key: string): PoolDraft | undefined {
  const namespace = RANGE_KEY.exec(key)?.[2] ?? "";
  const isGlobal = namespace === "global";
  const pool = settings.about(`IPPool ${namespace}`);
  const parts = settings
    .text(key)
    .split(",")
    .map((part) => part.trim());
  const ranges = parts.filter((part) => part !== "" && !DHCP_ADDRESS.test(part));
  const unspecified = parts.filter((part) => DHCP_ADDRESS.test(part));
  // The cloud provider uses DHCP only if the key has no other IPv4 range.
  const usesDhcp = unspecified.some((part) => !part.includes(":")) && ranges.every((part) => part.includes(":"));
  for (const part of unspecified.filter((candidate) => !usesDhcp || candidate.includes(":"))) {
    const reason = part.includes(":")
      ? "Berth does not support DHCPv6. Use IPv6 addresses outside the server's range, or spec.dynamicIPv6"
      : "an IPPool has either IPv4 addresses or spec.dhcp. To use DHCP too, create a second IPPool";
    settings.note(`${part} in ${key} was not imported: ${reason}`);
  }
  const hasNoRanges = unspecified.length > 0 && ranges.length === 0;
  if (hasNoRanges && !usesDhcp) return undefined;
  const skipsEnds = settings.isTrue("skip-end-ips-in-cidr");
  const found = hasNoRanges ? [] : readRange(pool, settings.location(key), ranges.join(","));
  if (!isGlobal)
    pool.note("When this pool is full, Services in its namespace get addresses from the unrestricted pools");
  const ends = found
    .filter((parsed) => skipsEnds && withoutFirstAndLast(parsed) !== parsed)
    .flatMap(({ range: { family, first, last } }) => [first, last].map((value) => formatIp({ family, value })));
  if (ends.length > 0) {
    const text = `The first and last address of each CIDR are omitted (${ends.join(", ")}), because skip-end-ips-in-cidr is set. A Service that still uses one keeps it only if another IPPool contains it`;
    pool.note(text);
  }
  const name = readString(settings.value(`interface-${namespace}`) ?? settings.value("interface-global")) ?? "";
  return {
    at: settings.location(key),
    name: namespace,
    ranges: skipsEnds ? found.map(withoutFirstAndLast) : found,
    dhcp: usesDhcp ? {} : undefined,
    autoAssign: true,
    // kube-vip's cloud provider never allocates addresses that end in .0 or .255.
    avoidBuggyIPs: found.some(containsBuggyIp),
    namespaces: isGlobal ? [] : [namespace],
    l2: name === "" ? undefined : { interfaces: [name], nodeSelector: undefined, preferred: [] },
  };
}

/** Whether the range contains an IPv4 address that ends in .0 or .255, which some devices mishandle. */
function containsBuggyIp({ range }: ParsedRange): boolean {
  if (range.family === 6) return false;
  const ends = [range.first, range.last].map((value) => formatIp({ family: 4, value }));
  return (
    rangeSize(range) > 255n || ends.some((end) => /\.(0|255)$/.test(end)) || range.first >> 8n !== range.last >> 8n
  );
}
