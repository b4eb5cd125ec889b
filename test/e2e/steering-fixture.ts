/** What the tests of avoidDeadNodes share: a dual-stack Service with a pod on every node, and its clients. */
import { REQUEST_TIMEOUT_MS, REQUESTS_PER_SECOND } from "../bench/dead-node/outage.ts";
import { countFailures, type FaultTimes } from "../bench/dead-node/requests.ts";
import type { ConnectClient } from "../lab/network/spawned.ts";
import { setAvoidDeadNodes } from "./avoid-dead-nodes.ts";
import { target } from "./berth.ts";
import type { TenantFixture } from "./fixture.ts";
import { pool } from "./manifests.ts";
import { moveAddress } from "./move.ts";

export class SteeringFixture {
  /** The IPv4 and the IPv6 address of the Service "web". */
  addresses: readonly string[] = [];
  readonly #fixture: TenantFixture;
  readonly #clients: ConnectClient[] = [];

  constructor(fixture: TenantFixture) {
    this.#fixture = fixture;
    fixture.onCleanUp(() => this.stopClients());
  }

  /** `spec` has further fields of the Service. */
  async build(spec: object = {}): Promise<void> {
    const { lab, berth, tenant } = this.#fixture;
    const nodes = lab.nodes.map(({ name }) => name);
    const web = tenant.serviceManifest("web", undefined, { families: "RequireDualStack", spec });
    await berth.apply(pool("default", ["10.99.0.200/31", "fd99::200/127"]), web);
    await Promise.all([tenant.deploy("web", nodes, { cpu: "250m" }), setAvoidDeadNodes(berth, true)]);
    this.addresses = await tenant.addresses("web", 2);
  }

  async moveTo(node: string): Promise<void> {
    const { berth } = this.#fixture;
    await Promise.all(this.addresses.map((address) => moveAddress(berth, address, node)));
    await berth.expectReachable(...this.addresses);
  }

  connect(client: string, where: string, mode: "http" | "stream" | "udp"): ConnectClient {
    const options = { mode, everyMs: 1_000 / REQUESTS_PER_SECOND, timeoutMs: REQUEST_TIMEOUT_MS };
    const started = this.#fixture.lab.connect(client, where, options);
    this.#clients.push(started);
    return started;
  }

  /** Starts a client for each address. Returns a function that stops them, and counts their failures. */
  async sendRequests() {
    const clients = this.addresses.map((address) => this.connect("c1", target(address), "http"));
    await Promise.all(clients.map((client) => client.untilOk(75)));
    return async (times: FaultTimes) => {
      await Promise.all(clients.map(stop));
      return clients.map(({ results }) => countFailures(results, times));
    };
  }

  /** Opens connections or UDP flows to port 9000 of the address, until one reaches the pod on `node`. */
  connectToPodOn(node: string, address: string, mode: "stream" | "udp"): Promise<ConnectClient> {
    const attempt = async () => {
      const client = this.connect("c1", target(address, 9000), mode);
      await client.untilOk(1);
      if (client.results.some((result) => result.node === node)) return client;
      await stop(client);
      return undefined;
    };
    return this.#fixture.lab.waitFor(`a flow to the pod on ${node}`, attempt, { timeoutMs: 60_000, everyMs: 1 });
  }

  async stopClients(): Promise<void> {
    await Promise.all(this.#clients.splice(0).map(({ process }) => process.stop("SIGKILL")));
  }

  async pull(node: string): Promise<Omit<FaultTimes, "returnMs">> {
    const beforeMs = Date.now();
    await this.#fixture.lab.pullCable(node);
    return { beforeMs, afterMs: Date.now() };
  }

  /** The nodes that have a table for avoidDeadNodes. */
  async nodesWithRules(): Promise<readonly string[]> {
    const { lab } = this.#fixture;
    const tables = await Promise.all(lab.nodes.map(({ name }) => lab.exec(name, ["nft", "list", "tables"])));
    return lab.nodes.filter((_, index) => tables[index]?.stdout.includes("berth_steering")).map(({ name }) => name);
  }

  untilRulesAreGone(): Promise<void> {
    const areGone = async () => (await this.nodesWithRules()).length === 0;
    return this.#fixture.lab.waitUntil("the steering rules to be gone", areGone, { timeoutMs: 60_000 });
  }
}

/** Lets the requests in flight end. */
async function stop({ process }: ConnectClient): Promise<void> {
  await process.stop("SIGTERM", 2 * REQUEST_TIMEOUT_MS);
}
