/** Real BGP speakers and the real controller on simulated time. The engines and the routers are simulated. */
import { isDeepStrictEqual } from "node:util";
import { BGP_ANNOTATION } from "../../../lib/model/bgp/report.ts";
import { fields, type JsonObject } from "../../../lib/model/decode.ts";
import { parseSpeakerLease } from "../../../lib/model/speaker-lease.ts";
import { needsReset, type SessionConfig, sessionKey } from "../../../speaker/bgp/engine.ts";
import type { NodeObjectInfo } from "../../../speaker/eligibility/node.ts";
import { BgpCluster } from "../../controller/scenarios/bgp/bgp-cluster.ts";
import { must } from "../../objects.ts";
import { ADDRESS, Harness, HEALTHY, nextUpdate } from "./speaker-harness.ts";

const STEP_MS = 500;
/** As long as GoBGP rejects a neighbor after a reset. */
const CONNECT_MS = 7_000;
export const ROUTER = "10.0.0.1";

interface Session {
  readonly config: SessionConfig;
  readonly connectAt: number;
  isEstablished: boolean;
}

class SimulatedSpeaker extends Harness {
  readonly instance: string;
  #secretVersion = 0;
  open = new Map<string, Session>();
  /** The resourceVersion of each BGPPeer that the speaker has received. */
  readonly seen = new Map<string, unknown>();

  constructor(node: string, instance: string) {
    super({ node, instance });
    this.instance = instance;
  }

  get asLease() {
    const metadata = { name: `berth-speaker-${this.node}`, annotations: { [BGP_ANNOTATION]: this.report } };
    return parseSpeakerLease({ metadata, spec: { holderIdentity: this.instance } });
  }

  /** Answers the request for the Secret, or changes it. */
  async setPassword(password: string): Promise<void> {
    const secret = {
      metadata: { name: "md5", resourceVersion: `${++this.#secretVersion}` },
      data: { password: btoa(password) },
    };
    const watch = this.api.watches.findLast(({ path }) => path.endsWith("/secrets"));
    if (watch !== undefined) watch.handlers.onEvent("MODIFIED", secret);
    else await this.api.last.answer({ metadata: { resourceVersion: "0" }, items: [secret] });
  }
}

export class SimulatedCluster {
  readonly controller = new BgpCluster();
  /** The speakers that hold their node's Lease. */
  readonly speakers = new Map<string, SimulatedSpeaker>();
  /** The speakers that wait for it. */
  readonly successors = new Map<string, SimulatedSpeaker>();
  accepts: (node: string, config: SessionConfig) => boolean = () => true;
  isControllerRunning = true;
  /** Changes the status that the speakers receive. */
  editStatus = (status: JsonObject) => status;
  /** The node of each established session that a speaker has closed. */
  resets: string[] = [];
  /** The lowest number of nodes through which the routers had a route. */
  fewestRoutes = Number.POSITIVE_INFINITY;
  readonly #peers = new Set<string>();
  readonly #nodes: Readonly<Record<string, Partial<NodeObjectInfo>>>;
  #now = 0;

  constructor(nodes: Readonly<Record<string, Partial<NodeObjectInfo>>> = { n1: {}, n2: {}, n3: {} }) {
    this.#nodes = nodes;
  }

