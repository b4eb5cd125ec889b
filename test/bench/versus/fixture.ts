/** The lab with one product installed, and what the parts of the comparison share. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Berth, target } from "../../e2e/berth.ts";
import { type ServiceOptions, service } from "../../e2e/manifests.ts";
import type { Lab } from "../../lab/lab.ts";
import type { ApiClient } from "../api-client.ts";
import { cpuSeconds } from "../processes.ts";
import type { Product } from "../products.ts";
import { type PoolSpec, podsOf } from "../products.ts";

/** The Deployment that all Services select. It has a pod on every node. */
export const BACKEND = "web";
const SERVICES_PATH = "/api/v1/namespaces/default/services";
/** An API server that uses less CPU than this, in cores, has no backlog. Idle, it uses about 0.05. */
const QUIET_CORES = 0.15;

/** The nodes' subnet is too small for hundreds of Services, so this pool names its interface. */
export const LARGE_POOL = { name: "large", first: "10.99.4.0", prefixLength: 23, size: 512 } as const;

export const POOLS: readonly PoolSpec[] = [
  // In the nodes' subnet, so that clients can connect.
  { name: "default", addresses: ["10.99.0.160-10.99.0.249"] },
  {
    name: LARGE_POOL.name,
    addresses: [`${LARGE_POOL.first}/${LARGE_POOL.prefixLength}`],
    autoAssign: false,
    interfaces: ["eth0"],
  },
];

export class VersusFixture {
  readonly berth: Berth;
  readonly lab: Lab;
  readonly product: Product;
  readonly #api: ApiClient;

  constructor(berth: Berth, product: Product, api: ApiClient) {
    this.berth = berth;
    this.lab = berth.lab;
    this.product = product;
    this.#api = api;
  }

  createService(name: string, options: ServiceOptions = {}): Promise<void> {
    const object = service(name, { app: BACKEND, ports: [80], ...options });
    return this.#api.write("POST", SERVICES_PATH, "application/json", object);
  }

  deleteService(name: string): Promise<void> {
    return this.#api.write("DELETE", `${SERVICES_PATH}/${name}`, "application/json", {});
  }

  /** Runs `measure` with the address of one Service that clients can reach. */
  async withService<T>(options: ServiceOptions, measure: (address: string) => Promise<T>): Promise<T> {
    await this.createService(BACKEND, options);
    const address = await this.berth.address(BACKEND);
    await this.berth.waitUntilReachable("c1", target(address));
    const figures = await measure(address);
    await this.deleteService(BACKEND);
    return figures;
  }

  async pids(component: "controller" | "speaker"): Promise<readonly number[]> {
    const { namespace } = this.product;
    const items = await podsOf(this.lab, this.product, component);
    const processes = await Promise.all(
      items.map(({ metadata, spec }) => this.lab.processesOf({ node: spec.nodeName, pod: metadata.name, namespace })),
    );
    return processes.flat().map(({ pid }) => pid);
  }

  get apiServerPid(): number {
    const pid = this.lab.programProcess("kube-apiserver")?.pid;
    if (pid === undefined) throw new Error("the API server is not running");
    return pid;
  }

  /**
   * Waits until the product and Kubernetes' own controllers have caught up, so that one step does not slow the next.
   */
  async untilQuiet(): Promise<void> {
    const isQuiet = async () => {
      const before = cpuSeconds(this.apiServerPid);
      await sleep(1_000);
      return cpuSeconds(this.apiServerPid) - before < QUIET_CORES;
    };
    await this.lab.waitUntil("the API server to be idle", isQuiet, { timeoutMs: 180_000, everyMs: 1 });
  }
}
