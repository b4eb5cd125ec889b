/** The lab with one product installed, and what the parts of the comparison share. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Berth, target } from "../../e2e/berth.ts";
import { type ServiceOptions, service } from "../../e2e/manifests.ts";
import type { Lab } from "../../lab/lab.ts";
import type { Connection } from "../burst/connection.ts";
import { cpuSeconds } from "../cpu-time.ts";
import type { Product } from "./products.ts";
import type { Figures } from "./table.ts";

/** The Deployment that all Services select. It has a pod on every node. */
export const BACKEND = "web";
const SERVICES_PATH = "/api/v1/namespaces/default/services";
/** An API server that uses less CPU than this, in cores, has no backlog. Idle, it uses about 0.05. */
const QUIET_CORES = 0.15;

interface PodList {
  readonly items: readonly { readonly metadata: { name: string }; readonly spec: { nodeName: string } }[];
}

export class VersusFixture {
  readonly berth: Berth;
  readonly lab: Lab;
  readonly product: Product;
  readonly #api: Connection;

  constructor(berth: Berth, product: Product, api: Connection) {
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
  async withService(options: ServiceOptions, measure: (address: string) => Promise<Figures>): Promise<Figures> {
    await this.createService(BACKEND, options);
    const address = await this.berth.address(BACKEND);
    await this.berth.waitUntilReachable("c1", target(address));
    const figures = await measure(address);
    await this.deleteService(BACKEND);
    return figures;
  }

  async pids(component: "controller" | "speaker"): Promise<readonly number[]> {
    const { namespace, componentLabel } = this.product;
    const selector = encodeURIComponent(`${componentLabel}=${component}`);
    const { items } = await this.lab.get<PodList>(`/api/v1/namespaces/${namespace}/pods?labelSelector=${selector}`);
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

  /** Waits until the product and Kubernetes' own controllers have caught up, so that one step does not slow the next. */
  async untilQuiet(): Promise<void> {
    const isQuiet = async () => {
      const before = cpuSeconds(this.apiServerPid);
      await sleep(1_000);
      return cpuSeconds(this.apiServerPid) - before < QUIET_CORES;
    };
    await this.lab.waitUntil("the API server to be idle", isQuiet, { timeoutMs: 180_000, everyMs: 1 });
  }
}
