/**
 * A test cluster for scenarios: perform a user's actions, let the cluster settle, and check what the user sees. It runs
 * the real controller against an in-memory API server, with simulated time.
 */

import { setImmediate as settled } from "node:timers/promises";
import type { Warning } from "../../../controller/events/warning.ts";
import { fields, items, type Json, type JsonObject } from "../../../lib/model/decode.ts";
import { parseIPPool } from "../../../lib/model/ip-pool.ts";
import { parseService, type Service } from "../../../lib/model/service.ts";
import { parseVirtualIP, type VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { type Logger, silentLogger } from "../../../lib/runtime/log.ts";
import { MemoryApi, type Snapshot } from "../../lib/kube/memory-api.ts";
import { must, type ServiceBodyOptions, serviceBody } from "../../objects.ts";
import { seededRandom } from "../../seeded-random.ts";
import { ControllerProcess, WALL_START_MS } from "../crash/simulation.ts";

const CORE = "/api/v1";
const BERTH = "/apis/berth.dev/v1alpha1";
const STEPS_MAX = 20_000;
/** Matches the `--concurrency` flag. */
const WORKERS = 32;
/** Longer than any of the controller's own delays: the status interval, the repair interval and retries. */
const REST_MS = 15_000;

export class TestCluster {
  readonly api = new MemoryApi();
  readonly warnings: Warning[] = [];
  now = 1_000;
  /** The `--class-less` flag for the next controller that starts. */
  classLess = true;
  /** If false, speaker Leases are renewed only by calling `renew`. */
  isSpeakerAlive = true;
  /** The number of writes that the controller has made. */
  written = 0;
  /**
   * Called with the write's number before each controller write is sent. Returns "done" if it has dealt with the write
   * itself.
   */
  atWrite: ((write: number) => Promise<"done" | "go on">) | undefined;
  readonly #random = seededRandom(1);
  #process: ControllerProcess;

  readonly #log: Logger;

  /** Starts with one speaker that reports an unrelated subnet, or with no speaker if `withoutSpeaker` is set. */
  constructor({ withoutSpeaker = false, log = silentLogger } = {}) {
    this.#log = log;
    if (!withoutSpeaker) this.speaker("n0", ["192.0.2.0/24"]);
    this.#process = this.#start();
  }

  get process(): ControllerProcess {
    return this.#process;
  }

  /** Restarts the controller as a new process. */
  restart(): void {
    this.#process.die();
    this.#process = this.#start();
  }

  /**
   * Makes a new process the leader, with caches as of API server event `asOf`. The old process keeps running unless the
   * test ends it.
   */
  failOver(asOf: number): void {
    this.#process = this.#start(asOf);
  }

  /** Makes the controller lose leadership. */
  resign(): void {
    this.#process.resign();
  }

  /** Delivers all pending watch events without letting the controller act on them. */
  deliverWatchEvents(): void {
    while (this.#process.lag() > 0) this.#process.deliver();
  }

  /** Restores etcd to the snapshot, notifies the controller and restarts its watches. */
  restoreEtcd(to: Snapshot, versions: "go on" | "go back"): void {
    this.api.restore(to, versions);
    this.#process.rolledBack();
    this.#process.relist();
  }

  pool(name: string, addresses: readonly string[], spec: JsonObject = {}): void {
    this.#create(`${BERTH}/ippools`, { metadata: { name }, spec: { addresses, ...spec } });
  }

  editPool(name: string, spec: JsonObject): void {
    this.#patch(`${BERTH}/ippools/${name}`, { spec });
  }

  editPoolMeta(name: string, metadata: JsonObject): void {
    this.#patch(`${BERTH}/ippools/${name}`, { metadata });
  }

  deletePool(name: string): void {
    this.api.call({ verb: "delete", path: `${BERTH}/ippools/${name}` });
  }

  namespace(name: string, labels: Readonly<Record<string, string>> = {}): void {
    this.#create(`${CORE}/namespaces`, { metadata: { name, labels } });
  }

  relabelNamespace(name: string, labels: JsonObject): void {
    const old = fields(fields(this.api.get("namespaces", name))["metadata"]);
    const gone = Object.fromEntries(Object.keys(fields(old["labels"])).map((key) => [key, null]));
    this.#patch(`${CORE}/namespaces/${name}`, { metadata: { labels: { ...gone, ...labels } } });
  }

  node(name: string, ...addresses: readonly string[]): void {
    const status = { addresses: addresses.map((address) => ({ type: "InternalIP", address })) };
    const path = `${CORE}/nodes`;
    const creationTimestamp = new Date(WALL_START_MS + this.now).toISOString();
    if (this.api.get("nodes", name) === undefined) this.#create(path, { metadata: { name, creationTimestamp } });
    this.#patch(`${path}/${name}/status`, { status });
  }

  /** Deletes the Node but, as in a real cluster, not its speaker's Lease. */
  deleteNode(name: string): void {
    this.api.call({ verb: "delete", path: `${CORE}/nodes/${name}` });
  }

  /** Publishes a speaker's subnets in its Lease, creating the Node if necessary. */
  speaker(
    node: string,
    subnets: readonly string[],
    address4 = "",
    addresses: readonly string[] = [],
    gateways?: readonly string[],
  ): void {
    if (this.api.get("nodes", node) === undefined) this.#create(`${CORE}/nodes`, { metadata: { name: node } });
    const eth0 = { name: "eth0", mac: "02:00:00:00:00:01", subnets, carrier: true, address4, addresses, gateways };
    const metadata = { name: `berth-speaker-${node}`, namespace: "berth-system" };
    const annotated = { ...metadata, annotations: { "berth.dev/interfaces": JSON.stringify([eth0]) } };
    const path = "/apis/coordination.k8s.io/v1/namespaces/berth-system/leases";
    const isNew = this.api.get("leases", `berth-system/${metadata.name}`) === undefined;
    if (isNew) this.#create(path, { metadata: annotated, spec: {} });
    else this.#patch(`${path}/${metadata.name}`, { metadata: annotated });
  }

  /** Renews the node's speaker Lease and reports the foreign hosts that it found, as MACs by address. */
  renew(node: string, macs: Readonly<Record<string, string>>, by = "pod/1", acting = "pod/1"): void {
    const hosts = Object.keys(macs).length === 0 ? {} : { instance: by, macs };
    const metadata = { annotations: { "berth.dev/foreign-hosts": JSON.stringify(hosts) } };
    const spec = { holderIdentity: acting, renewTime: String(this.now) };
    this.#patch(`/apis/coordination.k8s.io/v1/namespaces/berth-system/leases/berth-speaker-${node}`, {
      metadata,
      spec,
    });
  }

  service(name: string, options: ServiceBodyOptions = {}): void {
    this.#create(`${CORE}/namespaces/${options.namespace ?? "default"}/services`, serviceBody(name, options));
  }

  /** Applies a merge patch to a Service as the user. `null` removes a field. */
  edit(name: string, body: JsonObject, namespace = "default"): void {
    const path = `${CORE}/namespaces/${namespace}/services/${name}`;
    this.#patch(path, body);
    // The API server clears the status of a Service that is no longer a LoadBalancer.
    const left = fields(fields(body)["spec"])["type"] === "ClusterIP";
    if (left) this.#patch(`${path}/status`, { status: { loadBalancer: null } });
  }

  annotate(name: string, annotations: JsonObject, namespace = "default"): void {
    this.edit(name, { metadata: { annotations } }, namespace);
  }

  /** Writes to a Service's status as another client. */
  overwriteStatus(name: string, ips: readonly string[], namespace = "default"): void {
    const status = { loadBalancer: { ingress: ips.map((ip) => ({ ip })) } };
    this.#patch(`${CORE}/namespaces/${namespace}/services/${name}/status`, { status });
  }

  delete(name: string, namespace = "default"): void {
    this.api.call({ verb: "delete", path: `${CORE}/namespaces/${namespace}/services/${name}` });
  }

  /** Writes to a VirtualIP as another client. */
  editVip(name: string, body: JsonObject): void {
    this.#patch(`${BERTH}/virtualips/${name}`, body);
  }

  deleteVip(name: string): void {
    this.api.call({ verb: "delete", path: `${BERTH}/virtualips/${name}` });
  }

  createVip(name: string, spec: JsonObject): void {
    this.#create(`${BERTH}/virtualips`, { metadata: { name }, spec });
  }

  vipStatus(name: string, status: JsonObject): void {
    this.#patch(`${BERTH}/virtualips/${name}/status`, { status });
  }

  /** Runs until the controller is idle, including any work that it has scheduled for later. */
  async settle(restMs = REST_MS): Promise<void> {
    const until = this.now + restMs;
    for (let steps = 0; steps < STEPS_MAX; steps++) {
      // Deliver all of the user's changes before any reconcile. crash.test.ts covers other orderings.
      this.deliverWatchEvents();
      this.#process.work();
      await this.#proceed();
      await settled();
      if (!this.#process.idle) continue;
      const { wakeAt } = this.#process;
      if (this.now >= until) return;
      this.now = wakeAt !== undefined && wakeAt > this.now ? Math.min(wakeAt, until) : until;
      if (this.now === until) this.#process.sweep(this.isSpeakerAlive);
    }
    throw new Error("the controller does not converge");
  }

  /**
   * Runs rounds until `isDone` holds and returns their number. In each round the user acts, the watches deliver, idle
   * workers start, and every call completes.
   */
  async countRoundsUntil(isDone: () => boolean, user: () => void = () => {}): Promise<number> {
    const { pending } = this.#process;
    for (let turns = 1; turns <= STEPS_MAX; turns++) {
      user();
      this.deliverWatchEvents();
      for (let worker = pending.length; worker < WORKERS; worker++) this.#process.work();
      for (const _ of [...pending]) {
        this.#process.proceed(0);
        this.#process.proceed(0);
      }
      await settled();
      if (isDone()) return turns;
    }
    throw new Error("the condition never became true");
  }

  /** The addresses in the Service's status, in its order. */
  addresses(name: string, namespace = "default"): readonly string[] {
    return this.found(name, namespace).ingress.map((entry) => entry.ip);
  }

  found(name: string, namespace = "default"): Service {
    return must(parseService(this.api.get("services", `${namespace}/${name}`) ?? null));
  }

  /**
   * Returns Berth's condition as `reason: message`, or "" if there is none. Omits the note that the prior status was
   * empty.
   */
  serviceCondition(name: string, namespace = "default"): string {
    const condition = this.found(name, namespace).conditions.find((one) => one.type === "berth.dev/AddressAssigned");
    return condition === undefined ? "" : `${condition.reason}: ${condition.message}`;
  }

  /** Returns a pool's condition as `status reason: message`, or "" if there is none. */
  poolCondition(name: string, type = "Ready"): string {
    const pool = must(parseIPPool(this.api.get("ippools", name) ?? null));
    const condition = pool.conditions.find((one) => one.type === type);
    return condition === undefined ? "" : `${condition.status} ${condition.reason}: ${condition.message}`;
  }

  /** Returns a VirtualIP's condition as `status reason: message`, or "" if there is none. */
  vipCondition(address: string, type = "InPool"): string {
    const vip = this.vips().find((one) => one.address === address);
    const condition = vip?.conditions.find((one) => one.type === type);
    return condition === undefined ? "" : `${condition.status} ${condition.reason}: ${condition.message}`;
  }

  poolStatus(name: string): JsonObject {
    return fields(fields(this.api.get("ippools", name))["status"]);
  }

  poolExists(name: string): boolean {
    return this.api.get("ippools", name) !== undefined;
  }

  vips(): readonly VirtualIP[] {
    return this.api.list("virtualips").map((raw) => must(parseVirtualIP(raw)));
  }

  /** Returns `address of pool: namespace/name, …` for every VirtualIP. */
  vipTable(): readonly string[] {
    return this.vips().map(({ address, pool, services }) => {
      const users = services.map((one) => `${one.namespace}/${one.name}`).join(", ");
      return `${address} of ${pool}: ${users}`;
    });
  }

  /** Counts the writes to this resource since `from`, an index into `api.events`. */
  writes(resource: string, from = 0): number {
    return this.api.events.slice(from).filter((event) => event.resource === resource).length;
  }

  async #proceed(): Promise<void> {
    if (this.#process.isAboutToWrite) {
      this.written += 1;
      if ((await this.atWrite?.(this.written)) === "done") return;
    }
    this.#process.proceed(0);
  }

  #start(asOf?: number): ControllerProcess {
    const warn = (warning: Warning) => this.warnings.push(warning);
    return new ControllerProcess(this.api, () => this.now, this.#random, warn, asOf, this.classLess, this.#log);
  }

  #create(path: string, body: Json): void {
    this.api.call({ verb: "create", path, body });
  }

  #patch(path: string, body: Json): void {
    this.api.call({ verb: "patch", path, body, patch: "merge" });
  }
}

/** Returns the addresses of several Services, by name. */
export function addressesOf(
  cluster: TestCluster,
  ...names: readonly string[]
): Readonly<Record<string, readonly string[]>> {
  return Object.fromEntries(names.map((name) => [name, cluster.addresses(name)]));
}

export function count(raw: JsonObject, field: string): number {
  const value = raw[field];
  return typeof value === "number" ? value : Number.NaN;
}

export function conditionsOf(raw: JsonObject): readonly JsonObject[] {
  return items(raw["conditions"]).map(fields);
}
