import { NamespaceProcess } from "../network/namespaces.ts";

export const HTTP_AGENT = "test/speaker/nftables/http-agent.ts";

export interface Command {
  /** Each action sends one request. "request" uses the connections that "open" has left open. */
  readonly action: "open-and-close" | "open" | "request";
  readonly addresses: readonly string[];
  readonly ports: readonly number[];
}

/** The number of connections by outcome: "ok", "ABORT_ERR" for a timeout, or another error code. */
export type Outcomes = Record<string, number>;

/** An HTTP client in a network namespace. It connects to port 80 of each address from each of the given ports. */
export class HttpClient {
  readonly #process: NamespaceProcess<Outcomes>;
  readonly #addresses: readonly string[];

  constructor(namespace: string, addresses: readonly string[]) {
    this.#process = new NamespaceProcess(namespace, HTTP_AGENT, []);
    this.#addresses = addresses;
  }

  run(action: Command["action"], ports: readonly number[]): Promise<Outcomes> {
    const from = this.#process.messages.length;
    this.#process.send(JSON.stringify({ action, addresses: this.#addresses, ports } satisfies Command));
    return this.#process.waitFor(() => true, from, 30_000);
  }

  end(): Promise<void> {
    return this.#process.end();
  }
}

let nextPort = 10_000;

/** Client ports below the kernel's ephemeral range that this test file has not used yet. */
export function unusedPorts(count: number): readonly number[] {
  return Array.from({ length: count }, () => nextPort++);
}
