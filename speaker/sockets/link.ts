import type { InterfaceRoute, ProxyArpScope } from "../../lib/model/speaker-interface.ts";

/** One network link of this node, as reported by rtnetlink (netlink(7), RTM_NEWLINK and RTM_NEWADDR). */
export interface Link {
  readonly index: number;
  readonly name: string;
  /** Alternative names (`altname` in `ip link`). */
  readonly altNames?: readonly string[] | undefined;
  readonly mac: string;
  /** If the link is a bond or shares a bond's MAC, the MACs of the bond's members other than `mac`. */
  readonly bondMacs?: readonly string[] | undefined;
  /**
   * The destinations for which the kernel replies by proxy ARP on this link. Derived from sysctls and routes, not from
   * rtnetlink.
   */
  readonly proxyArp?: readonly ProxyArpScope[] | undefined;
  /** The link's default gateways, read from the routing table. */
  readonly gateways?: readonly string[] | undefined;
  /** The routes by which replies to clients leave through the link, read from the routing table. */
  readonly routes?: readonly InterfaceRoute[] | undefined;
  /** Both IFF_UP and IFF_LOWER_UP are set. */
  readonly carrier: boolean;
  /**
   * The bridge or bond that this link is a port of; "" if there is none. A VRF does not count. Berth never announces
   * addresses on a link that has a master.
   */
  readonly master: string;
  /** IFLA_INFO_KIND: "veth", "netkit", "bridge", "macvlan", "" for a physical device. */
  readonly kind: string;
  /** An Ethernet link (ARPHRD_ETHER) that supports broadcast and is not loopback, point-to-point or IFF_NOARP. */
  readonly broadcast: boolean;
  /** Oldest first. */
  readonly addresses: readonly LinkAddress[];
}

export interface LinkAddress {
  /** The node's own address, in canonical form. */
  readonly address: string;
  readonly prefixLength: number;
  /** For a /128, the length of the on-link prefix that contains it, read from the routing table. */
  readonly onLinkLength?: number | undefined;
  /**
   * The metric of the connected route. It comes from IFA_RT_PRIORITY. If the kernel reports none it is 0, until
   * withRouteMetrics fills it in from the routing table.
   */
  readonly metric: number;
  /**
   * Set if duplicate address detection is still running or has failed. The address must not be used as a source (RFC
   * 4862 section 2).
   */
  readonly tentative?: true;
  /** Set for an IPv6 privacy address, which the kernel replaces within days (RFC 8981). */
  readonly temporary?: true;
}
