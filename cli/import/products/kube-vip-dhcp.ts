/**
 * Converts the Services for which kube-vip gets an address by DHCP. It gives each a MAC of its own, and records that in
 * an annotation. Berth derives its MACs from the Services' names, so the server sees new clients.
 */
import { parseHostname } from "../../../controller/ipam/rules/dhcp-identity.ts";
import { HOSTNAME_ANNOTATION, IPS_ANNOTATIONS, isUnspecified } from "../../../controller/ipam/rules/requests.ts";
import { formatIp, type Ip } from "../../../lib/address/ip.ts";
import { formatMac, parseMac } from "../../../lib/address/mac.ts";
import { parseAddresses } from "../../../lib/address/user-input.ts";
import { DHCP_LEASES_MAX } from "../../../lib/model/dhcp.ts";
import { DEFAULT_MAX_LEASES } from "../../../lib/model/ip-pool.ts";
import { LB_CLASS } from "../../../lib/model/meta.ts";
import { parseService, type Service, serviceKey } from "../../../lib/model/service.ts";
import type { FoundConfig } from "../input/find.ts";
import { addNote, addProblem, type InputLocation, type Report } from "../input/report.ts";
import { type PoolDraft, uniqueValidName } from "../pools/pools.ts";
import {
  type AnnotationPatch,
  type DhcpMigration,
  type DhcpPlan,
  describeService,
  statusAddresses,
} from "../services/migration.ts";
import { kubeVipServiceRules } from "./kube-vip.ts";
import { readKubeVipAnnouncement } from "./kube-vip-speakers.ts";

const DHCP_ANNOTATIONS = /\/(hwaddr|requestedIP|loadbalancerHostname|serviceInterface|rp_filter)$/;
/** Room for new Services. */
const SPARE_LEASES = 8;

/** The addresses that kube-vip acts on: those in its annotation, or else spec.loadBalancerIP. */
function readKubeVipRequest(service: Service): readonly Ip[] {
  const text = service.meta.annotations["kube-vip.io/loadbalancerIPs"] || service.loadBalancerIP;
  return kubeVipServiceRules.isManaged(service) ? readAddresses(text) : [];
}

/** Adds the pools that the Services need to `drafts`, and sizes every DHCP pool. */
export function planKubeVipDhcp(
  report: Report,
  found: FoundConfig,
  services: readonly Service[],
  drafts: readonly PoolDraft[],
): DhcpPlan {
  const { l2, bgp } = readKubeVipAnnouncement(found);
  const pools = [...drafts];
  const migrations = new Map<Service, DhcpMigration>();
  for (const service of services) {
    noteDhcpv6(report, service);
    const provided = findProviderPool(drafts, service);
    const isRequested = requestsDhcp(service);
    if (!isRequested && !(provided?.dhcp && isUnassigned(service))) continue;
    const name = service.meta.annotations["kube-vip.io/serviceInterface"]?.trim() ?? "";
    const inherited = (isRequested ? l2 : provided?.l2)?.interfaces ?? [];
    const interfaces = name === "" || name === "auto" ? inherited : [name];
    let pool = [provided, ...pools.slice(drafts.length)].find(
      (candidate) => candidate?.dhcp && (candidate.l2?.interfaces ?? []).join() === interfaces.join(),
    );
    if (pool === undefined) {
      const base = interfaces.join() === (l2?.interfaces ?? []).join() ? "dhcp" : `dhcp ${interfaces.join(" ")}`;
      pool = {
        at: locate(found, service),
        name: uniqueValidName(base, new Set(pools.map((other) => other.name))),
        ranges: [],
        dhcp: {},
        autoAssign: false,
        l2: { interfaces, nodeSelector: undefined, preferred: [] },
      };
      pools.push(pool);
    }
    noteNewMac(report, service);
    const annotations = convertHostname(report, service);
    migrations.set(service, { pool: pool.name, annotations, known: DHCP_ANNOTATIONS });
  }
  const excess = [...migrations.keys()][DHCP_LEASES_MAX];
  if (excess !== undefined) {
    const reason = `${migrations.size} Services use DHCP, but Berth supports at most ${DHCP_LEASES_MAX} leases. Request the current addresses of the others with berth.dev/ips, and import again`;
    addProblem(report, locate(found, excess), "", reason);
  }
  const users = Map.groupBy(migrations.values(), ({ pool }) => pool);
  const sized = pools.map((pool) => {
    if (pool.dhcp === undefined) return pool;
    if (bgp !== undefined)
      addNote(report, `IPPool ${pool.name}`, "Announces by ARP only, because spec.dhcp cannot be combined with BGP");
    const maxLeases = Math.min((users.get(pool.name)?.length ?? 0) + SPARE_LEASES, DHCP_LEASES_MAX);
    return maxLeases > DEFAULT_MAX_LEASES ? { ...pool, dhcp: { maxLeases } } : pool;
  });
  // DHCP pools are applied first, or a Service that also requests its IPv6 pool could get IPv4 from that.
  return { pools: sized.toSorted((left, right) => Number(!left.dhcp) - Number(!right.dhcp)), migrations };
}

