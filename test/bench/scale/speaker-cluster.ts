/**
 * The shipped Layer2Speaker of node n1 in a generated cluster. The watches, the worker, the API server and time are
 * fakes. The measured work includes metrics, logging and serialising the messages to the worker. It excludes parsing
 * the watches' JSON, and the worker's own work.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { serialize } from "node:v8";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { createLogger } from "../../../lib/runtime/log.ts";
import { mergeServiceSlices } from "../../../speaker/eligibility/endpoints.ts";
import type { NodeObjectInfo } from "../../../speaker/eligibility/node.ts";
import { type InterfaceInfo, usableInterfaces } from "../../../speaker/layer2/candidates/interfaces.ts";
import { rendezvousWeight } from "../../../speaker/layer2/candidates/rendezvous.ts";
import { Layer2Speaker } from "../../../speaker/layer2/io/layer2-speaker.ts";
import type { SpeakerInput } from "../../../speaker/layer2/node/state.ts";
import type { FromWorker, ToWorker } from "../../../speaker/layer2/worker/messages.ts";
import { clientOf } from "../../lib/kube/memory-api.ts";
import { link, macOf, nodeObject, serviceAddress, speakerLease, virtualIP } from "../../sim/world/objects.ts";

export interface Shape {
  readonly nodes: number;
  /** The first nodes have a speaker, and the pool selects them by a label. */
  readonly speakers: number;
  readonly addresses: number;
  /**
   * - "cluster": IPv4 with externalTrafficPolicy Cluster.
   * - "mixed": half of the addresses are IPv6, a third have the policy Local, and a tenth have no endpoints.
   * - "preferred": like "cluster", but the pool prefers n2, which holds every address.
   */
  readonly services: "cluster" | "mixed" | "preferred";
}

export const OWN_NODE = "n1";
export const worker = (message: FromWorker): SpeakerInput => ({ type: "worker", message });
const selector = (key: string, value: string) => ({ matchLabels: { [key]: value }, matchExpressions: [] });
const SILENT_API = clientOf(() => new Promise(() => {}));

/** Besides the shared segment, each node has a subnet of its own for pods. */
function interfacesOf(node: string): readonly InterfaceInfo[] {
  const number = Number(node.slice(1));
  const podAddress = { address: `10.${128 + (number >> 8)}.${number & 255}.1`, prefixLength: 24, metric: 0 };
  return usableInterfaces([link(node, true), { ...link(node, true, 1), addresses: [podAddress] }]);
}

export class Cluster {
  readonly speakers: readonly string[];
  /** The speakers that have stopped renewing their Leases. */
  readonly dead = new Set<string>();
  readonly speaker: Layer2Speaker;
  readonly #shape: Shape;
  readonly #interfaces: ReadonlyMap<string, readonly InterfaceInfo[]>;
  readonly #restarts = new Map<string, number>();
  #now = 0;
  #renewedMs = 0;
  #revision = 0;
  #unconfirmedGeneration: number | undefined;

