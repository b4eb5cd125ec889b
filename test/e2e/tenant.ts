/** Helpers that create, change and observe Services and pools in one namespace, as a user would. */
import type { Lab } from "../lab/lab.ts";
import { Spawned } from "../lab/network/spawned.ts";
import { type ConditionObject, isPodReady, type PodObject } from "./api-objects.ts";
import { type Berth, target } from "./berth.ts";
import { type BackendOptions, backend, type ServiceOptions, service } from "./manifests.ts";

const ASSIGNED = "berth.dev/AddressAssigned";

interface PoolObject {
  readonly status?: {
    readonly assignedIPv4?: number;
    readonly availableIPv4?: number;
    readonly lastValidSpec?: object;
    readonly addresses?: string;
    readonly ipv6Prefix?: string;
    readonly conditions?: readonly ConditionObject[];
  };
}

export class Tenant {
  readonly berth: Berth;
  readonly ns: string;

  constructor(berth: Berth, ns: string) {
    this.berth = berth;
    this.ns = ns;
  }

  get #lab(): Lab {
    return this.berth.lab;
  }

  /** Runs a pod of the lab's backend on each of the nodes, and waits until they are ready. */
  async deploy(name: string, nodes: readonly string[], options?: BackendOptions): Promise<void> {
    await this.berth.apply(backend(name, nodes, this.ns, options));
    await this.berth.rollout(name, this.ns);
  }

  /** Deploys "web" on n2 and "other" on n3. */
  async deployBackends(): Promise<void> {
    await Promise.all([this.deploy("web", ["n2"]), this.deploy("other", ["n3"])]);
  }

  /** Returns the name, the IPs and a process of the app's pod on the node. Throws if there is none. */
  async podOn(node: string, app: string) {
    const path = `/api/v1/namespaces/${this.ns}/pods?labelSelector=app%3D${app}&fieldSelector=spec.nodeName%3D${node}`;
    const pod = (await this.#lab.get<{ items: PodObject[] }>(path)).items.find(isPodReady);
    const [process] = pod ? await this.#lab.processesOf({ node, namespace: this.ns, pod: pod.metadata.name }) : [];
    if (pod === undefined || process === undefined) throw new Error(`${app} has no ready pod on ${node}`);
    return { name: pod.metadata.name, ips: pod.status.podIPs?.map(({ ip }) => ip) ?? [], process };
  }

  address(name: string): Promise<string> {
    return this.berth.address(name, this.ns);
  }

  addresses(name: string, count: number): Promise<readonly string[]> {
    return this.berth.addresses(name, count, this.ns);
  }

  /** Returns a Service for the "web" pods that requests the pool `from`, if one is given. */
  serviceManifest(name: string, from?: string, options: ServiceOptions = {}): object {
    const annotations = { ...(from === undefined ? {} : { "berth.dev/pool": from }), ...options.annotations };
    return service(name, { app: "web", namespace: this.ns, ...options, annotations });
  }

  async patch(what: string, name: string, body: object, ...more: readonly string[]): Promise<void> {
    await this.berth.kubectl("-n", this.ns, "patch", what, name, "--type=merge", ...more, "-p", JSON.stringify(body));
  }

  async annotate(name: string, ...annotations: readonly string[]): Promise<void> {
    await this.berth.kubectl("-n", this.ns, "annotate", "--overwrite", "service", name, ...annotations);
  }

  async remove(...names: readonly string[]): Promise<void> {
    await this.berth.kubectl("-n", this.ns, "delete", "service", ...names, "--wait=true", "--timeout=30s");
  }

  /** Waits until the Service's condition has this reason, and returns its message. */
  async waitForReason(name: string, reason: string): Promise<string> {
    const probe = async (): Promise<string | undefined> => {
      const { conditions = [] } = (await this.berth.service(name, this.ns)).status;
      return conditions.find((one) => one.type === ASSIGNED && one.reason === reason)?.message;
    };
    return this.#lab.waitFor(`${name} to report ${reason}`, probe, { timeoutMs: 20_000 });
  }

  poolObject(name: string): Promise<PoolObject> {
    return this.#lab.get<PoolObject>(`/apis/berth.dev/v1alpha1/ippools/${name}`);
  }

  /** Waits until the pool's condition contains `text` or, if that is undefined, is absent. */
  async waitForPoolCondition(name: string, type: string, text: string | undefined): Promise<void> {
    const isReported = async () => {
      const found = (await this.poolObject(name)).status?.conditions?.find((one) => one.type === type);
      return text === undefined ? found === undefined : `${found?.reason}: ${found?.message}`.includes(text);
    };
    const what = `${type} of the pool ${name} to report ${text ?? "nothing"}`;
    await this.#lab.waitUntil(what, isReported, { timeoutMs: 20_000 });
  }

  /** Starts a watch that prints a line with the Service's addresses on every change. */
  watchAddresses(name: string): Spawned {
    const path = "{.status.loadBalancer.ingress[*].ip}{'\\n'}";
    const args = ["-n", this.ns, "get", "service", name, "--watch", "-o", `jsonpath=${path}`];
    return new Spawned([this.#lab.kubectlPath, ...args]);
  }

  /** Returns the nodes whose pods reply at this address and port. */
  async nodesBehind(address: string, port: number): Promise<readonly string[]> {
    await this.berth.waitUntilReachable("c1", target(address, port));
    const client = this.#lab.connect("c1", target(address, port));
    await client.untilOk(5);
    return Object.keys((await client.finish()).nodes);
  }
}
