/** Finds the subnets to suggest for a pool whose addresses are in no subnet of any node. */
import type { Family, Ip } from "../../../lib/address/ip.ts";
import { type L2Rules, matchesSelector } from "../../../lib/model/selector.ts";
import { isInConnectedSubnet, type NodeInterface } from "./interfaces.ts";
import type { ClusterNode } from "./order.ts";

/** The interfaces of Weave Net and Kube-OVN, whose overlay subnet spans the nodes as a LAN does. */
const OVERLAY_INTERFACES: ReadonlySet<string> = new Set(["weave", "ovn0"]);

/**
 * Whether the address is in no subnet of any node. Nodes that cannot announce it now count too: if one of them is in
 * the subnet, the pool is probably right.
 */
export function isOutsideAllSubnets(nodes: readonly ClusterNode[], ip: Ip): boolean {
  return !nodes.some(({ speaker }) => speaker?.interfaces.some((iface) => isInConnectedSubnet(iface, ip)));
}

/**
 * The LAN subnets of the nodes that the pool selects. Those with a default gateway come first, then those with the most
 * nodes. The result does not depend on the order of the nodes.
 *
 * A subnet counts as a LAN if its interface has a default gateway, or if nodes have different addresses in it. That
 * leaves out bridges for pods and containers, whatever their names: cni0 has another subnet on each node, and docker0
 * has the same address on all.
 */
export function findLanSubnets(nodes: readonly ClusterNode[], l2: L2Rules, family: Family): readonly string[] {
  const members = nodes.flatMap(({ name, node, speaker }) =>
    (speaker?.interfaces ?? [])
      .filter((iface) => iface.carrier && !OVERLAY_INTERFACES.has(iface.name))
      .flatMap((iface) =>
        subnetsOf(iface, family).map((subnet) => ({
          subnet,
          hasGateway: (iface.gateways ?? []).length > 0,
          // An older speaker publishes no addresses.
          addresses: iface.addresses.filter((address) => familyOf(address) === family).join() || name,
          isSelected: matchesSelector(l2.nodeSelector, node?.labels ?? {}),
        })),
      ),
  );
  return [...Map.groupBy(members, ({ subnet }) => subnet)]
    .filter(([, group]) => group.some(({ isSelected }) => isSelected))
    .map(([subnet, group]) => ({
      subnet,
      hasGateway: group.some(({ hasGateway }) => hasGateway),
      hosts: new Set(group.map(({ addresses }) => addresses)).size,
    }))
    .filter(({ hasGateway, hosts }) => hasGateway || hosts > 1)
    .sort(
      (left, right) =>
        Number(right.hasGateway) - Number(left.hasGateway) ||
        right.hosts - left.hosts ||
        (left.subnet < right.subnet ? -1 : 1),
    )
    .map(({ subnet }) => subnet);
}

/** A host address (/32 or /128) leaves no room for a pool. Speakers publish no link-local subnets. */
function subnetsOf({ subnets }: NodeInterface, family: Family): readonly string[] {
  return subnets.filter((subnet) => familyOf(subnet) === family && !subnet.endsWith(family === 4 ? "/32" : "/128"));
}

function familyOf(text: string): Family {
  return text.includes(":") ? 6 : 4;
}
