/** A minimal API server client for the benchmark, with as little overhead as Node.js allows. */
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { Agent, request } from "node:https";

export class ApiClient {
  readonly #agent: Agent;
  readonly #server: URL;
  readonly #headers: Record<string, string>;

  /** Takes a kubeconfig as the benchmark writes them: self-contained JSON. */
  constructor(kubeconfig: string, connections: number) {
    const { clusters, users } = JSON.parse(readFileSync(kubeconfig, "utf8"));
    const { server, "certificate-authority-data": authority } = clusters[0].cluster;
    const { token, "client-certificate-data": certificate, "client-key-data": key } = users[0].user;
    const decoded = (data: string): string => Buffer.from(data, "base64").toString("utf8");
    this.#server = new URL(server);
    this.#headers = {
      accept: "application/json",
      ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
    };
    const identity = certificate === undefined ? {} : { cert: decoded(certificate), key: decoded(key) };
    this.#agent = new Agent({ keepAlive: true, maxSockets: connections, ca: decoded(authority), ...identity });
  }

  /** Rejects unless the response is a success. The response body is ignored. */
  async write(method: "POST" | "PATCH" | "DELETE", path: string, contentType: string, body: unknown): Promise<void> {
    const text = JSON.stringify(body);
    const length = String(Buffer.byteLength(text));
    const response = await this.#send(method, path, { "content-type": contentType, "content-length": length }, text);
    if ((response.statusCode ?? 0) >= 300) throw new Error(`${method} ${path}: ${await textOf(response)}`);
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    response.on("end", resolve).on("error", reject).resume();
    return promise;
  }

  /** Starts a watch that never ends and calls `onLine` for each event. Resolves once the watch is open. */
  async watch(path: string, onLine: (line: string) => void): Promise<void> {
    // Without a resourceVersion, the server waits for its cache to catch up, and may end the watch if nothing changes.
    const response = await this.#send("GET", `${path}?watch=true&resourceVersion=0`, {}, undefined);
    if (response.statusCode !== 200) throw new Error(`watch of ${path}: ${await textOf(response)}`);
    let rest = "";
    response.setEncoding("utf8").on("data", (text: string) => {
      const lines = (rest + text).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) onLine(line);
    });
    response.on("error", (error: Error) => {
      throw error;
    });
  }

  #send(
    method: string,
    path: string,
    more: Record<string, string>,
    body: string | undefined,
  ): Promise<IncomingMessage> {
    const { hostname: host, port } = this.#server;
    return new Promise((resolve, reject) => {
      const options = { host, port, method, path, agent: this.#agent, headers: { ...this.#headers, ...more } };
      request(options, resolve).on("error", reject).end(body);
    });
  }
}

async function textOf(response: IncomingMessage): Promise<string> {
  const parts: string[] = [];
  for await (const part of response.setEncoding("utf8")) parts.push(String(part));
  return `${response.statusCode} ${parts.join("")}`;
}
