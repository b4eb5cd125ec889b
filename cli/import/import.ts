/**
 * The core of `kubectl berth import`: converts another load balancer's configuration into IPPools, BGPPeers and
 * Service patches.
 */

import { nextAnycastAddress } from "../../controller/ipam/pools/pool-config.ts";
import type { ReservedAddress } from "../../controller/ipam/pools/reserved-addresses.ts";
import { compareIps, formatIp, type Ip } from "../../lib/address/ip.ts";
import type { IpRange } from "../../lib/address/range.ts";
import type { Service } from "../../lib/model/service.ts";
import { shellQuote } from "../output/text.ts";
import type { PeerDraft } from "./bgp/peer-fields.ts";
import { importPeers, type PeerObject } from "./bgp/peers.ts";
import { fitRoutes } from "./bgp/routes.ts";
import { type FoundConfig, type FoundObject, findConfig, type ProductMatchers } from "./input/find.ts";
import {
  addNote,
  addProblem,
  deduplicate,
  formatShortList,
  type Note,
  type Problem,
  type Report,
} from "./input/report.ts";
import type { Source } from "./input/sources.ts";
import { type ClusterFacts, checkPools, noteForeignSubnets, readClusterFacts } from "./pools/checks.ts";
import { readPlacement, restrictToNodes } from "./pools/placement.ts";
import {
  type Announcement,
  buildPoolObject,
  formatHostCidr,
  MAX_RANGES_PER_POOL,
  type NamedPool,
  namePools,
  type PoolDraft,
  type PoolObject,
  uniqueValidName,
} from "./pools/pools.ts";
import { ciliumMatchers, ciliumServiceRules, readCiliumPools } from "./products/cilium.ts";
import { kubeVipMatchers, kubeVipServiceRules, readKubeVipPools, readKubeVipUse } from "./products/kube-vip.ts";
import { planKubeVipDhcp } from "./products/kube-vip-dhcp.ts";
import {
  findKubeVipSpeakers,
  readControlPlaneAddresses,
  readKubeVipAnnouncement,
  readKubeVipPeers,
} from "./products/kube-vip-speakers.ts";
import { findMetallbSpeakers, metallbMatchers, readMetallbPeers, readMetallbPools } from "./products/metallb.ts";
import { metallbServiceRules } from "./products/metallb-services.ts";
import { openelbMatchers, openelbServiceRules, readOpenelbPools, readOpenelbUse } from "./products/openelb.ts";
import { readOpenelbPeers } from "./products/openelb-bgp.ts";
import { findPurelbSpeakers, purelbMatchers, purelbServiceRules, readPurelbPools } from "./products/purelb.ts";
import type { DhcpPlan, ServiceRules } from "./services/migration.ts";
import { noteRecordedUse, type RecordedUse } from "./services/recorded-use.ts";
import { migrateServices, parseUniqueServices, type ServicePatch } from "./services/services.ts";
import { selectEvaluatedServices } from "./services/unevaluated.ts";
import { formatImportYaml } from "./write.ts";

export type Product = "metallb" | "openelb" | "purelb" | "kube-vip" | "cilium";

export interface ImportResult {
  /** The IPPools, the BGPPeers and merge patches for Services. Apply them before Berth's controller starts. */
  readonly objects: readonly (PoolObject | PeerObject | ServicePatch)[];
  /** How Berth will behave differently and what to do about it, most important first. */
  readonly notes: readonly Note[];
  /**
   * Errors that prevented part of the conversion. If there are any, `objects` is incomplete, and applying it would
   * change the addresses of some Services.
   */
  readonly problems: readonly Problem[];
  /** What the input files lack for a full check. That is normal for manifests, so it is not a note. */
  readonly unchecked: readonly string[];
  /**
   * The whole result as one file for `kubectl apply`, with notes, problems and Service patch commands as comments. If
   * there are problems, the objects are commented out too, so that piping the output into kubectl is harmless.
   */
  readonly yaml: string;
}

