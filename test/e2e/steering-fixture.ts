/** What the tests of avoidDeadNodes share: a dual-stack Service with a pod on every node, and its clients. */
import { Clients } from "../bench/dead-node/clients.ts";
import { pullAndTime } from "../bench/dead-node/outage.ts";
import { countFailures, type FaultTimes } from "../bench/dead-node/requests.ts";
import { setAvoidDeadNodes } from "./avoid-dead-nodes.ts";
import { target } from "./berth.ts";
import type { TenantFixture } from "./fixture.ts";
import { pool } from "./manifests.ts";
import { moveAddress } from "./move.ts";

export class SteeringFixture {
  /** The IPv4 and the IPv6 address of the Service "web". */
  addresses: readonly string[] = [];
  readonly clients: Clients;
  readonly #fixture: TenantFixture;

  constructor(fixture: TenantFixture, requestTimeoutMs?: number) {
    this.#fixture = fixture;
    this.clients = new Clients(fixture.lab, requestTimeoutMs);
    fixture.onCleanUp(() => this.clients.kill());
  }

  /** `spec` has further fields of the Service. */
  async build(spec: object = {}, setting: true | "all" = true): Promise<void> {
    const { lab, berth, tenant } = this.#fixture;
    const nodes = lab.nodes.map(({ name }) => name);
    const web = tenant.serviceManifest("web", undefined, { families: "RequireDualStack", spec });
    await berth.apply(pool("default", ["10.99.0.200/31", "fd99::200/127"]), web);
    await Promise.all([tenant.deploy("web", nodes, { cpu: "250m" }), setAvoidDeadNodes(berth, setting)]);
    this.addresses = await tenant.addresses("web", 2);
  }

  async moveTo(node: string): Promise<void> {
    const { berth } = this.#fixture;
    await Promise.all(this.addresses.map((address) => moveAddress(berth, address, node)));
    await berth.expectReachable(...this.addresses);
  }

  /** Starts a client for each address. Returns a function that stops them, and counts their failures. */
  async sendRequests() {
    const clients = this.addresses.map((address) => this.clients.connect("c1", target(address)));
    await Promise.all(clients.map((client) => client.untilOk(75)));
    return async (times: FaultTimes) => {
      await this.clients.stop(clients);
      return clients.map(({ results }) => countFailures(results, times));
    };
  }

  pull(node: string) {
    return pullAndTime(this.#fixture.lab, node);
  }
}
