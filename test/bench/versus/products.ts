/** What differs between Berth and MetalLB in layer 2 mode. Both run from their stock manifests, with the same pools. */
import { type Berth, berthNamespace } from "../../e2e/berth.ts";
import { pool } from "../../e2e/manifests.ts";
import { installMetallb, metallbNamespace, metallbObject } from "../../e2e/metallb.ts";
import { prepareMetallb } from "../../lab/addons/metallb.ts";

/** In the nodes' subnet, so that clients can connect. */
const DEFAULT_RANGE = "10.99.0.160-10.99.0.249";
/** The nodes' subnet is too small for hundreds of Services, so this pool names its interface. */
export const LARGE_POOL = { name: "large", first: "10.99.4.0", prefixLength: 23, size: 512 } as const;
const LARGE_RANGE = `${LARGE_POOL.first}/${LARGE_POOL.prefixLength}`;

export interface Product {
  readonly name: "berth" | "metallb";
  readonly namespace: string;
  /** The label whose value is "controller" or "speaker". */
  readonly componentLabel: string;
  /** The annotation that selects a pool. */
  readonly poolAnnotation: string;
  /** The API path of the large pool. Both products count its addresses in `status.assignedIPv4`. */
  readonly largePoolPath: string;
  install(berth: Berth): Promise<void>;
  /** Turns on the product's setting for keeping connections across a move, if it has one. */
  keepConnections?(berth: Berth): Promise<void>;
  /** Changes the product's setting for marking a dead node's pods as not ready, if it has one. */
  setMarkPods?(berth: Berth, on: boolean): Promise<void>;
}

export const berthProduct: Product = {
  name: "berth",
  namespace: berthNamespace,
  componentLabel: "app.kubernetes.io/component",
  poolAnnotation: "berth.dev/pool",
  largePoolPath: `/apis/berth.dev/v1alpha1/ippools/${LARGE_POOL.name}`,
  async install(berth) {
    await berth.install();
    await berth.apply(
      pool("default", [DEFAULT_RANGE]),
      pool(LARGE_POOL.name, [LARGE_RANGE], { autoAssign: false, l2: { interfaces: ["eth0"] } }),
    );
  },
  keepConnections: (berth) => berth.enableNftables(),
  async setMarkPods(berth, on) {
    // One replica must survive the node's failure.
    await berth.controllerNodes();
    await berth.setMarkPods(on);
  },
};

export const metallbProduct: Product = {
  name: "metallb",
  namespace: metallbNamespace,
  componentLabel: "component",
  poolAnnotation: "metallb.io/address-pool",
  largePoolPath: `/apis/metallb.io/v1beta1/namespaces/${metallbNamespace}/ipaddresspools/${LARGE_POOL.name}`,
  async install(berth) {
    await installMetallb(berth, await prepareMetallb(), [
      metallbObject("IPAddressPool", "default", { addresses: [DEFAULT_RANGE] }),
      metallbObject("IPAddressPool", LARGE_POOL.name, { addresses: [LARGE_RANGE], autoAssign: false }),
      metallbObject("L2Advertisement", "default", { ipAddressPools: ["default"] }),
      metallbObject("L2Advertisement", LARGE_POOL.name, { ipAddressPools: [LARGE_POOL.name], interfaces: ["eth0"] }),
    ]);
  },
};
