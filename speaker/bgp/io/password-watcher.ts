/**
 * Watches the Secrets that this node's BGPPeers name. Each has its own watch with a field selector, because only then can
 * a Role restrict the speaker to certain Secrets.
 */
import type { Informer, KubeApi } from "../../../lib/kube/api.ts";
import { isForbidden } from "../../../lib/kube/errors.ts";
import { createInformer, type InformerDeps } from "../../../lib/kube/informer.ts";
import { apiPath } from "../../../lib/kube/path.ts";
import type { BGPPeer } from "../../../lib/model/bgp/peer.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { fail, type Result } from "../../../lib/runtime/result.ts";
import { systemScheduler } from "../../../lib/runtime/scheduler.ts";
import {
  type PasswordState,
  parsePassword,
  type SecretName,
  type SecretProblem,
  secretForbidden,
  secretNotFound,
  secretPending,
  secretUnavailable,
} from "../passwords.ts";

/** How long `isLoading` waits for a slow Secret. */
const LOAD_TIMEOUT_MS = 2_000;

interface PasswordWatcherOptions {
  readonly api: KubeApi;
  readonly namespace: string;
  readonly deps: InformerDeps;
  readonly onChange: () => void;
}

export class PasswordWatcher {
  readonly #options: PasswordWatcherOptions;
  /** By the name of the Secret. */
  readonly #watches = new Map<string, SecretWatch>();
  #states: ReadonlyMap<string, PasswordState> = new Map();

  constructor(options: PasswordWatcherOptions) {
    this.#options = options;
  }

  get isLoading(): boolean {
    return this.#watches.values().some(({ isLoading }) => isLoading);
  }

  get informers(): readonly Informer<unknown>[] {
    return [...this.#watches.values()].map(({ informer }) => informer);
  }

  /**
   * Watches exactly these peers' Secrets, and returns their passwords by the name of the peer. A peer keeps its last
   * password while its Secret is unusable, even after it has been pointed to another Secret.
   */
  update(peers: readonly BGPPeer[]): ReadonlyMap<string, PasswordState> {
    for (const [name, { informer }] of this.#watches) {
      if (peers.some(({ passwordSecret }) => passwordSecret === name)) continue;
      informer.stop();
      this.#watches.delete(name);
    }
    const states = new Map<string, PasswordState>();
    for (const { meta, passwordSecret: name } of peers) {
      if (name === undefined) continue;
      const watch = this.#watches.get(name) ?? new SecretWatch(name, this.#options);
      this.#watches.set(name, watch);
      const result = watch.read();
      const last = this.#states.get(meta.name);
      const problem = result.ok ? undefined : result.reason;
      if (problem !== undefined && problem.reason !== "Connecting" && problem.message !== last?.problem?.message)
        this.#options.deps.log.warn({ peer: meta.name }, `Failed to read the BGP password: ${problem.message}`);
      states.set(meta.name, { password: result.ok ? result.value : last?.password, problem });
    }
    this.#states = states;
    return states;
  }
}

class SecretWatch {
  readonly informer: Informer<Result<string, SecretProblem>>;
  readonly #secret: SecretName;
  #lastList: "none" | "succeeded" | "forbidden" | "failed" = "none";
  #isOverdue = false;

  constructor(name: string, { api, namespace, deps, onChange }: PasswordWatcherOptions) {
    this.#secret = { namespace, name };
    // An informer does not report why a list failed, so this observes its requests.
    const get: KubeApi["get"] = async (path, options) => {
      try {
        const response = await api.get(path, options);
        this.#lastList = "succeeded";
        return response;
      } catch (thrown) {
        this.#lastList = isForbidden(thrown) ? "forbidden" : "failed";
        throw thrown;
      } finally {
        onChange();
      }
    };
    this.informer = createInformer(
      { ...api, get, watch: api.watch.bind(api) },
      {
        path: apiPath("v1", "secrets", { namespace }),
        query: { fieldSelector: `metadata.name=${name}` },
        parse: (raw) => parsePassword(raw, this.#secret),
        onChange,
        onSynced: onChange,
      },
      // Without the permission, the informer would log every retry.
      { ...deps, log: silentLogger },
    );
    this.informer.start();
    (deps.scheduler ?? systemScheduler).after(LOAD_TIMEOUT_MS, () => {
      this.#isOverdue = true;
      onChange();
    });
  }

  get isLoading(): boolean {
    return this.#lastList === "none" && !this.#isOverdue;
  }

  /** During an API outage, the cached Secret stays valid. */
  read(): Result<string, SecretProblem> {
    if (this.#lastList === "forbidden") return fail(secretForbidden(this.#secret));
    if (this.informer.synced) return this.informer.list()[0] ?? fail(secretNotFound(this.#secret));
    return fail(this.#lastList === "failed" ? secretUnavailable(this.#secret) : secretPending(this.#secret));
  }
}
