/** An HTTP CONNECT proxy on the loopback interface, for a kubeconfig's proxy-url. */
import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { pipeline } from "node:stream";

interface ConnectProxy {
  readonly url: string;
  /** The host and port of each CONNECT request. */
  readonly requested: readonly string[];
  close(): void;
}

/** Connects every request to `target`, so the client may name a host that it could not reach by itself. */
export async function startConnectProxy(target: URL): Promise<ConnectProxy> {
  const requested: string[] = [];
  const server = createServer().on("connect", ({ url = "" }, client) => {
    requested.push(url);
    client.write("HTTP/1.1 200 OK\r\n\r\n");
    pipeline(client, connect(Number(target.port), target.hostname), client, () => {});
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requested, close: () => server.close() };
}
