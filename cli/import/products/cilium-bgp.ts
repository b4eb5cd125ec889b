/**
 * Finds the pools that Cilium announces over BGP. They get `bgp: { peers: [] }`, and no BGPPeer is created: Cilium stays
 * as the CNI and keeps its sessions, so a second session from the same node would displace them. Cilium advertises the
 * address in a Service's status whichever controller assigned it.
 */
import type { BgpRules } from "../../../lib/model/bgp/rules.ts";
import { fields, type Json } from "../../../lib/model/decode.ts";
import { type LabelSelector, matchesSelector } from "../../../lib/model/selector.ts";
import { readList, readString, readStringMap, readStrings } from "../input/fields.ts";
import type { FoundObject } from "../input/find.ts";
import { addNote, childLocation, type InputLocation, type Report } from "../input/report.ts";
import { areDisjoint, readSelector } from "../pools/selectors.ts";

const CLUSTER_CONFIG = "CiliumBGPClusterConfig";
const PEER_CONFIG = "CiliumBGPPeerConfig";
const ADVERTISEMENT = "CiliumBGPAdvertisement";
/** The older API, which has peers and advertisements in one object. */
const PEERING_POLICY = "CiliumBGPPeeringPolicy";
/** The values of an advertisement's type, and of its types of Service address. */
const ADVERTISED = ["PodCIDR", "CiliumPodIPPool", "Interface", "Service", "LoadBalancerIP", "ClusterIP", "ExternalIP"];
export const BGP_KINDS = [
  CLUSTER_CONFIG,
  PEER_CONFIG,
  ADVERTISEMENT,
  PEERING_POLICY,
  "CiliumBGPNodeConfig",
  "CiliumBGPNodeConfigOverride",
];

/** Returns the selectors of the Services whose load balancer addresses Cilium advertises. */
export function readAdvertisedServices(report: Report, objects: readonly FoundObject[]): readonly LabelSelector[] {
  const ofKind = (kind: string) => objects.filter(({ raw }) => raw["kind"] === kind);
  const sessions = [...ofKind(CLUSTER_CONFIG), ...ofKind(PEER_CONFIG)];
  if (sessions[0] !== undefined && ofKind(ADVERTISEMENT).length === 0) {
    const text = `No ${ADVERTISEMENT} is in the input, so it is unknown which pools use BGP. If you have any, import them too`;
    addNote(report, sessions[0].at.object, text);
  }
  const isSent = matchSentAdvertisements(report, ofKind(CLUSTER_CONFIG), ofKind(PEER_CONFIG));
  const entries = ofKind(ADVERTISEMENT)
    .filter(isSent)
    .flatMap((object) => specItems(object, "advertisements"))
    .filter((entry) => advertisesLoadBalancers(report, entry));
  const routers = ofKind(PEERING_POLICY).flatMap((object) => specItems(object, "virtualRouters"));
  return [
    ...entries.flatMap(({ raw, at }) => readOptionalSelector(report, childLocation(at, "selector"), raw["selector"])),
    ...routers.flatMap(({ raw, at }) =>
      readOptionalSelector(report, childLocation(at, "serviceSelector"), raw["serviceSelector"]),
    ),
  ];
}

/** Returns undefined if Cilium advertises none of the pool's Services. */
export function bgpRulesFor(
  report: Report,
  advertised: readonly LabelSelector[],
  poolServices: LabelSelector,
): BgpRules | undefined {
  if (advertised.every((selector) => areDisjoint(selector, poolServices))) return undefined;
  const text =
    "Pools with spec.bgp.peers: [] stay announced by Cilium, and Berth only assigns their addresses. Keep Cilium's BGP objects, and give these Services no loadBalancerClass, or Cilium ignores them. No BGPPeer was created, because a router accepts one session from each node. To let Berth announce instead, remove the router from Cilium, which also ends its pod routes, create a BGPPeer, and set spec.bgp: {}";
  addNote(report, "", text);
  return { peers: [] };
}

function advertisesLoadBalancers(report: Report, { raw, at }: FoundObject): boolean {
  const type = readString(raw["advertisementType"]) ?? "";
  const addresses = readStrings(fields(raw["service"])["addresses"]);
  for (const value of [type, ...addresses].filter((text) => !ADVERTISED.includes(text)))
    addNote(
      report,
      at.object,
      `${at.path} advertises the unknown type "${value}", which was ignored. Check the spelling`,
    );
  return type === "Service" && addresses.includes("LoadBalancerIP");
}

/** A peer refers to a peer config, which selects advertisements. A kind that is not in the input rules nothing out. */
function matchSentAdvertisements(
  report: Report,
  clusterConfigs: readonly FoundObject[],
  peerConfigs: readonly FoundObject[],
): (advertisement: FoundObject) => boolean {
  const references = clusterConfigs
    .flatMap((object) => specItems(object, "bgpInstances"))
    .flatMap(({ raw }) => readList(raw["peers"]))
    .flatMap((peer) => readString(fields(fields(peer)["peerConfigRef"])["name"]) ?? []);
  const nameOf = ({ raw }: FoundObject) => readString(fields(raw["metadata"])["name"]) ?? "";
  const isMissing = (name: string) => !peerConfigs.some((config) => nameOf(config) === name);
  if (peerConfigs.length === 0 || references.some(isMissing)) return () => true;
  const selectors = peerConfigs
    .filter((config) => clusterConfigs.length === 0 || references.includes(nameOf(config)))
    .flatMap((config) => specItems(config, "families"))
    .flatMap(({ raw, at }) => readOptionalSelector(report, childLocation(at, "advertisements"), raw["advertisements"]));
  return ({ raw }) =>
    selectors.some((selector) => matchesSelector(selector, readStringMap(fields(raw["metadata"])["labels"])));
}

function specItems({ raw, at }: FoundObject, field: string): readonly FoundObject[] {
  const location = childLocation(at, `spec.${field}`);
  return readList(fields(raw["spec"])[field]).map((item, index) => ({
    raw: fields(item),
    at: childLocation(location, index),
  }));
}

/** In Cilium's BGP objects, a missing selector matches nothing, and an empty one everything. */
function readOptionalSelector(report: Report, at: InputLocation, raw: Json | undefined): readonly LabelSelector[] {
  const selector = raw === undefined || raw === null ? undefined : readSelector(report, at, raw);
  return selector === undefined ? [] : [selector];
}
