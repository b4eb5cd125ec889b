/**
 * Keeps one idle TCP connection to the kubelet of each Ready node in the layer 2 group, including this one, so that the
 * speaker learns at once when a kubelet exits (see peers/suspects.ts). No data is sent. Polling would be slower, and the
 * kubelet logs each connection that ends as a failed TLS handshake.
 */
import { connect } from "node:net";
import { backoffMs } from "../../../lib/rate/backoff.ts";
import type { Clock } from "../../../lib/runtime/clock.ts";
import type { Scheduler } from "../../../lib/runtime/scheduler.ts";
import type { SpeakerInput, SpeakerState } from "../node/state.ts";
import type { KubeletPortStatus } from "../peers/suspects.ts";

/** Long enough for one retransmitted SYN. */
const CONNECT_TIMEOUT_MS = 1_500;
/** A node that loses power does not close the connection. */
const KEEPALIVE_MS = 10_000;
const RECONNECT = { minMs: 50, maxMs: 2_000 };
/** For a port that has never accepted a connection. A firewall probably blocks it, and may log each attempt. */
const BLOCKED_RETRY = { minMs: 1_000, maxMs: 60_000 };

interface Target {
  readonly host: string;
  readonly port: number;
}

/** Calls `onClose` once, unless the caller has closed the connection with the returned function. */
export type OpenConnection = (target: Target, onOpen: () => void, onClose: (isRefused: boolean) => void) => () => void;

export const openConnection: OpenConnection = (target, onOpen, onClose) => {
  const socket = connect({ ...target, timeout: CONNECT_TIMEOUT_MS }).resume();
  let isRefused = false;
  const report = () => onClose(isRefused);
  socket.on("connect", () => {
    socket.setTimeout(0).setKeepAlive(true, KEEPALIVE_MS);
    onOpen();
  });
  socket.on("error", (error: NodeJS.ErrnoException) => {
    isRefused = error.code === "ECONNREFUSED";
  });
  socket.on("timeout", () => socket.destroy()).on("close", report);
  return () => socket.off("close", report).destroy();
};

interface KubeletWatcherOptions {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly scheduler: Scheduler;
  readonly openConnection: OpenConnection;
  readonly post: (input: SpeakerInput) => void;
}

type WatchedState = Pick<SpeakerState, "node" | "nodes" | "peers" | "peerLeases" | "avoidsDeadNodes">;

export class KubeletWatcher {
  readonly #options: KubeletWatcherOptions;
  /** By node, address and port. Bounded by the speakers' Leases. */
  readonly #stops = new Map<string, () => void>();
  #lastInputs: readonly unknown[] = [];

  constructor(options: KubeletWatcherOptions) {
    this.#options = options;
  }

  /** Call it after each step of the main loop. */
  update({ node: self, nodes, peers, peerLeases, avoidsDeadNodes }: WatchedState): void {
    const inputs = [nodes, peers, avoidsDeadNodes];
    if (inputs.every((input, index) => input === this.#lastInputs[index])) return;
    this.#lastInputs = inputs;
    const unwanted = new Map(this.#stops);
    for (const name of avoidsDeadNodes ? [self, ...peerLeases.peers.keys()] : []) {
      const node = nodes.get(name);
      const host = node?.internalIps[0];
      if (host === undefined || node?.ready !== true) continue;
      const key = `${name} ${host} ${node.kubeletPort}`;
      unwanted.delete(key);
      if (!this.#stops.has(key)) this.#stops.set(key, this.#watch(name, { host, port: node.kubeletPort }));
    }
    for (const [key, stop] of unwanted) {
      stop();
      this.#stops.delete(key);
    }
  }

  /** Returns the function that stops watching. */
  #watch(node: string, target: Target): () => void {
    const { clock, scheduler, openConnection, post } = this.#options;
    const report = (status: KubeletPortStatus) => post({ type: "kubelet-port", node, status });
    let [hasAccepted, failures, cancel] = [false, 0, (): void => {}];
    const open = (): void => {
      let openedMs: number | undefined;
      const onOpen = () => {
        [hasAccepted, openedMs] = [true, clock.monotonicMs()];
        report("open");
      };
      cancel = openConnection(target, onOpen, (isRefused) => {
        if (openedMs === undefined) report(isRefused && hasAccepted ? "stopped" : "unreachable");
        // A server that closes each connection at once must not be flooded.
        else if (clock.monotonicMs() - openedMs >= RECONNECT.maxMs) failures = 0;
        cancel = scheduler.after(backoffMs(hasAccepted ? RECONNECT : BLOCKED_RETRY, failures++), open);
      });
    };
    open();
    return () => cancel();
  }
}