  /** Runs until the sessions have settled, and then starts counting. */
  async start(peers: Readonly<Record<string, JsonObject>> = { tor: {} }): Promise<this> {
    for (const [name, spec] of Object.entries(peers)) {
      this.#peers.add(name);
      this.controller.peer(name, { addresses: [ROUTER], ...spec });
    }
    for (const node of Object.keys(this.#nodes)) {
      this.controller.startSpeaker(node);
      await this.startSuccessor(node);
      this.handOver(node);
    }
    if (Object.values(peers).some((spec) => spec["passwordSecret"])) await this.setPassword("a");
    await this.run(12);
    this.fewestRoutes = Number.POSITIVE_INFINITY;
    return this;
  }

  async startSuccessor(node: string): Promise<void> {
    const next = new SimulatedSpeaker(node, `${node}/${this.#now}`);
    await next.listPeers([...this.#peers].map((name) => must(this.controller.api.get("bgppeers", name))));
    next.speaker.onWatchEvent({
      type: "node",
      name: node,
      node: { ...HEALTHY, labels: { node }, ...this.#nodes[node] },
    });
    next.speaker.onWatchEvent({ type: "synced" });
    next.speaker.onProxyReady(true);
    await next.serve("Cluster", ["n1"]);
    this.successors.set(node, next);
  }

  takeOverProblem(node: string): string | undefined {
    return must(this.successors.get(node)).speaker.takeOverProblem(this.speakers.get(node)?.asLease);
  }

  /** The routers have no graceful restart, so the node's routes are gone until the successor has connected. */
  handOver(node: string): void {
    const [old, next] = [this.speakers.get(node), must(this.successors.get(node))];
    next.lease = old?.asLease;
    next.speaker.onHeartbeatEvent({ type: "acting", adopt: old?.instance ?? "" });
    this.successors.delete(node);
    this.speakers.set(node, next);
  }

  /** Replaces the speaker without a hand-over, as after a crash. */
  async restartSpeaker(node: string): Promise<void> {
    this.speakers.delete(node);
    await this.startSuccessor(node);
    this.handOver(node);
  }

  kill(node: string): void {
    this.speakers.delete(node);
    this.controller.alive.delete(node);
  }

  edit(spec: JsonObject, name = "tor"): void {
    this.controller.patchPeer(name, { spec });
  }

  async setPassword(password: string): Promise<void> {
    for (const speaker of this.speakers.values()) await speaker.setPassword(password);
  }

  /** For each node, a setting of its established sessions. */
  established(field: keyof SessionConfig): Record<string, string> {
    const valuesOf = ({ open }: SimulatedSpeaker) =>
      [...open.values()].flatMap(({ config, isEstablished }) => (isEstablished ? [config[field]] : [])).join();
    return Object.fromEntries([...this.speakers].map(([node, speaker]) => [node, valuesOf(speaker)]));
  }

  async run(seconds: number): Promise<void> {
    for (const end = this.#now + seconds * 1_000; this.#now < end; ) await this.#step();
  }

  /** Returns the seconds that it took. */
  async until(isDone: () => boolean): Promise<number> {
    const start = this.#now;
    while (!isDone()) {
      if (this.#now > start + 600_000) throw new Error(`still false after ten minutes: ${isDone}`);
      await this.#step();
    }
    return (this.#now - start) / 1_000;
  }

  async #step(): Promise<void> {
    this.#now += STEP_MS;
    const all = [...this.speakers.values(), ...this.successors.values()];
    for (const speaker of all) this.#deliverPeers(speaker);
    await Promise.all(all.map(({ time }) => time.advance(STEP_MS)));
    for (const speaker of this.speakers.values()) this.#runEngine(speaker);
    await nextUpdate();
    const hasRoute = ({ open, desired }: SimulatedSpeaker) =>
      desired?.some(({ config, routes }) => routes.has(ADDRESS) && open.get(sessionKey(config))?.isEstablished);
    this.fewestRoutes = Math.min(this.fewestRoutes, [...this.speakers.values()].filter(hasRoute).length);
    for (const { node, instance, report } of this.speakers.values())
      this.controller.patchLease(node, {
        metadata: { annotations: { [BGP_ANNOTATION]: report } },
        spec: { holderIdentity: instance, renewTime: String(this.#now) },
      });
    if (this.isControllerRunning) await this.controller.settle(STEP_MS);
  }

  #deliverPeers({ api, seen }: SimulatedSpeaker): void {
    const handlers = api.watches[0]?.handlers;
    // An idle watch would be replaced.
    const resourceVersion = String(Math.max(1, ...seen.values().map((version) => Number(version ?? 0))));
    handlers?.onEvent("BOOKMARK", { metadata: { resourceVersion } });
    const peers = [...this.#peers].map((name) => {
      const peer = fields(this.controller.api.get("bgppeers", name));
      return { name, peer, version: fields(peer["metadata"])["resourceVersion"] };
    });
    for (const { name, peer, version } of peers.sort((left, right) => Number(left.version) - Number(right.version))) {
      if (seen.get(name) === version) continue;
      seen.set(name, version);
      if (version === undefined) handlers?.onEvent("DELETED", { metadata: { name, resourceVersion: "999999" } });
      else handlers?.onEvent("MODIFIED", { ...peer, status: this.editStatus(fields(peer["status"])) });
    }
  }

  #runEngine(speaker: SimulatedSpeaker): void {
    const before = speaker.open;
    speaker.open = new Map();
    for (const { config } of speaker.desired ?? []) {
      const old = before.get(sessionKey(config));
      const isKept = old?.isEstablished ? !needsReset(old.config, config) : isDeepStrictEqual(old?.config, config);
      const session = (isKept && old) || { config, connectAt: this.#now + CONNECT_MS, isEstablished: false };
      session.isEstablished = this.#now >= session.connectAt && this.accepts(speaker.node, session.config);
      speaker.open.set(sessionKey(config), session);
    }
    for (const [key, old] of before)
      if (old.isEstablished && speaker.open.get(key) !== old) this.resets.push(speaker.node);
    speaker.setSessions(
      [...speaker.open.values()].map(({ config: { peer, address }, isEstablished }) => ({
        peer,
        address,
        isEstablished,
        hasSentRoutes: isEstablished,
        reason: isEstablished ? "" : "ClosedByRouter",
        message: isEstablished ? "" : "the router closed the connection",
        announced: new Set(),
      })),
    );
  }
}
