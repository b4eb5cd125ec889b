/**
 * Opens a TCP connection to the API server. After one of several servers has died, kube-proxy sends it a share of all
 * new connections for up to 25 s. So a further attempt starts beside one that gets no reply, and the first to connect wins.
 */
import { connect, Socket, type TcpNetConnectOpts } from "node:net";
import { KubeError } from "./errors.ts";

export const CONNECT_TIMEOUT_MS = 5_000;
const NEXT_ATTEMPT_MS = 250;
/** With one of three servers dead, all attempts go to it for one connection in 243. */
const MAX_ATTEMPTS = 5;

export function connectTimeoutError(): KubeError {
  return new KubeError("api-timeout", `connecting to the API server timed out after ${CONNECT_TIMEOUT_MS} ms`);
}

/** Rejects once every attempt so far has failed, after CONNECT_TIMEOUT_MS, or soon after `isNeeded` turns false. */
export function raceConnections(options: TcpNetConnectOpts, isNeeded: () => boolean): Promise<Socket> {
  const { promise, resolve, reject } = Promise.withResolvers<Socket>();
  const attempts = new Set<Socket>();
  const finish = (result: Socket | Error): void => {
    clearInterval(timer);
    for (const socket of attempts) if (socket !== result) socket.destroy();
    attempts.clear();
    if (result instanceof Socket) resolve(result);
    else reject(result);
  };
  const startAttempt = (): void => {
    const socket = connect(options);
    attempts.add(socket);
    socket.once("connect", () => finish(isNeeded() ? socket : connectTimeoutError()));
    socket.once("error", (error) => {
      attempts.delete(socket);
      if (attempts.size === 0) finish(error);
    });
  };
  let ticks = 0;
  const timer = setInterval(() => {
    ticks += 1;
    if (!isNeeded() || ticks * NEXT_ATTEMPT_MS >= CONNECT_TIMEOUT_MS) finish(connectTimeoutError());
    // In a busy process, the timer fires before the event of a connection that is already established.
    else if (ticks < MAX_ATTEMPTS) setImmediate(() => attempts.size > 0 && startAttempt());
  }, NEXT_ATTEMPT_MS);
  startAttempt();
  return promise;
}
