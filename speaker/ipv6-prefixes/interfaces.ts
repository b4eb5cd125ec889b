/** Selects the interfaces on which router advertisements are trusted. A pod with NET_RAW can forge them on its own. */
import { INTERFACES_MAX } from "../../lib/model/speaker-interface.ts";
import type { Link } from "../sockets/link.ts";

/** The host side of a pod's, container's or virtual machine's interface. */
const GUEST_KINDS = ["veth", "netkit", "tun"];

/**
 * Of the links on which layer 2 can announce, those that lead to the LAN and have carrier and IPv6. A bridge such as
 * cni0 or docker0 leads only to guests. The ports of Open vSwitch are not visible, so its devices all count as LAN.
 */
export function selectLanLinks(links: readonly Link[], usable: readonly { readonly name: string }[]): readonly Link[] {
  const leadsToLan = (link: Link): boolean =>
    link.kind === "bridge" ? links.some((port) => port.master === link.name && !isGuestLink(port)) : !isGuestLink(link);
  return usable
    .slice(0, INTERFACES_MAX)
    .flatMap(({ name }) => links.find((link) => link.name === name) ?? [])
    .filter((link) => link.carrier && link.addresses.some(({ address }) => address.startsWith("fe80:")))
    .filter(leadsToLan);
}

/**
 * If the node is itself a container, its own veth is named like eth0 or has a subnet. Unlike in layer 2, an IPv6 subnet
 * does not count here, because a forged advertisement can create one.
 */
function isGuestLink({ kind, name, addresses }: Link): boolean {
  const hasIpv4Subnet = addresses.some(({ address, prefixLength }) => !address.includes(":") && prefixLength < 32);
  return GUEST_KINDS.includes(kind) && !/^eth\d+$/.test(name) && !hasIpv4Subnet;
}
