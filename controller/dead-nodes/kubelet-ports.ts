/**
 * Connects to kubelets, to tell a dead node from one that has only lost the API server. A failure proves something only
 * if connections normally work, so every kubelet is also tried while it is healthy.
 */
import { connect } from "node:net";
import { createLoop, DONE, type Loop, type LoopOptions, type Outcome } from "../../lib/kube/reconcile-loop.ts";
import type { NodeStatus } from "./objects.ts";

/** Long enough for one retransmitted SYN. */
const CONNECT_TIMEOUT_MS = 1_500;
/** Rare, because the kubelet logs each connection as a failed TLS handshake. */
const CHECK_INTERVAL_MS = 600_000;
const RETRY_MS = 30_000;
/** A success counts for this long, so that a firewall rule added later does not make a live node look dead. */
const SUCCESS_TTL_MS = CHECK_INTERVAL_MS + 2 * RETRY_MS;

/** Resolves with whether the host replied, even if only to refuse the connection. */
type TryConnect = (target: { readonly host: string; readonly port: number }) => Promise<boolean>;

export const tryConnect: TryConnect = (target) => {
  const socket = connect({ ...target, timeout: CONNECT_TIMEOUT_MS });
  return new Promise<boolean>((resolve) => {
    socket.on("connect", () => resolve(true));
    socket.on("timeout", () => resolve(false));
    socket.on("error", (error: NodeJS.ErrnoException) => resolve(error.code === "ECONNREFUSED"));
  }).finally(() => socket.destroy());
};

export interface KubeletPortsDeps extends Pick<LoopOptions, "clock" | "random" | "log" | "scheduler"> {
  readonly tryConnect: TryConnect;
  /** Resolves with undefined if the Node is gone. */
  readNode(name: string): Promise<NodeStatus | undefined>;
}

export class KubeletPorts {
  readonly #deps: KubeletPortsDeps;
  readonly #loop: Loop;
  /** By node, when its kubelet last replied; -Infinity if never. Bounded by the number of Nodes. */
  readonly #repliedMs = new Map<string, number>();

  constructor(deps: KubeletPortsDeps) {
    this.#deps = deps;
    this.#loop = createLoop({ ...deps, name: "kubelet-ports", concurrency: 4, reconcile: (name) => this.#check(name) });
    this.#loop.start();
  }

  /** Starts checking the node's kubelet regularly, until the Node is deleted. */
  track(name: string): void {
    if (this.#repliedMs.has(name)) return;
    this.#repliedMs.set(name, Number.NEGATIVE_INFINITY);
    this.#loop.add(name);
  }

  /** Whether the kubelet's port, which replied recently, no longer does. */
  async hasStoppedReplying({ name, kubelet }: NodeStatus): Promise<boolean> {
    const ageMs = this.#deps.clock.monotonicMs() - (this.#repliedMs.get(name) ?? Number.NEGATIVE_INFINITY);
    return kubelet !== undefined && ageMs < SUCCESS_TTL_MS && !(await this.#deps.tryConnect(kubelet));
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  async #check(name: string): Promise<Outcome> {
    const { readNode, tryConnect, clock, log } = this.#deps;
    const node = await readNode(name);
    if (node === undefined) {
      this.#repliedMs.delete(name);
      return DONE;
    }
    const hasReplied = node.kubelet !== undefined && (await tryConnect(node.kubelet));
    if (hasReplied) this.#repliedMs.set(name, clock.monotonicMs());
    else log.debug({ node: name, ...node.kubelet }, "Cannot connect to the kubelet");
    return { type: "requeue", afterMs: hasReplied ? CHECK_INTERVAL_MS : RETRY_MS };
  }
}