interface ProductImporter {
  /** How to recognise the product's objects and settings in the input. */
  readonly matchers: ProductMatchers;
  /** How the product selects Services and interprets their annotations. */
  readonly serviceRules: ServiceRules;
  /** Reads the product's pools under their original names. `namePools` later adds a valid IPPool name to each. */
  readonly readPools: (report: Report, found: FoundConfig) => readonly PoolDraft[];
  /** Converts the Services that use DHCP, given the result of `readPools`. Absent if the product has no DHCP. */
  readonly planDhcp?: (
    report: Report,
    found: FoundConfig,
    services: readonly Service[],
    pools: readonly PoolDraft[],
  ) => DhcpPlan;
  /** Reads the product's BGP peers. Absent if the import does not convert its BGP settings. */
  readonly readPeers?: (report: Report, found: FoundConfig) => readonly PeerDraft[];
  /** Reads how the product announces addresses that are in none of its pools. The default is layer 2. */
  readonly readAnnouncement?: (found: FoundConfig) => Announcement;
  /** Finds what decides the nodes that announce. The default is `found.speakers`. */
  readonly findSpeakers?: (found: FoundConfig) => readonly FoundObject[];
  /** Reads the address use that the product records outside Services. */
  readonly readRecordedUse?: (found: FoundConfig) => readonly RecordedUse[];
  /** Reads the addresses that stay with the product, and that no Service can keep. */
  readonly readReservedAddresses?: (found: FoundConfig) => readonly ReservedAddress[];
  /** The command that prints this product's configuration from a cluster. */
  readonly command: string;
}

const IMPORTERS: Readonly<Record<Product, ProductImporter>> = {
  metallb: {
    matchers: metallbMatchers,
    serviceRules: metallbServiceRules,
    readPools: readMetallbPools,
    readPeers: readMetallbPeers,
    findSpeakers: findMetallbSpeakers,
    command:
      "kubectl get ipaddresspools,l2advertisements,bgpadvertisements,bgppeers.metallb.io,bfdprofiles,communities,daemonsets,nodes,services -A -o yaml",
  },
  openelb: {
    matchers: openelbMatchers,
    serviceRules: openelbServiceRules,
    readPools: readOpenelbPools,
    readPeers: readOpenelbPeers,
    readRecordedUse: readOpenelbUse,
    command: "kubectl get eips,bgpconfs,bgppeers.network.kubesphere.io,daemonsets,nodes,services -A -o yaml",
  },
  purelb: {
    matchers: purelbMatchers,
    serviceRules: purelbServiceRules,
    readPools: readPurelbPools,
    findSpeakers: findPurelbSpeakers,
    command: "kubectl get servicegroups,lbnodeagents,daemonsets,nodes,services -A -o yaml",
  },
  "kube-vip": {
    matchers: kubeVipMatchers,
    serviceRules: kubeVipServiceRules,
    readPools: readKubeVipPools,
    planDhcp: planKubeVipDhcp,
    readPeers: readKubeVipPeers,
    readAnnouncement: readKubeVipAnnouncement,
    findSpeakers: findKubeVipSpeakers,
    readRecordedUse: readKubeVipUse,
    readReservedAddresses: readControlPlaneAddresses,
    command: "kubectl -n kube-system get configmaps,daemonsets -o yaml; kubectl get nodes,services -A -o yaml",
  },
  cilium: {
    matchers: ciliumMatchers,
    serviceRules: ciliumServiceRules,
    readPools: readCiliumPools,
    // kubectl prints nothing if one kind is unknown, and a cluster may lack either set of BGP kinds.
    command:
      "kubectl get ciliumloadbalancerippools,ciliuml2announcementpolicies,nodes,services -A -o yaml; kubectl get ciliumbgpclusterconfigs,ciliumbgppeerconfigs,ciliumbgpadvertisements -o yaml; kubectl get ciliumbgppeeringpolicies -o yaml",
  },
};

