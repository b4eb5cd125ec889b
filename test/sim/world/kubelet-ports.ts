/** The speakers' TCP connections to the kubelets, over the first segment. */
import type { OpenConnection } from "../../../speaker/layer2/io/kubelet-watcher.ts";
import type { SimNetwork } from "./network.ts";
import { addressOf } from "./objects.ts";
import type { Time } from "./timeline.ts";

const ROUND_TRIP_MS = 1;
const CONNECT_TIMEOUT_MS = 1_500;
/** If the FIN is lost, a keepalive ends the connection. */
const KEEPALIVE_MS = 20_000;

export class SimKubeletPorts {
  /** The nodes on which the kubelet and kube-proxy are not running. */
  readonly stopped = new Set<string>();
  /** A firewall rejects all new connections. */
  isBlocked = false;
  /** Bounded by the processes of a run times the nodes. */
  readonly #open = new Set<{ readonly from: string; readonly to: string; readonly close: () => void }>();
  readonly #network: SimNetwork;
  readonly #time: Time;

  constructor(network: SimNetwork, time: Time) {
    this.#network = network;
    this.#time = time;
  }

  stop(node: string): void {
    this.stopped.add(node);
    for (const connection of this.#open) {
      if (connection.to !== node) continue;
      this.#open.delete(connection);
      this.#time.after(this.#reaches(connection.from, node) ? ROUND_TRIP_MS : KEEPALIVE_MS, connection.close);
    }
  }

  /** @param run runs a callback in the connecting process */
  connectFrom(from: string, run: (callback: () => void) => void): OpenConnection {
    return ({ host }, onOpen, onClose) => {
      const to = this.#network.nodes.find((node) => addressOf(node) === host) ?? "";
      let isCancelled = false;
      const notify = (callback: () => void) => () => run(() => isCancelled || callback());
      const [close, refuse] = [notify(() => onClose(false)), notify(() => onClose(true))];
      if (!this.#reaches(from, to)) this.#time.after(CONNECT_TIMEOUT_MS, close);
      else if (this.isBlocked || this.stopped.has(to)) this.#time.after(ROUND_TRIP_MS, refuse);
      else {
        this.#open.add({ from, to, close });
        this.#time.after(ROUND_TRIP_MS, notify(onOpen));
      }
      return () => {
        isCancelled = true;
      };
    };
  }

  #reaches(from: string, to: string): boolean {
    return from === to || this.#network.forwards(to, from);
  }
}
