/**
 * The clients of two nodes and the controller's condition Leased, against a server that restarts, forgets, moves and
 * loses packets. The rest of the controller is a model: the Service follows every bound address.
 */
import { expect, test } from "@jest/globals";
import { combineReports } from "../../../controller/dhcp/reports.ts";
import { planLeaseStatus } from "../../../controller/dhcp/vip-status.ts";
import type { Allocations } from "../../../controller/ipam/allocation/allocations.ts";
import { parseRange } from "../../../lib/address/range.ts";
import { findCondition } from "../../../lib/model/conditions.ts";
import { fields, type JsonObject } from "../../../lib/model/decode.ts";
import { type DhcpLease, serializeDhcpReports } from "../../../lib/model/dhcp.ts";
import type { RawNodeNetworks } from "../../../lib/model/speaker-lease.ts";
import { parseVirtualIP, type VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { FakeTime } from "../../lib/kube/fakes.ts";
import { must } from "../../objects.ts";
import { IS_FULL } from "../../scale.ts";
import { seededRandom } from "../../seeded-random.ts";
import { FakeLan, WEB } from "./fake-lan.ts";
import { ModelServer } from "./model-server.ts";

const SEEDS = Number(process.env["RUNS"] || (IS_FULL ? 40 : 2));
const FAULT_SECONDS = 1_500;
/** The world moves in steps of one second, and the end of a lease is rounded to seconds. */
const SLACK_MS = 1_100;

class World {
  readonly time = new FakeTime();
  readonly server: ModelServer;
  /** What has happened, for the message of a failure. */
  readonly history: string[] = [];
  readonly #lans: FakeLan[] = [];
  #client = 0;
  #lease: DhcpLease | undefined;
  #status: JsonObject = {};
  #reportedMs = 0;
  #lastEnd = "";

  constructor(server: (now: () => number) => ModelServer) {
    this.server = server(() => this.time.monotonicMs());
    for (const node of [0, 1]) this.#startSpeaker(node);
  }

  #startSpeaker(node: number): void {
    void this.#lans[node]?.runner.leave();
    this.#lans[node] = new FakeLan(this.time, (message) => this.server.serve(message));
  }

  /** The other node takes over the client. With `hasDied`, this one's speaker is replaced. */
  changeNode(hasDied: boolean): void {
    if (hasDied) this.#startSpeaker(this.#client);
    this.#client = 1 - this.#client;
  }

  note(text: string): void {
    this.history.push(`${Math.round(this.time.monotonicMs() / 1_000)} s: ${text}`);
  }

  get vip(): VirtualIP | undefined {
    if (this.#lease === undefined) return undefined;
    const { address, server } = this.#lease;
    const services = [{ namespace: "default", name: "web", uid: "1" }];
    const spec = { address, pool: "lan", services, dhcp: { mac: WEB.mac, server } };
    return must(parseVirtualIP({ metadata: { name: address }, spec, status: this.#status }));
  }

  async step(): Promise<void> {
    const network = parseRange(`${this.server.subnet}.0/24`);
    const role = {
      interface: { name: "eth0", networks: network.ok ? [network.value] : [], addresses: [] },
      delayMs: 0,
    };
    for (const [node, lan] of this.#lans.entries()) {
      lan.role = node === this.#client ? role : undefined;
      lan.setList(JSON.stringify([{ pool: "lan", requests: [{ ...WEB, lease: this.#lease }] }]));
    }
    await this.time.advance(1_000);
    const speakers = this.#lans.map((lan, node) => ({
      node: `n${node}`,
      dhcpReportsJson: serializeDhcpReports("", lan.reports),
    }));
    const reports = combineReports(speakers as readonly Partial<RawNodeNetworks>[] as RawNodeNetworks[]);
    const report = reports.get(WEB.mac);
    if (report !== undefined) this.#reportedMs = this.time.monotonicMs();
    if (report?.state === "Bound") this.#follow(must(report.lease), must(report.end));
    const { vip } = this;
    if (vip === undefined) return;
    const isOverdue = this.time.monotonicMs() - this.#reportedMs >= 30_000;
    const patch = planLeaseStatus(vip, { dhcp: { reports } } as Allocations, isOverdue, this.time.wallMs());
    if (patch !== undefined)
      this.#status = { ...patch, dhcp: { ...fields(this.#status["dhcp"]), ...fields(patch["dhcp"]) } };
    if (findCondition(must(this.vip).conditions, "Leased")?.status !== "True") return;
    if (this.time.monotonicMs() > (this.server.grantedUntilMs.get(vip.address) ?? 0) + SLACK_MS)
      this.#fail(`Leased is True for ${vip.address} outside any grant`);
  }

  #follow(next: DhcpLease, end: string): void {
    const before = this.#lease;
    this.#lease = next;
    // The client need not accept every ACK of another server, but it must honour those that it has reported.
    const extendedUntil = Date.parse(this.#lastEnd);
    this.#lastEnd = end;
    if (before === undefined || before.address === next.address) return;
    this.#status = {};
    const { refusals, promises, subnet } = this.server;
    const hasEnded = (server: string) =>
      this.time.monotonicMs() + SLACK_MS >= (promises.get(`${server} ${before.address}`) ?? 0);
    // Another server's refusal counts only once the grant of the lease's own server has ended.
    const refusers = [...(refusals.get(before.address) ?? [])];
    const wasRefused = refusers.some((server) => server === before.server || hasEnded(before.server));
    const hasExpired = hasEnded(before.server) && this.time.wallMs() + SLACK_MS >= extendedUntil;
    this.note(`${before.address} became ${next.address}`);
    if (!wasRefused && !hasExpired && before.address.startsWith(`${subnet}.`)) this.#fail("the change had no cause");
  }

  #fail(violation: string): never {
    this.note(violation);
    throw new Error(this.history.join("\n"));
  }
}

const forget = ({ server }: World) => Object.assign(server, { leased: undefined, reserved: undefined });

const EVENTS: Readonly<Record<string, (world: World) => unknown>> = {
  "the server stops": ({ server }) => Object.assign(server, { isUp: false }),
  "the server starts": ({ server }) => Object.assign(server, { isUp: true }),
  "the server starts without its leases": (world) => Object.assign(forget(world), { isUp: true }),
  "the server moves": ({ server }) => Object.assign(server, { host: (server.host % 3) + 1, isUp: true }),
  "a new router replaces the server": (world) => Object.assign(forget(world), { host: (world.server.host % 3) + 1 }),
  "the subnet changes": (world) => Object.assign(forget(world), { subnet: `10.0.${world.history.length}` }),
  "the reservation changes": ({ server }) => Object.assign(server, { reserved: server.nextAddress() }),
  "packet loss starts or ends": ({ server }) => Object.assign(server, { loss: 0.4 - server.loss }),
  "the client changes nodes": (world) => world.changeNode(false),
  "the client's node dies": (world) => world.changeNode(true),
};

test.each(Array.from({ length: SEEDS }, (_, index) => index + 1))(
  "Leased is true only within a grant, the address changes only for a cause, and the lease recovers (seed %d)",
  async (seed) => {
    const random = seededRandom(seed);
    const pick = <T>(choices: readonly T[]): T => must(choices[Math.floor(random() * choices.length)]);
    const seconds = pick([20, 120, 600]);
    const world = new World((now) => new ModelServer(random, now, seconds));
    world.server.isAuthoritative = pick([true, false]);
    for (let second = 0; second < FAULT_SECONDS; second++) {
      if (random() < 1 / 25) {
        const [name, apply] = pick(Object.entries(EVENTS));
        world.note(name);
        apply(world);
      }
      await world.step();
    }
    Object.assign(world.server, { isUp: true, loss: 0 });
    // A moved server may have to wait for an extension and for the lease before it to end.
    for (let second = 0; second < 2 * seconds + 90; second++) await world.step();
    expect(world.vip).toMatchObject({
      address: world.server.leased,
      dhcp: { server: world.server.id },
      conditions: [{ status: "True", reason: "Bound" }],
    });
  },
);
