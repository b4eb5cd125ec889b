import { connect } from "node:http2";
import { createConnection } from "node:net";

const TIMEOUT_MS = 1_000;
/** The gRPC frame of an empty message: a compression flag and a length. */
const EMPTY_MESSAGE = Buffer.alloc(5);

/**
 * Makes the kubelet's first call to a container runtime, for which ctr has no command. containerd serves its own API
 * at once, but rejects this call until it has recovered the state of its containers.
 */
export function isCriReady(socket: string): Promise<boolean> {
  const session = connect("http://localhost", { createConnection: () => createConnection(socket) });
  const headers = {
    ":method": "POST",
    ":path": "/runtime.v1.RuntimeService/Version",
    "content-type": "application/grpc",
  };
  return new Promise<boolean>((resolve) => {
    session.on("error", () => resolve(false));
    session
      .request(headers, { signal: AbortSignal.timeout(TIMEOUT_MS) })
      // A call that fails returns no message.
      .on("data", () => resolve(true))
      .on("error", () => resolve(false))
      .on("close", () => resolve(false))
      .end(EMPTY_MESSAGE);
  }).finally(() => session.destroy());
}
