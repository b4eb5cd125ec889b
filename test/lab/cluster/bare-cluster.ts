/** A cluster without kubelets: etcd and a real API server with Berth's CRDs. It needs no privileges of its own. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../../../scripts/image/names.ts";
import type { VipObject } from "../../e2e/api-objects.ts";
import { manifest } from "../../e2e/manifests.ts";
import { inNamespace, runOrThrow, waitFor } from "../host/run.ts";
import { apiPort, type LabPlan, outsideLink } from "../plan.ts";
import { controlPlanePrograms, type Listeners } from "./control-plane.ts";
import { createCredentials } from "./credentials.ts";

export const STARTUP = { timeoutMs: 240_000, everyMs: 1000 };

export interface BareClusterOptions {
  readonly plan: LabPlan;
  /** The launcher of Kubernetes' programs. */
  readonly kubernetes: string;
  /** A temporary directory, which the caller removes. */
  readonly directory: string;
  /** The control plane's network namespace, unless it is this process's. */
  readonly namespace?: string;
  /** By default, the lab's address and ports. */
  readonly listeners?: Listeners;
}

export class BareCluster {
  readonly kubeconfigFlag: string;
  readonly #kubeconfigPath: string;
  readonly #options: BareClusterOptions;

  constructor(options: BareClusterOptions) {
    this.#options = options;
    this.#kubeconfigPath = join(options.directory, "kubeconfig");
    this.kubeconfigFlag = `--kubeconfig=${this.#kubeconfigPath}`;
  }

  /** @param startDaemon Starts a program in the control plane's namespace. The caller stops it. */
  async start(startDaemon: (name: string, argv: readonly string[]) => unknown): Promise<void> {
    const { plan, kubernetes, directory, listeners } = this.#options;
    const paths = { pkiDir: join(directory, "pki"), dataDir: directory, kubeconfigPath: this.#kubeconfigPath };
    await createCredentials(plan, paths);
    const server = `${listeners?.apiAddress ?? plan.controlPlane.ipv4}:${listeners?.apiPort ?? apiPort}`;
    const kubeconfig = readFileSync(this.#kubeconfigPath, "utf8");
    writeFileSync(this.#kubeconfigPath, kubeconfig.replace(`${outsideLink.controlPlane}:${apiPort}`, server));
    for (const { name, argv } of controlPlanePrograms(plan, kubernetes, paths, undefined, listeners).first)
      await startDaemon(name, argv);
    await waitFor("the API server", () => this.kubectl(["get", "--raw", "/readyz"]), STARTUP);
    await this.kubectl(["create", "-f", join(root, "crds")]);
  }

  kubectl(args: readonly string[], input = ""): Promise<string> {
    const { kubernetes, directory, namespace } = this.#options;
    const flags = [this.kubeconfigFlag, `--cache-dir=${join(directory, "kubectl")}`];
    const argv = ["env", "NO_PROXY=*", kubernetes, "kubectl", ...flags, ...args];
    return runOrThrow(namespace === undefined ? argv : inNamespace(namespace, argv), { input, timeoutMs: 60_000 });
  }

  /** Applies the objects as soon as the API server serves their CRDs. */
  async apply(objects: readonly object[]): Promise<void> {
    const apply = () => this.kubectl(["apply", "--validate=false", "-f", "-"], manifest(...objects));
    await waitFor("the API server to accept the objects", apply, STARTUP);
  }

  /** The status of each address's VirtualIP, in the given order. */
  async statuses(addresses: readonly string[]): Promise<readonly VipObject["status"][]> {
    const list = await this.kubectl(["get", "--raw", "/apis/berth.dev/v1alpha1/virtualips"]);
    const { items } = JSON.parse(list) as { readonly items: readonly VipObject[] };
    return addresses.map((address) => items.find(({ spec }) => spec.address === address)?.status);
  }

  /** The command of a kube-proxy that leaves the machine's conntrack limit alone. */
  proxyCommand(node: string, mode: "nftables" | "ipvs"): string[] {
    const flags = [`--hostname-override=${node}`, `--proxy-mode=${mode}`, "--conntrack-max-per-core=0"];
    return [this.#options.kubernetes, "kube-proxy", this.kubeconfigFlag, ...flags];
  }
}

/** The Node that a kubelet would register. */
export function readyNode(name: string, address: string): object {
  return {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name, labels: { name } },
    status: { conditions: [{ type: "Ready", status: "True" }], addresses: [{ type: "InternalIP", address }] },
  };
}

/** The EndpointSlice that the controller manager would write for a Service's port 80. */
export function endpointSlice(
  service: string,
  addressType: "IPv4" | "IPv6",
  port: number,
  pods: readonly { readonly address: string; readonly nodeName: string }[],
): object {
  return {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { name: `${service}-${addressType.toLowerCase()}`, labels: { "kubernetes.io/service-name": service } },
    addressType,
    ports: [{ name: "http-80", port }],
    endpoints: pods.map(({ address, nodeName }) => ({ addresses: [address], nodeName, conditions: { ready: true } })),
  };
}