  constructor(shape: Shape) {
    this.#shape = shape;
    this.speakers = Array.from({ length: shape.speakers }, (_, index) => `n${index + 1}`);
    this.#interfaces = new Map(this.speakers.map((name) => [name, interfacesOf(name)]));
    const send = (message: ToWorker): void => {
      serialize(message);
      if (message.type === "table") this.#unconfirmedGeneration = message.generation;
    };
    this.speaker = new Layer2Speaker({
      ...{
        node: OWN_NODE,
        instance: `${OWN_NODE}/0`,
        announcesDespiteExcludeLabel: true,
        podName: "",
        api: SILENT_API,
      },
      clock: { monotonicMs: () => this.#now, wallMs: () => this.#now },
      scheduler: { after: () => () => {} },
      log: createLogger({ name: "speaker", level: "info", sink: { write: () => {} } }),
      frames: { send, onMessage: () => {} },
      heartbeat: { setNodeInfo: () => {}, send: () => {} },
      ...{ relistIfStale: () => {}, onReady: () => {} },
    });
  }

  /**
   * Delivers the inputs together, `afterMs` after the previous ones, and returns the main thread's time in ms. That is
   * the lesser of two upper bounds: the elapsed time, and the CPU time of all threads.
   */
  async step(inputs: readonly SpeakerInput[], afterMs = 1): Promise<number> {
    this.#now += afterMs;
    const [cpuBefore, startedAt] = [process.cpuUsage(), performance.now()];
    for (const input of inputs) this.speaker.post(input);
    await nextTurn();
    if (this.#unconfirmedGeneration !== undefined) {
      this.speaker.post(worker({ type: "applied", generation: this.#unconfirmedGeneration }));
      this.#unconfirmedGeneration = undefined;
      await nextTurn();
    }
    const { user, system } = process.cpuUsage(cpuBefore);
    const tookMs = Math.min(performance.now() - startedAt, (user + system) / 1_000);
    if (this.#now - this.#renewedMs >= 3_000) await this.#renewLeases();
    return tookMs;
  }

  async #renewLeases(): Promise<void> {
    this.#renewedMs = this.#now;
    await this.step(this.speakers.filter((name) => !this.dead.has(name)).map((name) => this.lease(name)));
  }

  /** Lets time pass, and returns the time of the longest step. */
  async wait(forMs: number): Promise<number> {
    let longestMs = 0;
    for (let waitedMs = 0; waitedMs < forMs; waitedMs += 500)
      longestMs = Math.max(longestMs, await this.step([{ type: "tick" }], 500));
    return longestMs;
  }

  /**
   * Delivers the Nodes and Leases, then `addresses` VirtualIPs, and starts the elections. Returns the last two's time.
   */
  async start(addresses: number): Promise<number> {
    await this.step([
      worker({ type: "links", links: [link(OWN_NODE, true)] }),
      ...Array.from({ length: this.#shape.nodes }, (_, index) => this.node(`n${index + 1}`)),
      ...this.speakers.map((name) => this.lease(name)),
    ]);
    let tookMs = 0;
    // A list arrives in pages.
    for (let first = 0; first < addresses; first += 500) {
      const page = Array.from({ length: Math.min(500, addresses - first) }, (_, offset) => first + offset);
      tookMs += await this.step(page.flatMap((index) => [this.endpoints(index), this.heldAddress(index)]));
    }
    tookMs += await this.step([{ type: "synced" }]);
    tookMs += await this.step([{ type: "own-lease", phase: "acting", adopted: false }]);
    return tookMs;
  }

  node(name: string, changes: Partial<NodeObjectInfo> = {}): SpeakerInput {
    const labels = {
      ...Object.fromEntries(Array.from({ length: 10 }, (_, index) => [`example.com/label-${index}`, `value-${index}`])),
      "kubernetes.io/hostname": name,
      layer2: String(this.speakers.includes(name)),
      ...changes.labels,
    };
    return { type: "node", name, node: structuredClone(nodeObject({ ...changes, labels })) };
  }

  /** A renewal of the node's Lease. */
  lease(name: string): SpeakerInput {
    const lease = speakerLease(name, `${name}/${this.#restarts.get(name) ?? 0}`, ++this.#revision);
    const interfaces = this.#interfaces.get(name) ?? [];
    const nodeInfo = { ...lease.nodeInfo, interfaces, connectivity: { eth0: true }, segments: { eth0: OWN_NODE } };
    return { type: "lease", input: { type: "lease", lease: structuredClone({ ...lease, nodeInfo }) } };
  }

  /** The Lease after a new speaker process has received it in a rolling update. */
  handedOverLease(name: string): SpeakerInput {
    this.#restarts.set(name, (this.#restarts.get(name) ?? 0) + 1);
    return this.lease(name);
  }

  endpoints(index: number, service = `default/web-${index}`): SpeakerInput {
    const ready = this.#podNodes(index);
    const addressType = this.#family(index) === 4 ? "IPv4" : "IPv6";
    const slice = { service, addressType, hasAny: ready.length > 0, ready, serving: ready } as const;
    return { type: "endpoints", service, endpoints: mergeServiceSlices([slice]) };
  }

  address(index: number): string {
    return serviceAddress(index, this.#family(index));
  }

  /** The speakers hold the addresses in turn. */
  holder(index: number): string {
    return this.#shape.services === "preferred" ? "n2" : this.#speakerAt(index);
  }

  /** Whether this node is the first to take the address over if its holder dies. */
  isSuccessor(index: number): boolean {
    const [address, holder] = [this.address(index), this.holder(index)];
    const candidates = this.#isLocal(index) ? this.#podNodes(index) : this.speakers;
    const ownWeight = rendezvousWeight(address, OWN_NODE);
    const isBehind = (name: string) => name === holder || rendezvousWeight(address, name) <= ownWeight;
    const mayAnnounce = this.#podNodes(index).length > 0 && candidates.includes(OWN_NODE);
    return holder !== OWN_NODE && mayAnnounce && candidates.every(isBehind);
  }

  newAddress(index: number): SpeakerInput {
    return this.#event(index, {});
  }

  heldAddress(index: number, isDeleting = false): SpeakerInput {
    const [node, address] = [this.holder(index), this.address(index)];
    const mac = macOf(node);
    const since = "2026-01-01T00:00:00Z";
    const holder = { node, instance: `${node}/0`, epoch: 1, since, interface: "eth0", mac, from: "", reason: "" };
    const message = `Node ${node} announces ${address} on eth0 with MAC ${mac}`;
    const announced = { type: "Announced", status: "True", reason: "Announced", message } as const;
    const conditions = [{ ...announced, lastTransitionTime: since, observedGeneration: undefined }];
    return this.#event(index, { holder, conditions }, isDeleting ? since : undefined);
  }

  #event(index: number, status: Partial<VirtualIP>, deletionTimestamp?: string): SpeakerInput {
    const name = this.address(index);
    const vip = virtualIP(name, ++this.#revision, this.#isLocal(index) ? "Local" : "Cluster");
    const services = vip.services.map((service) => ({ ...service, name: `web-${index}` }));
    const preferred =
      this.#shape.services === "preferred" ? [{ weight: 1, selector: selector("kubernetes.io/hostname", "n2") }] : [];
    const l2 = { interfaces: [], nodeSelector: selector("layer2", "true"), preferred };
    const meta = { ...vip.meta, deletionTimestamp };
    // Parsed objects share nothing with each other.
    return { type: "virtual-ip", name, vip: structuredClone({ ...vip, meta, services, l2, ...status }) };
  }

  #speakerAt(index: number): string {
    return `n${(index % this.speakers.length) + 1}`;
  }

  #podNodes(index: number): readonly string[] {
    if (this.#shape.services === "mixed" && index % 10 === 9) return [];
    return [0, 1, 2].map((offset) => this.#speakerAt(index + offset));
  }

  #family(index: number): 4 | 6 {
    return this.#shape.services === "mixed" && index % 4 >= 2 ? 6 : 4;
  }

  #isLocal(index: number): boolean {
    return this.#shape.services === "mixed" && index % 3 === 0;
  }
}