/** The name of the extra pool for addresses that are in use but belong to no imported pool. */
const UNPOOLED_POOL_NAME = "kept-addresses";

/** A pure function. Invalid input is reported in `problems` and never throws. */
export function importFrom(product: Product, sources: readonly Source[]): ImportResult {
  const importer = IMPORTERS[product];
  const { matchers, serviceRules, readPools } = importer;
  const report: Report = { notes: [], problems: [] };
  const found = findConfig(product, sources, matchers, report);
  const services = parseUniqueServices(report, selectEvaluatedServices(report, sources, found, serviceRules));
  const cluster = readClusterFacts(found.clusterObjects, services);
  const speakerNodes = readPlacement(report, importer.findSpeakers?.(found) ?? found.speakers, found);
  const announcement = importer.readAnnouncement?.(found) ?? {};
  const drafts = readPools(report, found);
  const served = services.filter((service) => service.type === "LoadBalancer" && !serviceRules.isIgnored?.(service));
  const dhcp = importer.planDhcp?.(report, found, served, drafts);
  const named = namePools(report, dhcp?.pools ?? drafts);
  const peers = importPeers(
    report,
    (to) => importer.readPeers?.(to, found) ?? [],
    [...named, announcement],
    speakerNodes,
  );
  const finish = (pool: NamedPool) => fitRoutes(report, restrictToNodes(pool, speakerNodes), peers);
  const pools = named.map(finish);
  const findOwner = checkPools(report, pools, cluster);
  const reserved = [...cluster.nodeAddresses, ...(importer.readReservedAddresses?.(found) ?? [])];
  const plan = migrateServices(report, services, {
    serviceRules,
    pools,
    findOwner,
    reserved: new Map(reserved.map(({ ip, description }) => [formatIp(ip), description])),
    hasNodes: cluster.nodeAddresses.length > 0,
    dhcp: dhcp?.migrations ?? new Map(),
    unpooledPoolName: uniqueValidName(UNPOOLED_POOL_NAME, new Set(pools.map(({ newName }) => newName))),
  });
  noteRecordedUse(report, importer.readRecordedUse?.(found) ?? [], services, pools, findOwner);
  const extraPools = createPoolsForUnpooled(report, plan.unpooledAddresses, pools, cluster, announcement).map(finish);
  const findExtraOwner = checkPools(report, extraPools, cluster);
  noteNoAutoAssign(report, [...pools, ...extraPools]);
  noteForeignSubnets(report, [...pools, ...extraPools], cluster);
  // A pool allows sharing across namespaces if one of its addresses is already shared that way.
  const sharedPools = new Set(plan.sharedAcrossNamespaces.map((ip) => findOwner(ip) ?? findExtraOwner(ip)));
  const objects = [...pools, ...extraPools].map((pool) => buildPoolObject(pool, sharedPools.has(pool)));
  if (objects.length + plan.patches.length + report.problems.length === 0)
    reportNoPools(report, sources, found, importer);
  const hasAddresses = services.some(({ ingress }) => ingress.length > 0);
  if (!hasAddresses) noteAnycastAddresses(report, pools);
  const unchecked = [
    ...(hasAddresses ? [] : ["the Services' current addresses"]),
    ...(cluster.nodeAddresses.length > 0 ? [] : ["the nodes' subnets"]),
  ];
  const [notes, problems] = [deduplicate(report.notes), deduplicate(report.problems)];
  return {
    objects: [...objects, ...peers.objects, ...plan.patches],
    notes,
    problems,
    unchecked: sources.some((source) => "objects" in source) ? [] : unchecked,
    yaml: formatImportYaml(serviceRules.product, objects, peers, plan.patches, notes, problems),
  };
}

