import type { ProxyArpScope } from "../../lib/model/speaker-lease.ts";

/** One usable link of this node, as rtnetlink tells it (netlink(7), RTM_NEWLINK and RTM_NEWADDR). */
export interface Link {
  readonly index: number;
  readonly name: string;
  /** See SpeakerInterface. */
  readonly altNames?: readonly string[] | undefined;
  readonly mac: string;
  /** See SpeakerInterface. */
  readonly bondMacs?: readonly string[] | undefined;
  /** See SpeakerInterface; not from rtnetlink, but from proxy-arp.ts. */
  readonly proxyArp?: readonly ProxyArpScope[] | undefined;
  /** See SpeakerInterface; read from the routing table. */
  readonly gateways?: readonly string[] | undefined;
  /** IFF_UP and IFF_LOWER_UP: the cable is in. */
  readonly carrier: boolean;
  /** Not empty when another device owns this one (bridge port, bond slave, but no member of a VRF): such a link is never used itself. */
  readonly master: string;
  /** IFLA_INFO_KIND: "veth", "netkit", "bridge", "macvlan", "" for a physical device. */
  readonly kind: string;
  /** Ethernet (ARPHRD_ETHER), broadcast, not loopback, not point-to-point, not without ARP (IFF_NOARP). */
  readonly broadcast: boolean;
  readonly addresses: readonly LinkAddress[];
}

export interface LinkAddress {
  /** Canonical text of the node's own address. */
  readonly address: string;
  readonly prefixLength: number;
  /** Metric of the connected route: IFA_RT_PRIORITY, 0 when the kernel gives none; then that of the table of routes (route-metrics.ts). */
  readonly metric: number;
  /** Duplicate address detection is not over, or has failed: not to be used as a source (RFC 4862 section 2). Absent otherwise. */
  readonly tentative?: true;
  /** An IPv6 address for privacy: the kernel replaces it within days (RFC 8981). Absent otherwise. */
  readonly temporary?: true;
}
