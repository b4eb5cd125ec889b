/**
 * A whole cluster simulated in one process from one seed: the speakers, the API server, the switch, and methods that
 * inject faults.
 */

import type { Random } from "../../../lib/runtime/random.ts";
import { seededRandom } from "../../seeded-random.ts";
import { Invariants } from "../invariants/invariants.ts";
import { type Mutation, NO_MUTATION } from "../mutation/mutation.ts";
import { SimApi } from "./api.ts";
import { SimHost } from "./host.ts";
import { SimKubeletPorts } from "./kubelet-ports.ts";
import { SimNetwork } from "./network.ts";
import { addressOf, endpointsOn, macOf, nodeObject, SERVICE, segmentOf, serviceAddress, virtualIP } from "./objects.ts";
import { SimProcess } from "./process.ts";
import { type Clocks, Timeline } from "./timeline.ts";
import { Transcript } from "./transcript.ts";

export interface ClusterOptions {
  /** Default 1. A test must pass with any seed, so it runs either the default or a range from 1. */
  readonly seed?: number;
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
  readonly secondSegmentAddresses?: number;
  /** Whether the segments have client hosts. Default true. */
  readonly hosts?: boolean;
  /** Each node's monotonic clock runs fast or slow by up to this fraction. Default 0. */
  readonly drift?: number;
  /** The speakers probe as they do with markPodsNotReady. Default false. */
  readonly probesAllPeers?: boolean;
  /** The speakers probe, and keep track of dead nodes, as with avoidDeadNodes. Nodes have an InternalIP. Default false. */
  readonly avoidsDeadNodes?: boolean | "all";
  /** Default 10. */
  readonly leaseSeconds?: number;
  /** A deliberate bug, to check that the simulation detects it. */
  readonly mutation?: Mutation;
  /** Whether to hash everything that is sent and written. Default false, since it costs a tenth of the run time. */
  readonly recordsTranscript?: boolean;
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

const KUBELET_RENEWAL_MS = 10_000;

/** The maximum watch lag of a healthy API server. */
const WATCH_LAG_MS = 50;

export class Cluster {
  readonly timeline = new Timeline();
  readonly transcript: Transcript | undefined;
  readonly random: Random;
  /** The first segment. */
  readonly network: SimNetwork;
  /** All segments, by the name of the nodes' interface on them. */
  readonly networks: ReadonlyMap<string, SimNetwork>;
  readonly api: SimApi;
  readonly kubeletPorts: SimKubeletPorts;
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
  readonly retired = new Set<string>();
  /** Nodes whose speakers stall repeatedly. */
  readonly stalling = new Set<string>();
  /** The setting of the speakers that start from now on. */
  leaseSeconds: number;
  readonly #options: ClusterOptions;
  readonly #paused = new Set<string>();
  #instances = 0;
  #pods = 0;
  #healings = 0;
  readonly #nodeOfMac: ReadonlyMap<string, string>;
  readonly #lastSeen = new Map<string, number>();