function reportNoPools(
  report: Report,
  sources: readonly Source[],
  found: FoundConfig,
  importer: ProductImporter,
): void {
  const names = sources.flatMap((source) => ("warning" in source ? [] : source.name));
  const at = { file: formatShortList(names) || "the input", document: 1, object: "", path: "" };
  const kinds = formatShortList([...found.kinds]);
  const contents = kinds === "" ? "" : ` (the input contains ${kinds})`;
  const directory = sources.find((source) => "resources" in source)?.directory;
  const rendered = directory === undefined ? "" : `\`kubectl kustomize ${shellQuote(directory)}\`, or of `;
  const reason = `no ${importer.serviceRules.product} pools found${contents}. Import the output of ${rendered}\`${importer.command}\``;
  addProblem(report, at, "", reason);
}

function noteNoAutoAssign(report: Report, pools: readonly NamedPool[]): void {
  if (pools.length === 0 || pools.some(({ autoAssign }) => autoAssign)) return;
  const text =
    "No IPPool has autoAssign, so a new Service stays pending unless it requests a pool or an address. To change that, remove autoAssign: false from a pool";
  addNote(report, "", text);
}

/** Without the Services in the input, the import cannot check whether each one can keep its address. */
function noteAnycastAddresses(report: Report, pools: readonly NamedPool[]): void {
  for (const { newName, ranges } of pools) {
    const anycastAddresses = ranges.flatMap(({ range }) => firstAnycastAddress(range) ?? []);
    if (anycastAddresses.length === 0) continue;
    const text = `Berth never assigns the first address of a /64, which is reserved for routers. A Service that uses ${anycastAddresses.map(formatIp).join(" or ")} will get a new address`;
    addNote(report, `IPPool ${newName}`, text);
  }
}

/**
 * Returns the lowest Subnet-Router anycast address (the first of a /64) in the range. Load balancers that do not
 * reserve this address allocate it first.
 */
function firstAnycastAddress({ family, first, last }: IpRange): Ip | undefined {
  const value = nextAnycastAddress(first);
  return family === 6 && value <= last ? { family, value } : undefined;
}

/**
 * Builds pools with `autoAssign: false` for addresses outside every imported pool. Their Services keep them, and they
 * are not assigned automatically to other Services.
 */
function createPoolsForUnpooled(
  report: Report,
  unpooledAddresses: readonly Ip[],
  pools: readonly NamedPool[],
  { nodeAddresses }: ClusterFacts,
  announcement: Announcement,
): readonly NamedPool[] {
  const ranges = unpooledAddresses.toSorted(compareIps).map((ip) => ({
    range: { family: ip.family, first: ip.value, last: ip.value },
    text: formatHostCidr(ip),
  }));
  const taken = new Set(pools.map(({ newName }) => newName));
  const created: NamedPool[] = [];
  for (let from = 0; from < ranges.length; from += MAX_RANGES_PER_POOL) {
    const name = uniqueValidName(UNPOOLED_POOL_NAME, taken);
    taken.add(name);
    // This pool has no location in the input.
    const at = { file: "", document: 1, object: "", path: "" };
    created.push({
      at,
      name,
      newName: name,
      ranges: ranges.slice(from, from + MAX_RANGES_PER_POOL),
      autoAssign: false,
      ...announcement,
    });
    const nodeHint = nodeAddresses.length > 0 ? "" : ". Remove any that belong to a node: Berth never assigns those";
    const hasBgpHint = announcement.bgp === undefined && pools.some(({ bgp }) => bgp);
    const bgpHint = hasBgpHint
      ? ". To announce them by BGP instead of ARP and NDP, copy spec.bgp from another pool"
      : "";
    const text = `This pool contains Service addresses that are not in any imported pool. Exclude them from your DHCP server's range. If a pool is missing from the input, import it too${nodeHint}${bgpHint}`;
    addNote(report, `IPPool ${name}`, text);
  }
  return created;
}
