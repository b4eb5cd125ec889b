/** Reads the Leases of other nodes' kubelets. peers/cut-off.ts explains why. */
import type { KubeApi } from "../../../lib/kube/api.ts";
import { kubeletLeasePath } from "../../../lib/kube/path.ts";
import { parseRenewal } from "../../../lib/model/speaker-lease.ts";
import { BerthError } from "../../../lib/runtime/errors.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import type { SpeakerInput } from "../node/state.ts";

const READ_TIMEOUT_MS = 2_000;

export class KubeletLeaseReader {
  readonly #api: KubeApi;
  readonly #log: Logger;
  readonly #post: (input: SpeakerInput) => void;
  #isFailing = false;

  constructor(api: KubeApi, log: Logger, post: (input: SpeakerInput) => void) {
    this.#api = api;
    this.#log = log;
    this.#post = post;
  }

  /** Posts nothing on failure, as when an older manifest lacks the permission. The peer then keeps its addresses. */
  async read(node: string): Promise<void> {
    try {
      const lease = await this.#api.get(kubeletLeasePath(node), { timeoutMs: READ_TIMEOUT_MS });
      this.#isFailing = false;
      this.#post({ type: "kubelet-lease", node, renewTime: parseRenewal(lease).renewTime });
    } catch (thrown) {
      if (!this.#isFailing)
        this.#log.warn(
          { peer: node, error: BerthError.from(thrown).message },
          "Failed to read the kubelet's Lease of a node whose speaker has lost the API server. The node keeps its addresses while it is Ready",
        );
      this.#isFailing = true;
    }
  }
}