function locate({ services }: FoundConfig, { meta }: Service): InputLocation {
  const found = services.find(({ raw }) => serviceKey(parseService(raw)?.meta ?? meta) === serviceKey(meta));
  return found?.at ?? { file: "", document: 1, object: "", path: "" };
}

/** The pool from which kube-vip's cloud provider serves the Service. A manifest without a namespace could be in any. */
function findProviderPool(drafts: readonly PoolDraft[], { meta }: Service): PoolDraft | undefined {
  if (meta.namespace === "" && drafts.length > 1) return undefined;
  return drafts.find(({ name }) => name === meta.namespace) ?? drafts.find(({ name }) => name === "global");
}

/** A user who has requested an IPv4 address from Berth wants to keep that address. */
function requestsDhcp(service: Service): boolean {
  const isIpv4 = ({ family }: Ip) => family === 4;
  const requested = readKubeVipRequest(service).filter(isIpv4);
  const fromBerth = IPS_ANNOTATIONS.flatMap((name) => readAddresses(service.meta.annotations[name])).filter(isIpv4);
  return requested.length > 0 && [...requested, ...fromBerth].every(isUnspecified);
}

/** True for a manifest of a Service that leaves its IPv4 address to the cloud provider. */
function isUnassigned(service: Service): boolean {
  const { meta, ingress, ipFamilies, loadBalancerIP, loadBalancerClass = LB_CLASS } = service;
  const hasRequest = ["kube-vip.io/loadbalancerIPs", ...IPS_ANNOTATIONS].some((name) => meta.annotations[name]);
  const isServed = loadBalancerClass === LB_CLASS || loadBalancerClass.startsWith("kube-vip.io/");
  return isServed && !hasRequest && loadBalancerIP === "" && ingress.length === 0 && ipFamilies.join() !== "IPv6";
}

function readAddresses(text = ""): readonly Ip[] {
  const parsed = parseAddresses(text);
  return parsed.ok ? parsed.value : [];
}

function noteNewMac(report: Report, service: Service): void {
  const { annotations } = service.meta;
  const mac = parseMac(annotations["kube-vip.io/hwaddr"]?.trim() ?? "");
  const leased = [...statusAddresses(service), ...readAddresses(annotations["kube-vip.io/requestedIP"])];
  const ip = leased.find((candidate) => candidate.family === 4 && !isUnspecified(candidate));
  const oldMac = mac.ok ? ` from ${formatMac(mac.value)}` : "";
  const oldAddress = ip === undefined ? "its address changes" : `it loses ${formatIp(ip)}`;
  const alternative = `To keep the address without DHCP, exclude it from the server's range, annotate the Service with berth.dev/ips=${ip === undefined ? "ADDRESS" : formatIp(ip)}, and import again`;
  const text = `Its DHCP MAC changes${oldMac}, so ${oldAddress} and any reservation on the router stops applying. After the migration, reserve the address for the MAC in \`kubectl get virtualips -o wide\`, or update DNS records and firewall rules. ${alternative}`;
  addNote(report, describeService(service), text);
}

function noteDhcpv6(report: Report, service: Service): void {
  if (!readKubeVipRequest(service).some((ip) => ip.family === 6 && isUnspecified(ip))) return;
  const ip = statusAddresses(service).find(({ family }) => family === 6);
  const remedy =
    ip === undefined
      ? "Give its IPPool IPv6 addresses or spec.dynamicIPv6"
      : `It keeps ${formatIp(ip)} without a lease, so exclude that address from the server's range`;
  addNote(report, describeService(service), `Uses DHCPv6, which Berth does not support. ${remedy}`);
}

/** kube-vip sends any text as the host name, but Berth only a DNS label. */
function convertHostname(report: Report, service: Service): AnnotationPatch {
  const { annotations } = service.meta;
  const hostname = annotations["kube-vip.io/loadbalancerHostname"]?.trim() ?? "";
  if (hostname === "" || HOSTNAME_ANNOTATION in annotations) return {};
  const [label = ""] = hostname.split(".");
  const patch = { [HOSTNAME_ANNOTATION]: label };
  const isValid = label !== "" && parseHostname({ ...service, meta: { ...service.meta, annotations: patch } }).ok;
  const outcome = isValid
    ? `It becomes "${label}", to which the DHCP server adds its own domain`
    : `It was not imported. Set ${HOSTNAME_ANNOTATION} to at most 63 letters, digits and '-'`;
  if (!isValid || label !== hostname)
    addNote(
      report,
      describeService(service),
      `The host name ${JSON.stringify(hostname)} is not a DNS label. ${outcome}`,
    );
  return isValid ? patch : {};
}
