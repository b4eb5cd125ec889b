/** One run of a row: its clients, and the figures that it records. Points in time are Unix time in milliseconds. */
import type { HolderRecord } from "../../e2e/api-objects.ts";
import { type Berth, target } from "../../e2e/berth.ts";
import type { Lab } from "../../lab/lab.ts";
import type { ConnectClient, ConnectResult } from "../../lab/network/spawned.ts";
import { Clients } from "../dead-node/clients.ts";
import { describeFailures } from "../dead-node/requests.ts";

export const NAMESPACE = "incident";
/** An open connection outlasts every outage here, unless it is reset. */
const STALL_TIMEOUT_MS = 120_000;
/** Lets the failure detectors start to probe a new holder. */
const WARM_UP_REQUESTS = 75;

export interface IncidentResult {
  /** The requests to all addresses. */
  readonly sent: number;
  readonly failed: number;
  readonly figures: Readonly<Record<string, number>>;
  /** A message for each figure that exceeded its limit. */
  readonly missed: readonly string[];
  /** Describes the last requests that failed, with times since the start. */
  readonly lastErrors: readonly string[];
}

export class Incident {
  readonly berth: Berth;
  readonly lab: Lab;
  /** The IPv4 and IPv6 address with policy Cluster, and then any with policy Local. */
  readonly addresses: readonly string[];
  /** Runs after the row, once all nodes are running again. */
  readonly undo = new AsyncDisposableStack();
  readonly #requestClients: Clients;
  readonly #flowClients: Readonly<Record<"stream" | "udp", Clients>>;
  readonly #figures: Record<string, number> = {};
  readonly #missed: string[] = [];
  #requests: readonly ConnectClient[] = [];
  #holders: readonly HolderRecord[] = [];
  #startedAt = 0;

  constructor(berth: Berth, addresses: readonly string[]) {
    this.berth = berth;
    this.lab = berth.lab;
    this.addresses = addresses;
    this.#requestClients = new Clients(berth.lab);
    this.#flowClients = { stream: new Clients(berth.lab, STALL_TIMEOUT_MS), udp: new Clients(berth.lab) };
  }

  async startRequests(): Promise<void> {
    this.#holders = await this.#readHolders();
    this.#requests = this.addresses.map((address) => this.#requestClients.connect("c1", target(address)));
    await Promise.all(this.#requests.map((client) => client.untilOk(WARM_UP_REQUESTS)));
    this.#startedAt = Date.now();
  }

  /** The requests that have ended so far, for each address. */
  get requests(): readonly (readonly ConnectResult[])[] {
    return this.#requests.map(({ results }) => results.filter(({ startMs }) => startMs >= this.#startedAt));
  }

  /** Stops sending, and returns the failed requests that started at or after `from`. */
  async finishRequests(from = 0): Promise<readonly ConnectResult[]> {
    await this.#requestClients.stop();
    return this.requests.flat().filter(({ ok, startMs }) => !ok && startMs >= from);
  }

  /** Records a figure, and fails the run if it exceeds the limit. */
  expectAtMost(name: string, figure: number, limit: number): void {
    this.#figures[name] = Math.round(figure);
    if (figure > limit) this.#missed.push(`${name} is ${Math.round(figure)}, expected at most ${limit}`);
  }

  /** Records how long the condition takes to hold. The row goes on after the limit, to show the effect on requests. */
  async expectWithin(name: string, limitMs: number, holds: () => Promise<boolean>): Promise<void> {
    const from = Date.now();
    const isOver = async () => Date.now() - from > limitMs || holds();
    await this.lab.waitUntil(name, isOver, { timeoutMs: 2 * limitMs, everyMs: 250 });
    this.expectAtMost(name, Date.now() - from, limitMs);
  }

  /** Ends the requests. None may have failed that started at or after `from`. */
  async expectNoFailure(from = 0): Promise<void> {
    this.expectAtMost("failedNew", (await this.finishRequests(from)).length, 0);
  }

  /** A TCP connection and a UDP flow in each IP family to the pod on each of the nodes must survive the fault. */
  async expectNoReset(nodes: readonly string[], fault: () => Promise<void>): Promise<void> {
    const cluster = this.addresses.slice(0, 2);
    const open = (mode: "stream" | "udp") =>
      Promise.all(nodes.flatMap((node) => cluster.map((to) => this.#flowClients[mode].connectToPodOn(node, to, mode))));
    const [streams, flows] = await Promise.all([open("stream"), open("udp")]);
    await fault();
    await Promise.all(streams.map((stream) => stream.untilOk(3, STALL_TIMEOUT_MS)));
    const countPods = ({ results }: ConnectClient) => new Set(results.flatMap(({ pod }) => pod ?? [])).size;
    this.expectAtMost("reset", streams.filter(({ results }) => results.some(({ ok }) => !ok)).length, 0);
    this.expectAtMost("udpMoved", flows.filter((flow) => countPods(flow) > 1).length, 0);
  }

  /** Call this before a pod becomes unready, because kube-proxy itself then moves its UDP flows. */
  stopUdpFlows(): Promise<void> {
    return this.#flowClients.udp.kill();
  }

  /** The epoch also shows an address that has moved and returned. */
  async expectNoMove(): Promise<void> {
    const moved = (await this.#readHolders()).filter(({ epoch }, index) => epoch !== this.#holders[index]?.epoch);
    this.expectAtMost("moved", moved.length, 0);
  }

  async haveAllMoved(): Promise<boolean> {
    return (await this.#readHolders()).every(({ node }, index) => node !== "" && node !== this.#holders[index]?.node);
  }

  #readHolders(): Promise<readonly HolderRecord[]> {
    return Promise.all(this.addresses.map((address) => this.berth.holderRecord(address)));
  }

  async finish(): Promise<IncidentResult> {
    const failed = (await this.finishRequests()).toSorted((left, right) => right.startMs - left.startMs);
    return {
      sent: this.requests.flat().length,
      failed: failed.length,
      figures: this.#figures,
      missed: this.#missed,
      lastErrors: describeFailures(failed, this.#startedAt),
    };
  }

  async killClients(): Promise<void> {
    await Promise.all([this.#requestClients.kill(), this.#flowClients.stream.kill(), this.stopUdpFlows()]);
  }
}

export function formatIncident({ sent, failed, figures, lastErrors }: IncidentResult): string {
  const named = Object.entries(figures).map(([name, figure]) => `${name} ${figure}`);
  return [`${failed} of ${sent} requests failed`, ...named, ...lastErrors].join("; ");
}