  constructor(options: ClusterOptions) {
    this.#options = options;
    this.leaseSeconds = options.leaseSeconds ?? 10;
    this.transcript = options.recordsTranscript === true ? new Transcript() : undefined;
    this.random = seededRandom(options.seed ?? 1);
    this.names = Array.from({ length: options.nodes }, (_, index) => `n${index + 1}`);
    this.network = this.#createSegment(0);
    this.kubeletPorts = new SimKubeletPorts(this.network, this.timeline);
    const all = (options.secondSegmentAddresses ?? 0) > 0 ? [this.network, this.#createSegment(1)] : [this.network];
    this.networks = new Map(all.map((network) => [network.interface, network]));
    const watchLagMsMax = options.watchLagMsMax ?? WATCH_LAG_MS;
    const latencyMsMax = options.latencyMsMax ?? 20;
    this.api = new SimApi(
      this.timeline,
      this.random,
      { latencyMsMax, watchLagMsMax, mutation: options.mutation ?? NO_MUTATION, transcript: this.transcript },
      (before, after, by) => this.invariants.onRecord(before, after, by),
    );
    const slackMs = 3 * watchLagMsMax + 4 * latencyMsMax + 100;
    const confirmMs = latencyMsMax + watchLagMsMax;
    const limits = {
      confirmMs,
      watchMs: watchLagMsMax,
      cacheMs: 1_100 + 200 + slackMs,
      leaseSeconds: this.leaseSeconds,
    };
    this.invariants = new Invariants(this.api, all, limits, () => this.timeline.now, this.processes);
    this.#nodeOfMac = new Map(all.flatMap((network) => this.names.map((name) => [macOf(name, network.segment), name])));
    const drift = options.drift ?? 0;
    for (const name of this.names) {
      const rate = 1 + drift * (2 * this.random() - 1);
      this.clocks.set(name, { rate, offsetMs: Math.floor(this.random() * 1e6), wallJumpMs: 0 });
    }
    for (const name of this.names) this.#putNode(name, true);
    this.api.putEndpoints(SERVICE, endpointsOn(this.names));
    for (let index = 0; index < options.addresses; index++) this.api.putVip(virtualIP(serviceAddress(index), 0));
    for (let index = 0; index < (options.addresses6 ?? 0); index++) {
      this.api.putVip(virtualIP(serviceAddress(index, 6), 0));
    }
    for (let index = 0; index < (options.secondSegmentAddresses ?? 0); index++) {
      this.api.putVip(virtualIP(serviceAddress(index, 4, 1), 0));
    }
    if (this.network.isUnnumbered) this.#nameInterfaces();
    const hosts = options.hosts === false ? [] : ["tcp", "udp"];
    this.hosts = all.flatMap((network) => hosts.map((name) => this.#createHost(name, network)));
    for (const name of this.names) this.start(name);
    this.#nodeController();
  }

  #putNode(node: string, ready: boolean): void {
    this.api.putNode(node, nodeObject({ ready, internalIps: this.#options.avoidsDeadNodes ? [addressOf(node)] : [] }));
  }

  #nameInterfaces(): void {
    const interfaces = [...this.networks.keys()];
    for (const vip of [...this.api.vips.values()]) this.api.putVip({ ...vip, l2: { ...vip.l2, interfaces } });
  }

  #createSegment(segment: number): SimNetwork {
    const { names: nodes, timeline, random } = this;
    const off = this.network?.off ?? new Set<string>();
    const reportViolation = (message: string): void => this.invariants.reportViolation(message);
    const network = new SimNetwork({ segment, nodes, off }, this.transcript, timeline, random, reportViolation);
    network.hasGateway = this.#options.gateway ?? true;
    network.isUnnumbered = this.#options.unnumbered ?? false;
    network.deliversNodeAlarms = Boolean(this.#options.avoidsDeadNodes);
    return network;
  }

  #createHost(name: string, network: SimNetwork): SimHost {
    const isAlone = this.networks.size === 1;
    const options = {
      name,
      confirms: name === "tcp",
      // The name of a VirtualIP is its address here.
      addresses: () =>
        isAlone
          ? this.api.vips.keys()
          : [...this.api.vips.keys()].filter((address) => segmentOf(address) === network.segment),
      nodeOf: (mac: string) => this.#nodeOfMac.get(mac),
      onCheck: (host: SimHost) => this.invariants.checkCache(host),
    };
    return new SimHost(options, this.timeline, network);
  }

  /** Starts a speaker in a new pod, or a new container in the given pod. */
  start(node: string, pod = `pod-${node}-${++this.#pods}`): SimProcess {
    const { mutation = NO_MUTATION } = this.#options;
    const clocks = this.clocks.get(node);
    if (clocks === undefined) throw new Error(`there is no node ${node}`);
    const process = new SimProcess({
      node,
      instance: `${pod}/${++this.#instances}`,
      leaseSeconds: this.leaseSeconds,
      timeline: this.timeline,
      random: this.random,
      api: this.api,
      networks: this.networks,
      kubeletPorts: this.kubeletPorts,
      clocks,
      mutation,
      onViolation: (message) => this.invariants.reportViolation(message),
      onMove: (by, name, reason, epoch) => {
        this.moves.push({ atMs: this.timeline.now, node: by, name, reason, epoch });
      },
      onExit: (exited) => this.#forget(exited),
    });
    this.processes.set(node, [...(this.processes.get(node) ?? []), process]);
    if (this.#options.probesAllPeers === true) process.post({ type: "probe-all-peers", isEnabled: true });
    const setting = this.#options.avoidsDeadNodes;
    if (setting) process.post({ type: "avoid-dead-nodes", setting });
    if (this.#paused.has(node)) process.pause();
    return process;
  }

  kill(node: string): void {
    for (const process of this.processes.get(node) ?? []) {
      process.kill();
      this.#forget(process);
    }
  }

  /** The pod of the node's speaker, for starting a new container in it. */
  podOf(node: string): string | undefined {
    return this.processes.get(node)?.[0]?.instance.split("/")[0];
  }

  isUp(node: string): boolean {
    return (this.processes.get(node) ?? []).length > 0;
  }

  get activeNodes(): readonly string[] {
    return this.names.filter((name) => !this.retired.has(name));
  }

  /** Switches the node off permanently. Its Lease and Node object remain. */
  retire(node: string): void {
    this.retired.add(node);
    this.kill(node);
    this.api.cutOff.add(node);
    this.network.off.add(node);
    for (const network of this.networks.values()) network.unplugged.add(node);
  }

  /** Advances the simulation, checking the invariants after each event. */
  run(forMs: number): number {
    const { invariants, timeline } = this;
    return timeline.runUntil(
      timeline.now + forMs,
      () => invariants.check(),
      () => invariants.checkOverlaps(),
    );
  }

  /** Pauses the whole machine, including its kernel. Its clocks will show no gap. */
  pause(node: string): void {
    this.#paused.add(node);
    this.network.off.add(node);
    this.api.away.add(node);
    for (const process of this.processes.get(node) ?? []) process.pause();
  }

  resume(node: string): void {
    if (!this.#paused.delete(node)) return;
    this.network.off.delete(node);
    this.api.away.delete(node);
    for (const process of this.processes.get(node) ?? []) process.resume();
    this.#reconnect();
  }

  unplug(node: string, network = this.network): void {
    network.unplugged.add(node);
    for (const process of this.processes.get(node) ?? []) process.reportLinks();
  }

  plug(node: string, network = this.network): void {
    network.unplugged.delete(node);
    for (const process of this.processes.get(node) ?? []) process.reportLinks();
  }

  setApiReachable(node: string, reached: boolean): void {
    this.api.withoutProxyRules.delete(node);
    if (reached) this.api.cutOff.delete(node);
    else this.api.cutOff.add(node);
    this.#reconnect();
  }

  /** The node's speaker loses the API server, but its kubelet does not. `setApiReachable` ends that. */
  deleteProxyRules(node: string): void {
    this.setApiReachable(node, false);
    this.api.withoutProxyRules.add(node);
  }

  setApiUp(up: boolean): void {
    this.api.up = up;
    this.#reconnect();
  }

  setApiErrorShare(share: number): void {
    this.api.errorShare = share;
    this.#reconnect();
  }

  /** Starts or stops the node's kubelet and kube-proxy. */
  setK3sRunning(node: string, isRunning: boolean): void {
    if (isRunning) this.kubeletPorts.stopped.delete(node);
    else this.kubeletPorts.stop(node);
    for (const process of this.processes.get(node) ?? []) {
      process.post({ type: "proxy", ready: isRunning });
      process.post({ type: "proxy-process", hasStopped: !isRunning });
    }
  }

  /** Schedules a later stage of a fault. */
  afterUnlessHealed(delayMs: number, run: () => void): void {
    const healings = this.#healings;
    this.timeline.after(delayMs, () => healings === this.#healings && run());
  }

  /** Clears all faults: every node that is not retired has a running speaker, and every network path works. */
  heal(): void {
    this.#healings += 1;
    this.stalling.clear();
    for (const node of this.kubeletPorts.stopped) this.setK3sRunning(node, true);
    for (const node of this.activeNodes) {
      for (const network of this.networks.values()) if (network.unplugged.has(node)) this.plug(node, network);
      this.api.cutOff.delete(node);
      this.api.withoutProxyRules.delete(node);
      this.resume(node);
      for (const process of this.processes.get(node) ?? []) process.thaw();
      if (!this.isUp(node)) this.start(node);
    }
    for (const network of this.networks.values()) network.heal();
    for (const node of this.retired) this.network.off.add(node);
    this.api.slowMs = 0;
    this.api.laggingMs = 0;
    this.api.errorShare = 0;
    this.api.isEtcdFull = false;
    this.setApiUp(true);
    this.invariants.onHealed();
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

  #forget(exited: SimProcess): void {
    const left = (this.processes.get(exited.node) ?? []).filter((process) => process !== exited);
    this.processes.set(exited.node, left);
    // The kubelet restarts the container if the node has no other speaker.
    if (left.length === 0 && exited.state.ownLease.phase === "lost")
      this.timeline.after(500, () => this.start(exited.node));
  }

  #reconnect(): void {
    this.timeline.after(0, () => this.api.settleConnections());
  }

  #runKubelet(node: string): void {
    const { now } = this.timeline;
    this.#lastSeen.set(node, now);
    const renewedMs = this.api.kubeletRenewedMs.get(node) ?? Number.NEGATIVE_INFINITY;
    if (now >= renewedMs + KUBELET_RENEWAL_MS) this.api.kubeletRenewedMs.set(node, now);
  }

  /**
   * Models the kubelet and the node controller: a node that cannot reach the API server becomes NotReady after a while.
   */
  #nodeController(): void {
    for (const node of this.names) {
      if (this.api.kubeletReaches(node) && !this.kubeletPorts.stopped.has(node)) this.#runKubelet(node);
      if (!this.api.isHealthy) this.#lastSeen.set(node, this.timeline.now);
      const ready = this.timeline.now - (this.#lastSeen.get(node) ?? 0) < NOT_READY_MS;
      if (ready !== this.api.nodes.get(node)?.ready) this.#putNode(node, ready);
    }
    this.timeline.after(1_000, () => this.#nodeController());
  }
}
