/**
 * What differs between Berth and MetalLB in the benchmarks. Both run from their stock manifests, with default timers.
 */

import type { PodObject } from "../e2e/api-objects.ts";
import { type Berth, berthNamespace } from "../e2e/berth.ts";
import { bgpPeer, pool } from "../e2e/manifests.ts";
import { installMetallb, metallbNamespace, metallbObject } from "../e2e/metallb.ts";
import { prepareMetallb } from "../lab/addons/metallb.ts";
import type { Lab } from "../lab/lab.ts";
import { NODE_ASN, ROUTER_ASN } from "./bgp/routers.ts";

export interface PoolSpec {
  readonly name: string;
  readonly addresses: readonly string[];
  readonly autoAssign?: false;
  /** Announces by BGP instead of in layer 2. */
  readonly isBgp?: true;
  /** The interfaces for layer 2, if the addresses are in no node's subnet. */
  readonly interfaces?: readonly string[];
}

export interface Product {
  readonly name: "berth" | "metallb";
  readonly namespace: string;
  readonly speakerDaemonSet: string;
  /** The label whose value is "controller" or "speaker". */
  readonly componentLabel: string;
  /** The annotation that selects a pool. */
  readonly poolAnnotation: string;
  /** The API path of the pools. Both products count a pool's addresses in `status.assignedIPv4`. */
  readonly poolsPath: string;
  readonly bgpFamilies: readonly ("IPv4" | "IPv6")[];
  install(berth: Berth, pools: readonly PoolSpec[]): Promise<void>;
  bgpPeer(name: string, address: string, spec: object): object;
  /** Turns on the product's setting for keeping connections across a move, if it has one. */
  keepConnections?(berth: Berth): Promise<void>;
}

export async function podsOf(
  lab: Lab,
  product: Product,
  component: "controller" | "speaker",
): Promise<readonly PodObject[]> {
  const selector = encodeURIComponent(`${product.componentLabel}=${component}`);
  const path = `/api/v1/namespaces/${product.namespace}/pods?labelSelector=${selector}`;
  return (await lab.get<{ items: readonly PodObject[] }>(path)).items;
}

function berthPool({ name, addresses, autoAssign, isBgp, interfaces }: PoolSpec): object {
  return pool(name, addresses, { autoAssign, bgp: isBgp && {}, l2: interfaces && { interfaces } });
}

export const berthProduct: Product = {
  name: "berth",
  namespace: berthNamespace,
  speakerDaemonSet: "berth-speaker",
  componentLabel: "app.kubernetes.io/component",
  poolAnnotation: "berth.dev/pool",
  poolsPath: "/apis/berth.dev/v1alpha1/ippools",
  bgpFamilies: ["IPv4", "IPv6"],
  async install(berth, pools) {
    await berth.install();
    await berth.apply(...pools.map(berthPool));
  },
  bgpPeer: (name, address, spec) =>
    bgpPeer(name, { asn: ROUTER_ASN, localASN: NODE_ASN, addresses: [address], ...spec }),
  keepConnections: (berth) => berth.enableNftables(),
};

function metallbPool({ name, addresses, autoAssign, isBgp, interfaces }: PoolSpec): readonly object[] {
  return [
    metallbObject("IPAddressPool", name, { addresses, autoAssign }),
    metallbObject(isBgp ? "BGPAdvertisement" : "L2Advertisement", name, { ipAddressPools: [name], interfaces }),
  ];
}

/** Its native BGP mode has no IPv6, BFD or graceful restart. */
export const metallbProduct: Product = {
  name: "metallb",
  namespace: metallbNamespace,
  speakerDaemonSet: "speaker",
  componentLabel: "component",
  poolAnnotation: "metallb.io/address-pool",
  poolsPath: `/apis/metallb.io/v1beta1/namespaces/${metallbNamespace}/ipaddresspools`,
  bgpFamilies: ["IPv4"],
  async install(berth, pools) {
    await installMetallb(berth, await prepareMetallb(), pools.flatMap(metallbPool));
  },
  bgpPeer: (name, peerAddress, spec) =>
    metallbObject("BGPPeer", name, { peerASN: ROUTER_ASN, myASN: NODE_ASN, peerAddress, ...spec }),
};
