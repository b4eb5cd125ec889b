/** The simulated switch: which hosts can reach each other, and which frames are lost, duplicated or delayed. */
import type { DetectorProbe } from "../../../speaker/layer2/detector/types.ts";
import type { AnnouncementForm } from "../../../speaker/layer2/outgoing/outgoing-frames.ts";
import type { SimHost } from "./host.ts";
import { addressOf, gatewayOn, interfaceOn, linkLocalOf, macOf } from "./objects.ts";
import type { Timeline } from "./timeline.ts";
import type { Transcript } from "./transcript.ts";
import type { SimWorker } from "./worker.ts";

/** The router's host name on the segment. */
const ROUTER = "router";

/**
 * The MAC of the requesting node: `alarmBy` for a broadcast from its failure detector, `probeBy` for a probe before it
 * announces.
 */
export interface Requester {
  readonly alarmBy?: string;
  readonly probeBy?: string;
}

/** One L2 segment. Every node has an interface on it. */
export class SimNetwork {
  readonly segment: number;
  /** The name of the nodes' interface on this segment. */
  readonly interface: string;
  /** Nodes whose cable is unplugged. */
  readonly unplugged = new Set<string>();
  /** The side of a partition that each host is on, 0 by default. Hosts on different sides cannot reach each other. */
  readonly sides = new Map<string, number>();
  readonly workers = new Set<SimWorker>();
  readonly hosts = new Set<SimHost>();
  /** Nodes that are off or paused, shared by all segments. Their kernels neither reply nor forward. */
  readonly off: Set<string>;
  readonly nodes: readonly string[];
  /** Nodes that have a carrier but cannot send (`mute`) or cannot receive (`deaf`). */
  readonly mute = new Set<string>();
  readonly deaf = new Set<string>();
  /** "n1>n2": what n1 sends does not reach n2. */
  readonly blocked = new Set<string>();
  /** Addresses for which a node's replies are lost although it holds them, as "n1 10.0.0.100". */
  readonly unanswered = new Set<string>();
  /** Private VLAN: nodes reach clients and the router, but not each other. */
  isolated = false;
  /** The fraction of frames that are lost. */
  loss = 0;
  /** The fraction of frames that are duplicated, and the maximum random delay of a frame, which can reorder frames. */
  duplicates = 0;
  delayMsMax = 0;
  /** The extra delay of an overloaded node's replies to the failure detector. */
  readonly replyDelaysMs = new Map<string, number>();
  /**
   * ARP and ND suppression, as in EVPN and access points: the MAC that last announced each address. Undefined if
   * disabled.
   */
  suppressing: Map<string, string> | undefined;
  /** The MACs of hosts outside the cluster that use a Service address, by address. */
  readonly foreignHosts = new Map<string, string>();
  /** Whether there is a router. It is on side 0. */
  hasGateway = true;
  /** The nodes have no address here, not even a link-local one; their IPv4 addresses are on another interface. */
  isUnnumbered = false;
  /** Whether speakers receive broadcast probes for a node's own address, the alarms about a node that holds nothing. */
  deliversNodeAlarms = false;
  /** Whether kernels reply to probes for their nodes' addresses. */
  kernelsReply = true;
  readonly #transcript: Transcript | undefined;
  readonly #timeline: Timeline;
  readonly #random: () => number;
  readonly #onViolation: (message: string) => void;
  readonly #gateway;
  readonly #macs: ReadonlyMap<string, string>;
  readonly #nodeOfMac: ReadonlyMap<string, string>;
  /** The node that owns each node address. */
  readonly #owners: ReadonlyMap<string, string>;

