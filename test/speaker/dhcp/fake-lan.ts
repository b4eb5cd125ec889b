/** The DHCP client with its shell, on a fake clock and a fake LAN. */
import { cidrRange } from "../../../lib/address/range.ts";
import { type DhcpReport, type DhcpRequest, parseDhcpReports } from "../../../lib/model/dhcp.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { DhcpRunner, type Layer2Source } from "../../../speaker/dhcp/io/runner.ts";
import type { ClientMessage, ServerMessage } from "../../../speaker/dhcp/packet.ts";
import { FakeTime } from "../../lib/kube/fakes.ts";
import { seededRandom } from "../../seeded-random.ts";
import { link } from "../../sim/world/objects.ts";

export const LEASE = { address: "10.0.0.100", server: "10.0.0.1", seconds: 120 };
export const WEB = { mac: "06:00:00:00:00:0a", hostname: "web" };
export const HELD = { ...WEB, lease: LEASE };
export const OTHER = { address: "10.0.0.200", server: "10.0.0.9" };
export const ETH0 = {
  name: "eth0",
  networks: [cidrRange({ address: { family: 4, value: 0x0a00_0000n }, prefixLength: 16 })],
  addresses: ["10.0.0.2"],
};

export type Server = (message: ClientMessage) => Partial<ServerMessage> | undefined;
/** Grants the requested address, or else that of LEASE. */
export const grant: Server = ({ address = LEASE.address }) => ({ address });

/** An authoritative server that has only this address for the client. */
export const only =
  (lease: typeof OTHER): Server =>
  ({ type, address }) =>
    type === "discover" || address === lease.address ? lease : { ...lease, type: "nak" };
/** A server that has lost its leases. It ignores renewals and offers another address, but grants any. */
export const forgetful: Server = (message) =>
  message.type === "discover" ? { address: OTHER.address } : message.server === undefined ? undefined : grant(message);

export class FakeLan {
  readonly time: FakeTime;
  readonly sent: (ClientMessage & { readonly atMs: number })[] = [];
  readonly published: (readonly DhcpReport[])[] = [];
  readonly virtualIps = new Set<string>();
  readonly runner: DhcpRunner;
  servers: readonly Server[];
  role: ReturnType<Layer2Source["findDhcpRole"]> = { interface: ETH0, delayMs: 0 };
  links = [link("n1", true)];
  canOpen = true;
  isWatchDown = false;
  /** The interface indexes of the open sockets. */
  readonly sockets = new Set<number>();
  #onReply: (reply: ServerMessage) => void = () => {};
  #onStep = (): void => {};

  /** Takes the servers, and a clock if several nodes' clients share one. */
  constructor(...parts: readonly (Server | FakeTime)[]) {
    this.servers = parts.filter((part) => typeof part === "function");
    this.time = parts.find((part) => part instanceof FakeTime) ?? new FakeTime();
    const { time } = this;
    const getLinks = () => this.links;
    const isWatchDown = () => this.isWatchDown;
    this.runner = new DhcpRunner({
      ...{ instance: "pod/1", clock: time, scheduler: time, random: seededRandom(1), log: silentLogger },
      layer2: {
        get links() {
          return getLinks();
        },
        get isWatchDown() {
          return isWatchDown();
        },
        findDhcpRole: () => this.role,
        onStep: (listener) => {
          this.#onStep = listener;
        },
      },
      hasVirtualIp: (address) => this.virtualIps.has(address),
      openSocket: ({ index }, onReply) => {
        if (!this.canOpen) throw new Error("No such device");
        this.#onReply = onReply;
        this.sockets.add(index);
        return { send: (message) => this.#send(message), close: () => this.sockets.delete(index) };
      },
      onReports: (json) => this.published.push(parseDhcpReports(json)),
    });
  }

  get reports(): readonly DhcpReport[] {
    return this.published.at(-1) ?? [];
  }

  /** Removes and returns the types of the messages sent so far. */
  takeTypes(): string {
    const names = this.sent.splice(0).map(({ type, server }) => (type === "request" && !server ? "renew" : type));
    return names.join(" ");
  }

  async request(...requests: readonly DhcpRequest[]): Promise<void> {
    this.setList(JSON.stringify([{ pool: "lan", requests }]));
    await this.time.advance(10);
  }

  setList(json: string): void {
    this.runner.onWatchEvent({ type: "dhcp-requests", json });
    this.#onStep();
  }

  /** Passes the time with a step of layer 2 after each second. */
  async run(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      await this.time.advance(1_000);
      this.#onStep();
    }
  }

  /** Delivers the usual reply to the message, with changes. */
  reply({ type, xid, mac }: ClientMessage, changes: Partial<ServerMessage> = {}): void {
    this.#onReply({ type: type === "discover" ? "offer" : "ack", xid, mac, ...LEASE, text: "", ...changes });
  }

  #send(message: ClientMessage): void {
    this.sent.push({ ...message, atMs: this.time.monotonicMs() });
    if (message.type === "decline" || message.type === "release") return;
    for (const changes of this.servers.map((server) => server(message)))
      if (changes !== undefined) this.time.after(1, () => this.reply(message, changes));
  }
}

export function manyRequests(count: number, hasLeases: boolean): readonly DhcpRequest[] {
  return Array.from({ length: count }, (_, index) => ({
    mac: `06:00:00:00:01:${index.toString(16).padStart(2, "0")}`,
    hostname: `web${index}`,
    lease: hasLeases ? { ...LEASE, address: `10.0.1.${index}` } : undefined,
  }));
}
