import { BerthError } from "../../lib/runtime/errors.ts";

export type ProxyMode = "nftables" | "iptables";

/** The Kubernetes versions that a lab can run. The first is the default. */
export const kubernetesVersions = ["1.36", "1.31", "1.37"] as const;
export type KubernetesVersion = (typeof kubernetesVersions)[number];

/** kine, on SQLite, is what k3s uses unless it has several servers. */
export const datastores = ["etcd", "kine"] as const;
export type Datastore = (typeof datastores)[number];

export interface LabOptions {
  /** 1 to 9 nodes, named n1, n2, … */
  readonly nodes: number;
  /** 1 to 9 outside clients, named c1, c2, … */
  readonly clients: number;
  /**
   * How many nodes run the control plane, as in k3s: 1 or 3, starting with n1. With 0 it runs on the host "cp", which is
   * otherwise only the gateway and kubectl's way to the servers.
   */
  readonly servers: number;
  /** Also the name of its program in the lab. */
  readonly datastore: Datastore;
  readonly proxyMode: ProxyMode;
  /**
   * Requires exactly this version. If undefined, an older version than the default is used when only that is available
   * prebuilt.
   */
  readonly kubernetes: KubernetesVersion | undefined;
  /** Whether n1 carries the control-plane label and its NoSchedule taint, as with kubeadm. Not with `servers`. */
  readonly controlPlaneNode: boolean;
  /** Whether a Node's status has its IPv6 address too; its interface and its pods always have one. */
  readonly dualStackNodes: boolean;
  /** The name servers of the pods. The lab runs none by itself. */
  readonly clusterDns: readonly string[];
}

/** A node, a client or the control plane: a network namespace with one link to the switch. */
export interface LabHost {
  readonly kind: "node" | "client" | "control-plane";
  readonly name: string;
  readonly namespace: string;
  /** The switch's end of the cable, in the switch's namespace. The other end is always eth0. */
  readonly port: string;
  readonly ipv4: string;
  readonly ipv6: string;
  readonly mac: string;
}

export interface LabNode extends LabHost {
  readonly kind: "node";
  readonly podCidr4: string;
  readonly podCidr6: string;
  readonly controlPlane: boolean;
}

export interface LabPlan {
  readonly options: LabOptions;
  readonly controlPlane: LabHost;
  readonly nodes: readonly LabNode[];
  /** The nodes that run the control plane. */
  readonly servers: readonly LabNode[];
  readonly clients: readonly LabHost[];
}

export const defaultOptions: LabOptions = {
  nodes: 3,
  clients: 2,
  servers: 0,
  datastore: "etcd",
  proxyMode: "nftables",
  kubernetes: undefined,
  controlPlaneNode: true,
  dualStackNodes: true,
  clusterDns: [],
};

/** Everything that the lab creates on the machine has this prefix, and it never touches anything without it. */
export const prefix = "berth-";
export const switchNamespace = `${prefix}switch`;
export const bridgeName = "br0";

/** This machine's link to the API server. 198.18.0.0/15 (RFC 2544) does not collide with home networks. */
export const outsideLink = { device: "berth0", machine: "198.18.99.1", controlPlane: "198.18.99.2", prefixLength: 30 };
export const apiPort = 6443;
export const serviceCidrs = { ipv4: "10.96.0.0/16", ipv6: "fd96::/108" };
export const podCidrs = { ipv4: "10.245.0.0/16", ipv6: "fd45::/32" };
export const kubernetesServiceIps = ["10.96.0.1", "fd96::1"] as const;

function planHost(kind: LabHost["kind"], name: string, number: number): LabHost {
  return {
    kind,
    name,
    namespace: prefix + name,
    port: `v-${name}`,
    ipv4: `10.99.0.${number}`,
    // The same digits as in IPv4, so that the host is easy to recognise in a capture.
    ipv6: `fd99::${number}`,
    mac: `02:be:00:00:${String(Math.floor(number / 100)).padStart(2, "0")}:${String(number % 100).padStart(2, "0")}`,
  };
}

function count(what: string, wanted: number): number {
  if (!Number.isInteger(wanted) || wanted < 1 || wanted > 9) {
    throw new BerthError("bad-flag", `the lab supports 1 to 9 ${what}, not ${wanted}`);
  }
  return wanted;
}

/** Computes the names and addresses of everything in a lab. Throws BerthError "bad-flag" for invalid options. */
export function planLab(options: LabOptions): LabPlan {
  const numbers = (upTo: number): number[] => Array.from({ length: upTo }, (_, index) => index + 1);
  const node = (number: number): LabNode => ({
    ...planHost("node", `n${number}`, 10 + number),
    kind: "node",
    podCidr4: `10.245.${number}.0/24`,
    podCidr6: `fd45:0:0:${number}::/64`,
    controlPlane: options.controlPlaneNode && options.servers === 0 && number === 1,
  });
  const nodes = numbers(count("nodes", options.nodes)).map(node);
  if (![0, 1, 3].includes(options.servers) || options.servers > nodes.length)
    throw new BerthError(
      "bad-flag",
      `the lab supports 0, 1 or 3 servers and at most one per node, not ${options.servers}`,
    );
  if (options.datastore === "kine" && options.servers > 1)
    throw new BerthError("bad-flag", "three servers cannot share kine's SQLite database. Use etcd, or one server");
  return {
    options,
    controlPlane: planHost("control-plane", "cp", 1),
    nodes,
    servers: nodes.slice(0, options.servers),
    clients: numbers(count("clients", options.clients)).map((number) => planHost("client", `c${number}`, 100 + number)),
  };
}

/** Every host on the switch, the control plane first. */
export function hostsOf(plan: LabPlan): readonly LabHost[] {
  return [plan.controlPlane, ...plan.nodes, ...plan.clients];
}