  constructor(
    options: { readonly segment: number; readonly nodes: readonly string[]; readonly off: Set<string> },
    transcript: Transcript | undefined,
    timeline: Timeline,
    random: () => number,
    onViolation: (message: string) => void,
  ) {
    const { segment, nodes, off } = options;
    this.segment = segment;
    this.interface = interfaceOn(segment);
    this.nodes = nodes;
    this.off = off;
    this.#gateway = gatewayOn(segment);
    this.#macs = new Map(nodes.map((node) => [node, macOf(node, segment)]));
    this.#nodeOfMac = new Map([...this.#macs].map(([node, mac]) => [mac, node]));
    this.#owners = new Map(
      nodes.flatMap((node) => [
        [addressOf(node, segment), node],
        [linkLocalOf(node, segment), node],
      ]),
    );
    this.#transcript = transcript;
    this.#timeline = timeline;
    this.#onViolation = onViolation;
    this.#random = random;
  }

  /** The node with this MAC on the segment, or "". */
  nodeOf(mac: string): string {
    return this.#nodeOfMac.get(mac) ?? "";
  }

  /** Whether the node's replies for the address are lost. Called after every event, so it must be fast. */
  isUnanswered(node: string, address: string): boolean {
    return this.unanswered.size > 0 && this.unanswered.has(`${node} ${address}`);
  }

  #mac(node: string): string {
    return this.#macs.get(node) ?? "";
  }

  #transcribe(node: string, action: string, address: string, to = "all"): void {
    this.#transcript?.append(this.#timeline.now, this.interface, node, action, address, to);
  }

  /** Clears all faults except unplugged cables, because the nodes must be notified of those. */
  heal(): void {
    for (const broken of [this.sides, this.off, this.mute, this.deaf, this.replyDelaysMs]) broken.clear();
    this.blocked.clear();
    this.unanswered.clear();
    this.isolated = false;
    this.loss = 0;
    this.duplicates = 0;
    this.delayMsMax = 0;
  }

  /** Whether a frame gets from one node, client or router to another. */
  reaches(from: string, to: string): boolean {
    if (this.unplugged.size > 0 && (this.unplugged.has(from) || this.unplugged.has(to))) return false;
    if (this.sides.size > 0 && (this.sides.get(from) ?? 0) !== (this.sides.get(to) ?? 0)) return false;
    if (!this.isOneWay) return true;
    if (this.isolated && this.nodes.includes(from) && this.nodes.includes(to)) return false;
    return !this.mute.has(from) && !this.deaf.has(to) && !this.blocked.has(`${from}>${to}`);
  }

  /** Whether the node is running and on the same side as the router and the clients. */
  isAttached(node: string): boolean {
    return !this.off.has(node) && !this.unplugged.has(node) && (this.sides.get(node) ?? 0) === 0;
  }

  /** Whether any one-way fault or private VLAN is active. */
  get isOneWay(): boolean {
    return this.mute.size + this.deaf.size + this.blocked.size > 0 || this.isolated;
  }

  /** Whether frames get through in both directions. */
  connected(left: string, right: string): boolean {
    return this.reaches(left, right) && this.reaches(right, left);
  }

  /** Whether the node serves traffic from the host. Its kernel does that regardless of the speaker. */
  forwards(node: string, host: string): boolean {
    return !this.off.has(node) && this.connected(node, host);
  }

  /** Checks that a frame for a Service address comes from a worker that currently announces it. */
  #checkSender(worker: SimWorker, address: string): void {
    if (!worker.isAnnouncing(address))
      this.#onViolation(`stray frame: ${worker.node} replies for ${address} while not announcing it`);
  }

  /** Broadcasts a node's gratuitous ARP or unsolicited NA. */
  announce(from: string, address: string, form: AnnouncementForm): void {
    this.#transcribe(from, `announces-${form}`, address);
    const mac = this.#mac(from);
    this.suppressing?.set(address, mac);
    for (const worker of this.workers) {
      if (worker.node === from) continue;
      this.#deliver(from, worker.node, () => worker.onAnnouncement(this, address, mac));
    }
    for (const host of this.hosts) this.#deliver(from, host.name, () => host.onAnnouncement(address, mac, form));
  }

  /**
   * Sends a node's probe before it announces (RFC 5227 section 2.1), unicast if `to` is set. Speakers may reply,
   * kernels do not.
   */
  probe(from: string, address: string, arrive: (mac: string) => void, to = ""): void {
    this.#transcribe(from, "probes", address, to);
    if (to === "" && this.#suppress(from, address, arrive)) return;
    this.#requestForeignHost(from, address, to, arrive);
    const requester = { probeBy: this.#mac(from) };
    for (const worker of this.workers) {
      if (worker.node === from || (to !== "" && to !== this.#mac(worker.node))) continue;
      this.#request(worker, from, address, arrive, requester);
    }
  }

  /**
   * With suppression, the switch replies on behalf of the last announcer and does not forward the request. Returns
   * whether it did.
   */
  #suppress(from: string, address: string, arrive: (mac: string) => void): boolean {
    if (this.suppressing === undefined) return false;
    const mac = this.suppressing.get(address) ?? this.#mac(this.#owners.get(address) ?? "");
    if (mac === "" || mac === this.#mac(from)) return false;
    this.#deliver(from, ROUTER, () => this.#deliver(ROUTER, from, () => arrive(mac)));
    return true;
  }

  /** A foreign host replies to broadcasts and to requests sent to its MAC. */
  #requestForeignHost(from: string, address: string, mac: string, arrive: (mac: string) => void): void {
    const own = this.foreignHosts.get(address);
    if (own === undefined || (mac !== "" && mac !== own)) return;
    this.#deliver(from, own, () => this.#deliver(own, from, () => arrive(own)));
  }

  /** Sends a client's ARP request or neighbour solicitation, unicast if `mac` is set. */
  resolve(host: string, address: string, mac: string, arrive: (mac: string) => void): void {
    if (mac === "" && this.#suppress(host, address, arrive)) return;
    this.#requestForeignHost(host, address, mac, arrive);
    for (const worker of this.workers) {
      if (mac === "" || this.#mac(worker.node) === mac) this.#request(worker, host, address, arrive);
    }
  }

  /** Sends a probe from the failure detector. */
  sendDetectorProbe(from: string, probe: DetectorProbe, arrive: (mac: string) => void): void {
    const { address, mac } = probe;
    this.#transcribe(from, "asks", address, mac);
    if (mac === "" && this.#suppress(from, address, arrive)) return;
    if (address === this.#gateway.address4) {
      if (!this.hasGateway) return;
      this.#deliver(from, ROUTER, () => this.#deliver(ROUTER, from, () => arrive(this.#gateway.mac)));
      return;
    }
    const owner = this.#owners.get(address);
    if (owner !== undefined) {
      // The kernel replies for the node's own address regardless of the speaker.
      const lateMs = this.replyDelaysMs.get(owner);
      if (this.kernelsReply && owner !== from && (mac === "" || mac === this.#mac(owner)))
        this.#deliver(from, owner, () => this.#deliver(owner, from, () => arrive(this.#mac(owner)), lateMs));
      if (mac !== "" || !this.deliversNodeAlarms) return;
    }
    this.#requestForeignHost(from, address, mac, arrive);
    // A request without a sender address is an RFC 5227 probe, not an alarm.
    const by = this.isUnnumbered ? { probeBy: this.#mac(from) } : { alarmBy: this.#mac(from) };
    const requester = mac === "" ? by : undefined;
    for (const worker of this.workers) {
      const { node } = worker;
      if (node === from || (mac !== "" && mac !== this.#mac(node))) continue;
      this.#request(worker, from, address, arrive, requester, this.replyDelaysMs.get(node));
    }
  }

  /** Delivers a request to a node's speaker, and carries its reply back. */
  #request(
    worker: SimWorker,
    from: string,
    address: string,
    arrive: (mac: string) => void,
    requester?: Requester,
    lateMs?: number,
  ): void {
    const { node } = worker;
    const reply = (): void => {
      this.#transcribe(node, "answers", address, from);
      this.#checkSender(worker, address);
      this.#deliver(node, from, () => arrive(this.#mac(node)), lateMs);
    };
    this.#deliver(from, node, () => worker.onRequest(this, address, reply, requester));
  }

  #deliver(from: string, to: string, arrive: () => void, lateMs = 0): void {
    if (!this.reaches(from, to) || this.off.has(from)) return;
    if (this.loss > 0 && this.#random() < this.loss) return;
    const copies = this.duplicates > 0 && this.#random() < this.duplicates ? 2 : 1;
    for (let copy = 0; copy < copies; copy++) {
      const delayMs = 0.1 + this.#random() * 0.3 + this.#random() * this.delayMsMax + lateMs;
      this.#timeline.afterQuiet(delayMs, () => {
        if (!this.off.has(to)) arrive();
      });
    }
  }
}
