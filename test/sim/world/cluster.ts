/**
 * A whole cluster simulated in one process from one seed: the speakers, the API server, the switch, and methods that
 * inject faults.
 */
import { type Random, seededRandom } from "../../../lib/runtime/random.ts";
import { Invariants } from "../promises/invariants.ts";
import { HONEST, type Sabotage } from "../sabotage/sabotage.ts";
import { SimApi } from "./api.ts";
import { SimHost } from "./host.ts";
import { endpointsOn, macOf, nodeObject, SERVICE, segmentOf, serviceAddress, virtualIP } from "./objects.ts";
import { SimProcess } from "./process.ts";
import { type Clocks, Timeline } from "./timeline.ts";
import { Transcript } from "./transcript.ts";
import { SimWire } from "./wire.ts";

export interface ClusterOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly addresses: number;
  readonly latencyMsMax?: number;
  readonly watchLagMsMax?: number;
  /** Whether the segment has a router. Default true. */
  readonly gateway?: boolean;
  /** The nodes have no address on the segment, and the pool names the interface. Default false. */
  readonly unnumbered?: boolean;
  /** The number of IPv6 addresses, in addition to the IPv4 ones. Default 0. */
  readonly addresses6?: number;
  /**
   * The number of addresses on a second segment, where every node has a second interface. Default 0, and no second
   * segment.
   */
  readonly addressesBeside?: number;
  /** Whether the segments have client hosts. Default true. */
  readonly hosts?: boolean;
  /** Each node's monotonic clock runs fast or slow by up to this fraction. Default 0. */
  readonly drift?: number;
  /** A deliberately broken rule, to check that the simulation detects it. */
  readonly sabotage?: Sabotage;
  /** Whether to hash everything that is sent and written. Default false, since it costs a tenth of the run time. */
  readonly isRecorded?: boolean;
}

export interface Move {
  readonly atMs: number;
  readonly node: string;
  readonly name: string;
  readonly reason: string;
  readonly epoch: number;
}

/** The node controller marks a Node NotReady after this long without contact from its kubelet. */
const NOT_READY_MS = 40_000;

/** The maximum watch lag of a healthy API server. */
const WATCH_LAG_MS = 50;

export class Cluster {
  readonly timeline = new Timeline();
  readonly transcript: Transcript | undefined;
  readonly random: Random;
  /** The first segment. */
  readonly wire: SimWire;
  /** All segments, by the name of the nodes' interface on them. */
  readonly wires: ReadonlyMap<string, SimWire>;
  readonly api: SimApi;
  readonly invariants: Invariants;
  readonly moves: Move[] = [];
  readonly names: readonly string[];
  /** The running processes, by node. A node has two during a rolling update. */
  readonly processes = new Map<string, SimProcess[]>();
  /**
   * Two clients per segment: one whose traffic confirms its neighbour cache entries, and one whose traffic does not.
   */
  readonly hosts: readonly SimHost[];
  readonly clocks = new Map<string, Clocks>();
  /** Nodes that are permanently off. They get no further faults, and `heal` does not bring them back. */
  readonly gone = new Set<string>();
  /** Nodes whose speakers stall repeatedly. */
  readonly stalling = new Set<string>();
  readonly #options: ClusterOptions;
  readonly #paused = new Set<string>();
  #instances = 0;
  #pods = 0;
  readonly #nodeOfMac: ReadonlyMap<string, string>;
  readonly #lastSeen = new Map<string, number>();

