/** The shell of the DHCP client. It has no socket and no timer unless this node is the client of a pool. */
import {
  type DhcpPoolRequest,
  type DhcpReport,
  parseDhcpRequests,
  serializeDhcpReports,
} from "../../../lib/model/dhcp.ts";
import type { Clock } from "../../../lib/runtime/clock.ts";
import { BerthError } from "../../../lib/runtime/errors.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import { type Random, randomSeed } from "../../../lib/runtime/random.ts";
import { type Scheduler, WakeTimer } from "../../../lib/runtime/scheduler.ts";
import type { Protocol } from "../../protocol.ts";
import type { Link } from "../../sockets/link.ts";
import type { WatchEvent } from "../../watches.ts";
import { type ClientInput, type ClientState, createClient, expectsReply, stepClient, withoutEnds } from "../client.ts";
import type { ServerMessage } from "../packet.ts";
import type { ClientInterface } from "../status.ts";
import type { DhcpSocket, openDhcpSocket } from "./socket.ts";

/** The roles are recomputed after a step of layer 2, which makes at least one a second, but no more often than this. */
const ROLES_INTERVAL_MS = 500;

/** What the client observes of layer 2. */
export interface Layer2Source {
  readonly links: readonly Link[];
  /** This node's own Lease renewals do not arrive, so the other nodes may take it for dead. */
  readonly isWatchDown: boolean;
  /** Undefined if this node is not to run the pool's client. Otherwise it does once that has lasted for `delayMs`. */
  findDhcpRole(pool: DhcpPoolRequest): { readonly interface: ClientInterface; readonly delayMs: number } | undefined;
  onStep(listener: () => void): void;
}

interface RunnerOptions {
  readonly instance: string;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly log: Logger;
  readonly layer2: Layer2Source;
  readonly hasVirtualIp: (address: string) => boolean;
  readonly openSocket: typeof openDhcpSocket;
  readonly onReports: (reports: string) => void;
}

export class DhcpRunner implements Protocol {
  readonly #options: RunnerOptions;
  readonly #timer: WakeTimer;
  /** By interface name. `socket` is undefined if it failed to open, which is retried at the next message. */
  readonly #sockets = new Map<string, { readonly link: Link; readonly socket: DhcpSocket | undefined }>();
  /** Undefined until the controller first lists a pool. */
  #client: ClientState | undefined;
  /** The controller's last valid list. */
  #pools: readonly DhcpPoolRequest[] = [];
  /** By pool, since when this node has had a role. */
  #roleSinceMs: ReadonlyMap<string, number> = new Map();
  #rolesDueMs = Number.POSITIVE_INFINITY;
  #isStopped = false;

  constructor(options: RunnerOptions) {
    this.#options = options;
    this.#timer = new WakeTimer(options.scheduler, () => this.#step({ type: "tick" }));
    options.layer2.onStep(() => this.#updateRoles());
  }

  /** New requests take effect after the next step of layer 2, which then has the Nodes and Leases that came with them. */
  onWatchEvent(event: WatchEvent): void {
    if (event.type === "virtual-ip" && event.vip === undefined && this.#client?.releases.size)
      this.#step({ type: "tick" });
    if (event.type !== "dhcp-requests") return;
    const { instance, clock, random, log, onReports } = this.#options;
    const pools = parseDhcpRequests(event.json);
    if (pools === undefined) {
      log.warn({}, "Ignoring an invalid list of DHCP requests in the controller's Lease");
      return;
    }
    this.#pools = pools;
    this.#rolesDueMs = Number.NEGATIVE_INFINITY;
    if (this.#client !== undefined || pools.length === 0) return;
    this.#client = createClient(randomSeed(random), clock.monotonicMs());
    // Tells the other speakers that this one can run a client.
    onReports(serializeDhcpReports(instance, []));
  }

  /** Releases nothing, because another process will renew the leases. */
  async leave(): Promise<void> {
    this.#isStopped = true;
    this.#timer.clear();
    this.#closeSockets(() => true);
  }

  #updateRoles(): void {
    const { clock, layer2 } = this.#options;
    const now = clock.monotonicMs();
    if (now < this.#rolesDueMs) return;
    this.#rolesDueMs = this.#pools.length > 0 ? now + ROLES_INTERVAL_MS : Number.POSITIVE_INFINITY;
    const roleSinceMs = new Map<string, number>();
    const own = this.#pools.flatMap((pool) => {
      const role = layer2.findDhcpRole(pool);
      if (role === undefined) return [];
      const sinceMs = this.#roleSinceMs.get(pool.pool) ?? now;
      roleSinceMs.set(pool.pool, sinceMs);
      return now - sinceMs < role.delayMs
        ? []
        : pool.requests.map((request) => ({ request, interface: role.interface }));
    });
    this.#roleSinceMs = roleSinceMs;
    const listed = new Set(this.#pools.flatMap(({ requests }) => requests.map(({ mac }) => mac)));
    this.#step({ type: "requests", own, listed, isWatchDown: layer2.isWatchDown });
  }

  #step(input: ClientInput): void {
    const before = this.#client;
    if (before === undefined || this.#isStopped) return;
    const { clock, hasVirtualIp, log } = this.#options;
    const now = clock.monotonicMs();
    const { state, effects, wakeAt } = stepClient(before, input, { now, wallMs: clock.wallMs(), hasVirtualIp });
    this.#client = state;
    this.#timer.set(wakeAt, now);
    for (const effect of effects) {
      if (effect.type === "report") {
        this.#report(before.reports, effect.reports);
        continue;
      }
      const level = effect.message.type === "decline" || effect.message.type === "release" ? "info" : "debug";
      log[level]({ interface: effect.interface, ...effect.message }, "Sending a DHCP message");
      this.#socketFor(effect.interface)?.send(effect.message);
    }
    this.#closeSockets((name) => !state.leases.values().some((lease) => lease.interface.name === name));
  }

  #report(before: readonly DhcpReport[], reports: readonly DhcpReport[]): void {
    const { instance, log, onReports } = this.#options;
    const known = new Set(before.map((report) => withoutEnds([report])));
    for (const report of reports) if (!known.has(withoutEnds([report]))) log.info({ ...report }, "DHCP lease changed");
    onReports(serializeDhcpReports(instance, reports));
  }

  #socketFor(name: string): DhcpSocket | undefined {
    const { layer2, openSocket, log } = this.#options;
    const link = layer2.links.find((other) => other.name === name);
    if (link === undefined) return undefined;
    const known = this.#sockets.get(name);
    if (known?.socket !== undefined && known.link.index === link.index && known.link.mac === link.mac)
      return known.socket;
    known?.socket?.close();
    let socket: DhcpSocket | undefined;
    try {
      socket = openSocket(link, (reply) => this.#onReply(name, reply));
    } catch (thrown) {
      const level = known?.link === link ? "debug" : "warn";
      log[level]({ interface: name, error: BerthError.from(thrown) }, "Failed to open a socket for DHCP");
    }
    this.#sockets.set(name, { link, socket });
    return socket;
  }

  #onReply(name: string, reply: ServerMessage): void {
    const { log } = this.#options;
    if (!this.#client?.leases.has(reply.mac)) return;
    const isExpected = expectsReply(this.#client, name, reply);
    log.debug({ interface: name, ...reply, isExpected }, "Received a DHCP message");
    if (isExpected) this.#step({ type: "reply", interface: name, reply });
  }

  #closeSockets(isUnused: (name: string) => boolean): void {
    for (const [name, { socket }] of this.#sockets) {
      if (!isUnused(name)) continue;
      socket?.close();
      this.#sockets.delete(name);
    }
  }
}
