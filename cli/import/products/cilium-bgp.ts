/**
 * Finds the pools that Cilium announces over BGP. They get `bgp: { peers: [] }`, and no BGPPeer is created: Cilium stays
 * as the CNI and keeps its sessions, so a second session from the same node would displace them. Cilium advertises the
 * address in a Service's status whichever controller assigned it.
 */

import type { BgpRules } from "../../../lib/model/bgp/rules.ts";
import { type LabelSelector, matchesSelector } from "../../../lib/model/selector.ts";
import { type FieldReader, readersOfKind } from "../input/field-reader.ts";
import { readString } from "../input/fields.ts";
import type { FoundObject } from "../input/find.ts";
import { addNote, type Report } from "../input/report.ts";
import { areDisjoint, readSelectors } from "../pools/selectors.ts";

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
  const ofKind = (kind: string) => readersOfKind(report, objects, kind);
  const sessions = [...ofKind(CLUSTER_CONFIG), ...ofKind(PEER_CONFIG)];
  if (sessions[0] !== undefined && ofKind(ADVERTISEMENT).length === 0) {
    const text = `No ${ADVERTISEMENT} is in the input, so it is unknown which pools use BGP. If you have any, import them too`;
    sessions[0].note(text);
  }
  const isSent = matchSentAdvertisements(ofKind(CLUSTER_CONFIG), ofKind(PEER_CONFIG));
  const entries = ofKind(ADVERTISEMENT)
    .filter(isSent)
    .flatMap((object) => object.child("spec").items("advertisements"))
    .filter(advertisesLoadBalancers);
  const routers = ofKind(PEERING_POLICY).flatMap((object) => object.child("spec").items("virtualRouters"));
  return [
    ...entries.flatMap((entry) => readOptionalSelector(entry, "selector")),
    ...routers.flatMap((router) => readOptionalSelector(router, "serviceSelector")),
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

function advertisesLoadBalancers(entry: FieldReader): boolean {
  const type = entry.text("advertisementType");
  const addresses = entry.child("service").strings("addresses");
  for (const value of [type, ...addresses].filter((text) => !ADVERTISED.includes(text)))
    entry.note(`${entry.at.path} advertises the unknown type "${value}", which was ignored. Check the spelling`);
  return type === "Service" && addresses.includes("LoadBalancerIP");
}

/** A peer refers to a peer config, which selects advertisements. A kind that is not in the input rules nothing out. */
function matchSentAdvertisements(
  clusterConfigs: readonly FieldReader[],
  peerConfigs: readonly FieldReader[],
): (advertisement: FieldReader) => boolean {
  const references = clusterConfigs
    .flatMap((object) => object.child("spec").items("bgpInstances"))
    .flatMap((instance) => instance.items("peers"))
    .flatMap((peer) => readString(peer.child("peerConfigRef").value("name")) ?? []);
  const nameOf = (config: FieldReader) => config.child("metadata").text("name");
  const isMissing = (name: string) => !peerConfigs.some((config) => nameOf(config) === name);
  if (peerConfigs.length === 0 || references.some(isMissing)) return () => true;
  const selectors = peerConfigs
    .filter((config) => clusterConfigs.length === 0 || references.includes(nameOf(config)))
    .flatMap((config) => config.child("spec").items("families"))
    .flatMap((family) => readOptionalSelector(family, "advertisements"));
  return (advertisement) =>
    selectors.some((selector) => matchesSelector(selector, advertisement.child("metadata").stringMap("labels")));
}

/** In Cilium's BGP objects, a missing selector matches nothing, and an empty one everything. */
function readOptionalSelector(parent: FieldReader, field: string): readonly LabelSelector[] {
  const value = parent.value(field);
  return value === undefined || value === null ? [] : readSelectors([parent.child(field)]);
}