  constructor(options: ClusterOptions) {
    this.#options = options;
    this.transcript = options.isRecorded === true ? new Transcript() : undefined;
    this.random = seededRandom(options.seed);
    this.names = Array.from({ length: options.nodes }, (_, index) => `n${index + 1}`);
    this.wire = this.#segment(0);
    const all = (options.addressesBeside ?? 0) > 0 ? [this.wire, this.#segment(1)] : [this.wire];
    this.wires = new Map(all.map((wire) => [wire.interface, wire]));
    const watchLagMsMax = options.watchLagMsMax ?? WATCH_LAG_MS;
    const latencyMsMax = options.latencyMsMax ?? 20;
    this.api = new SimApi(
      this.timeline,
      this.random,
      { latencyMsMax, watchLagMsMax, sabotage: options.sabotage ?? HONEST, transcript: this.transcript },
      (before, after, by) => this.invariants.onRecord(before, after, by),
    );
    const slackMs = 3 * watchLagMsMax + 4 * latencyMsMax + 100;
    const confirmMs = latencyMsMax + watchLagMsMax;
    const limits = { confirmMs, watchMs: watchLagMsMax, cacheMs: 1_100 + 200 + slackMs };
    this.invariants = new Invariants(this.api, all, limits, () => this.timeline.now, this.processes);
    this.#nodeOfMac = new Map(all.flatMap((wire) => this.names.map((name) => [macOf(name, wire.segment), name])));
    const drift = options.drift ?? 0;
    for (const name of this.names) {
      const rate = 1 + drift * (2 * this.random() - 1);
      this.clocks.set(name, { rate, offsetMs: Math.floor(this.random() * 1e6), wallJumpMs: 0 });
    }
    for (const name of this.names) this.api.putNode(name, nodeObject());
    this.api.putEndpoints(SERVICE, endpointsOn(this.names));
    for (let index = 0; index < options.addresses; index++) this.api.putVip(virtualIP(serviceAddress(index), 0));
    for (let index = 0; index < (options.addresses6 ?? 0); index++) {
      this.api.putVip(virtualIP(serviceAddress(index, 6), 0));
    }
    for (let index = 0; index < (options.addressesBeside ?? 0); index++) {
      this.api.putVip(virtualIP(serviceAddress(index, 4, 1), 0));
    }
    if (this.wire.isUnnumbered) this.#nameInterfaces();
    const hosts = options.hosts === false ? [] : ["tcp", "udp"];
    this.hosts = all.flatMap((wire) => hosts.map((name) => this.#host(name, wire)));
    for (const name of this.names) this.start(name);
    this.#nodeController();
  }

  #nameInterfaces(): void {
    const interfaces = [...this.wires.keys()];
    for (const vip of [...this.api.vips.values()]) this.api.putVip({ ...vip, l2: { ...vip.l2, interfaces } });
  }

  #segment(segment: number): SimWire {
    const { names: nodes, timeline, random } = this;
    const off = this.wire?.off ?? new Set<string>();
    const protest = (what: string): void => this.invariants.protest(what);
    const wire = new SimWire({ segment, nodes, off }, this.transcript, timeline, random, protest);
    wire.hasGateway = this.#options.gateway ?? true;
    wire.isUnnumbered = this.#options.unnumbered ?? false;
    return wire;
  }

  #host(name: string, wire: SimWire): SimHost {
    const isAlone = this.wires.size === 1;
    const options = {
      name,
      confirms: name === "tcp",
      // The name of a VirtualIP is its address here.
      addresses: () =>
        isAlone ? this.api.vips.keys() : [...this.api.vips.keys()].filter((one) => segmentOf(one) === wire.segment),
      nodeOf: (mac: string) => this.#nodeOfMac.get(mac),
      onTurn: (host: SimHost) => this.invariants.checkCache(host),
    };
    return new SimHost(options, this.timeline, wire);
  }

