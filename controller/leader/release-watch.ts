/**
 * Tells a standby at once that the leader has released the Lease. With a long `leaseSeconds`, the standby's next read
 * would delay a rollout, and frequent reads would cost most of its idle CPU time. The watch only prompts a read, so
 * the election does not depend on it.
 */
import type { KubeApi, WatchHandle } from "../../lib/kube/api.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { parseRenewal } from "../../lib/model/speaker-lease.ts";

interface ReleaseWatchOptions {
  readonly api: KubeApi;
  readonly namespace: string;
  readonly name: string;
}

export class ReleaseWatch {
  readonly #options: ReleaseWatchOptions;
  readonly #onReleased: () => void;
  #handle: WatchHandle | undefined;

  constructor(options: ReleaseWatchOptions, onReleased: () => void) {
    this.#options = options;
    this.#onReleased = onReleased;
  }

  /** Does nothing if the watch is open. A watch that has ended stays closed until the next call. */
  open(): void {
    if (this.#handle !== undefined) return;
    const { api, namespace, name } = this.#options;
    const path = apiPath("coordination.k8s.io/v1", "leases", { namespace });
    // Without a resourceVersion, the first event has the current Lease, so no earlier release is missed.
    const query = { fieldSelector: `metadata.name=${name}` };
    const handle = api.watch(path, query, {
      onEvent: (type, lease) => {
        if ((type === "ADDED" || type === "MODIFIED") && parseRenewal(lease).instance === "") this.#onReleased();
      },
      onEnd: () => {
        if (this.#handle === handle) this.#handle = undefined;
      },
    });
    this.#handle = handle;
  }

  close(): void {
    this.#handle?.close();
    this.#handle = undefined;
  }
}
