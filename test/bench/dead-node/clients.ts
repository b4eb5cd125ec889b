/** Clients that send 50 requests a second, and wait 10 s for each, as a browser would. */
import { target } from "../../e2e/berth.ts";
import type { ConnectOptions, Lab } from "../../lab/lab.ts";
import type { ConnectClient } from "../../lab/network/spawned.ts";

export const REQUESTS_PER_SECOND = 50;
export const REQUEST_TIMEOUT_MS = 10_000;

export class Clients {
  readonly #lab: Lab;
  readonly #timeoutMs: number;
  readonly #started: ConnectClient[] = [];

  constructor(lab: Lab, timeoutMs = REQUEST_TIMEOUT_MS) {
    this.#lab = lab;
    this.#timeoutMs = timeoutMs;
  }

  connect(
    host: string,
    where: string,
    mode: "http" | "stream" | "udp" = "http",
    more: ConnectOptions = {},
  ): ConnectClient {
    const options = { mode, everyMs: 1_000 / REQUESTS_PER_SECOND, timeoutMs: this.#timeoutMs, ...more };
    const client = this.#lab.connect(host, where, options);
    this.#started.push(client);
    return client;
  }

  /** Opens connections or UDP flows to port 9000 of the address, until one reaches the pod on `node`. */
  connectToPodOn(
    node: string,
    address: string,
    mode: "stream" | "udp",
    host = "c1",
    more: ConnectOptions = {},
  ): Promise<ConnectClient> {
    const attempt = async () => {
      const client = this.connect(host, target(address, 9000), mode, more);
      await client.untilOk(1);
      if (client.results.some((result) => result.node === node)) return client;
      await client.process.stop("SIGKILL");
      return undefined;
    };
    return this.#lab.waitFor(`a flow to the pod on ${node}`, attempt, { timeoutMs: 60_000, everyMs: 1 });
  }

  /** Lets the requests in flight end. A UDP flow then takes the whole timeout. */
  async stop(clients: readonly ConnectClient[] = this.#started): Promise<void> {
    await Promise.all(clients.map(({ process }) => process.stop("SIGTERM", 2 * REQUEST_TIMEOUT_MS)));
  }

  async kill(): Promise<void> {
    await Promise.all(this.#started.splice(0).map(({ process }) => process.stop("SIGKILL")));
  }
}