  /** Starts a speaker in a new pod, or a new container in the given pod. */
  start(node: string, pod = `pod-${node}-${++this.#pods}`): SimProcess {
    const { sabotage = HONEST } = this.#options;
    const clocks = this.clocks.get(node);
    if (clocks === undefined) throw new Error(`there is no node ${node}`);
    const process = new SimProcess({
      node,
      instance: `${pod}/${++this.#instances}`,
      timeline: this.timeline,
      random: this.random,
      api: this.api,
      wires: this.wires,
      clocks,
      sabotage,
      onProtest: (what) => this.invariants.protest(what),
      onMove: (by, name, reason, epoch) => {
        this.moves.push({ atMs: this.timeline.now, node: by, name, reason, epoch });
      },
      onExit: (gone) => this.#forget(gone),
    });
    this.processes.set(node, [...(this.processes.get(node) ?? []), process]);
    if (this.#paused.has(node)) process.pause();
    return process;
  }

  kill(node: string): void {
    for (const process of this.processes.get(node) ?? []) {
      process.kill();
      this.#forget(process);
    }
  }

  isUp(node: string): boolean {
    return (this.processes.get(node) ?? []).length > 0;
  }

  get living(): readonly string[] {
    return this.names.filter((name) => !this.gone.has(name));
  }

  /** Switches the node off permanently. Its Lease and Node object remain. */
  retire(node: string): void {
    this.gone.add(node);
    this.kill(node);
    this.api.cut.add(node);
    this.wire.off.add(node);
    for (const wire of this.wires.values()) wire.unplugged.add(node);
  }

  /** Advances the simulation, checking the invariants after each event. */
  run(forMs: number): number {
    const { invariants, timeline } = this;
    return timeline.runUntil(
      timeline.now + forMs,
      () => invariants.check(),
      () => invariants.glance(),
    );
  }

  /** Pauses the whole machine, including its kernel. Its clocks will show no gap. */
  pause(node: string): void {
    this.#paused.add(node);
    this.wire.off.add(node);
    this.api.away.add(node);
    for (const process of this.processes.get(node) ?? []) process.pause();
  }

  resume(node: string): void {
    if (!this.#paused.delete(node)) return;
    this.wire.off.delete(node);
    this.api.away.delete(node);
    for (const process of this.processes.get(node) ?? []) process.resume();
    this.#reconnect();
  }

  unplug(node: string, wire = this.wire): void {
    wire.unplugged.add(node);
    for (const process of this.processes.get(node) ?? []) process.relink();
  }

  plug(node: string, wire = this.wire): void {
    wire.unplugged.delete(node);
    for (const process of this.processes.get(node) ?? []) process.relink();
  }

  setReach(node: string, reached: boolean): void {
    if (reached) this.api.cut.delete(node);
    else this.api.cut.add(node);
    this.#reconnect();
  }

  setApi(up: boolean): void {
    this.api.up = up;
    this.#reconnect();
  }

  /** Clears all faults: every node that is not retired has a running speaker, and every network path works. */
  heal(): void {
    this.stalling.clear();
    for (const node of this.living) {
      for (const wire of this.wires.values()) if (wire.unplugged.has(node)) this.plug(node, wire);
      this.api.cut.delete(node);
      this.resume(node);
      for (const process of this.processes.get(node) ?? []) process.thaw();
      if (!this.isUp(node)) this.start(node);
    }
    for (const wire of this.wires.values()) wire.heal();
    for (const node of this.gone) this.wire.off.add(node);
    this.api.slowMs = 0;
    this.api.laggingMs = 0;
    this.setApi(true);
    this.invariants.healed();
  }

  /** The longest time since the reset that any client's packets got no response. */
  get longestOutageMs(): number {
    return Math.max(...this.hosts.map((host) => host.longestOutageMs));
  }

  resetOutages(): void {
    this.invariants.resetGaps();
    for (const host of this.hosts) host.resetOutages();
  }

  /** The node that the holder record names. */
  holder(address: string): string | undefined {
    return this.api.vips.get(address)?.holder?.node;
  }

  #forget(gone: SimProcess): void {
    const left = (this.processes.get(gone.node) ?? []).filter((one) => one !== gone);
    this.processes.set(gone.node, left);
    // The kubelet restarts the container if the node has no other speaker.
    if (left.length === 0 && gone.state.ownLease.phase === "lost")
      this.timeline.after(500, () => this.start(gone.node));
  }

  #reconnect(): void {
    this.timeline.after(0, () => this.api.settleConnections());
  }

  /**
   * Models the kubelet and the node controller: a node that cannot reach the API server becomes NotReady after a while.
   */
  #nodeController(): void {
    for (const node of this.names) {
      if (this.api.reaches(node)) this.#lastSeen.set(node, this.timeline.now);
      if (!this.api.up) this.#lastSeen.set(node, this.timeline.now);
      const ready = this.timeline.now - (this.#lastSeen.get(node) ?? 0) < NOT_READY_MS;
      if (ready !== this.api.nodes.get(node)?.ready) this.api.putNode(node, nodeObject({ ready }));
    }
    this.timeline.after(1_000, () => this.#nodeController());
  }
}
