/** What differs between Berth and MetalLB in the BGP benchmarks. Both keep their default timers. */
import { type Berth, berthNamespace } from "../../e2e/berth.ts";
import { pool } from "../../e2e/manifests.ts";
import { installMetallb, metallbNamespace, metallbObject } from "../../e2e/metallb.ts";
import { prepareMetallb } from "../../lab/addons/metallb.ts";
import { NODE_ASN, ROUTER_ASN } from "./routers.ts";

export const POOL = "routed";
const RANGES = { IPv4: "10.50.0.1-10.50.7.254", IPv6: "fd00:50::1-fd00:50::7ff" } as const;

export interface Product {
  /** The families that it can announce. */
  readonly families: readonly ("IPv4" | "IPv6")[];
  readonly speakers: { readonly namespace: string; readonly daemonSet: string; readonly selector: string };
  /** Installs it with a BGP pool, but without peers. */
  install(berth: Berth): Promise<void>;
  peer(name: string, address: string, spec: object): object;
}

export const berthProduct: Product = {
  families: ["IPv4", "IPv6"],
  speakers: { namespace: berthNamespace, daemonSet: "berth-speaker", selector: "app.kubernetes.io/component=speaker" },
  async install(berth) {
    await berth.install();
    await berth.apply(pool(POOL, Object.values(RANGES), { bgp: {} }));
  },
  peer: (name, address, spec) => ({
    apiVersion: "berth.dev/v1alpha1",
    kind: "BGPPeer",
    metadata: { name },
    spec: { asn: ROUTER_ASN, localASN: NODE_ASN, addresses: [address], ...spec },
  }),
};

/** MetalLB's native BGP mode, which has no IPv6, BFD or graceful restart. */
export const metallbProduct: Product = {
  families: ["IPv4"],
  speakers: { namespace: metallbNamespace, daemonSet: "speaker", selector: "component=speaker" },
  async install(berth) {
    await installMetallb(berth, await prepareMetallb(), [
      metallbObject("IPAddressPool", POOL, { addresses: [RANGES.IPv4] }),
      metallbObject("BGPAdvertisement", "all", {}),
    ]);
  },
  peer: (name, peerAddress, spec) =>
    metallbObject("BGPPeer", name, { peerASN: ROUTER_ASN, myASN: NODE_ASN, peerAddress, ...spec }),
};
