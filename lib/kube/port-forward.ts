/** Forwards one connection to a port of a pod through the API server, like `kubectl port-forward`. */
import { type Duplex, Writable } from "node:stream";
import type { KubeConfig } from "@kubernetes/client-node/dist/config.js";
import { PortForward } from "@kubernetes/client-node/dist/portforward.js";
import { errorFromStatus, errorFromThrown, KubeError } from "./errors.ts";

/**
 * Connects `stream` to the port until either side closes. Rejects with a KubeError: "api-refused" with the status if
 * the API server denies the request, or "api-unreachable" with the kubelet's message if nothing listens on the port.
 */
export type PortForwarder = (
  pod: { readonly namespace: string; readonly name: string },
  port: number,
  stream: Duplex,
) => Promise<void>;

export function createPortForwarder(config: KubeConfig): PortForwarder {
  // Like kubectl, trust a CA even if it is not self-signed.
  const trusting: KubeConfig = Object.create(config);
  trusting.applyToHTTPSOptions = (options) =>
    config.applyToHTTPSOptions(Object.assign(options, { allowPartialTrustChain: true }));
  return async ({ namespace, name }, port, stream) => {
    const target = `port ${port} of pod ${name}`;
    let errorOutput = "";
    const errorStream = new Writable({
      write(chunk, _, done) {
        errorOutput += String(chunk);
        done();
      },
    });
    const socket = await new PortForward(trusting)
      .portForward(namespace, name, [port], stream, errorStream, stream)
      .catch((thrown: unknown) => {
        throw toKubeError(thrown, target);
      });
    // client-node only returns a function when it is asked to reconnect, which we do not do.
    if (typeof socket === "function") return;
    if (stream.destroyed) socket.close();
    stream.on("close", () => socket.close());
    await new Promise<void>((resolve) => {
      socket.onclose = () => resolve();
    });
    stream.end();
    if (errorOutput !== "") throw new KubeError("api-unreachable", `${target}: ${errorOutput.trim()}`);
  };
}

/** The WebSocket library reports the HTTP status of a failed upgrade only in its message text. */
function toKubeError(thrown: unknown, target: string): KubeError {
  const { message = "" } = thrown as { readonly message?: string };
  const status = /^Unexpected server response: (\d+)$/.exec(message)?.[1];
  if (status === undefined) return errorFromThrown(new Error(message || String(thrown)), target);
  return errorFromStatus(Number(status), { message: `${target}: the API server returned HTTP ${status}` });
}
