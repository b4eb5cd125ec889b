/** The four informers of one speaker. Turns their changes into inputs for the speaker's loop. */
import type { ReflectorInput } from "../../../lib/kube/reflector-types.ts";
import type { SpeakerLease } from "../../../lib/model/speaker-lease.ts";
import { type Random, randomSeed } from "../../../lib/runtime/random.ts";
import type { SpeakerInput } from "../../../speaker/layer2/node/state.ts";
import type { SimApi } from "./api.ts";
import { SimInformer } from "./informer.ts";
import { KINDS, type Kind, type Objects } from "./store.ts";
import type { Time } from "./timeline.ts";

export interface InformersHooks {
  /** Runs the callback now, or when the process resumes. */
  readonly runOrDefer: (run: () => void) => void;
  readonly isRunning: () => boolean;
  readonly post: (input: SpeakerInput) => void;
  /** Called when this node's own Lease changes. */
  readonly onLease: (lease: SpeakerLease | undefined) => void;
}

export class SimInformers {
  readonly #byKind: { readonly [K in Kind]: SimInformer<K> };

  constructor(node: string, random: Random, api: SimApi, time: Time, hooks: InformersHooks) {
    let unsynced = KINDS.length;
    const onSynced = (): void => {
      unsynced -= 1;
      if (unsynced === 0) hooks.post({ type: "synced" });
    };
    const informer = <K extends Kind>(
      kind: K,
      onChange: (key: string, value: Objects[K] | undefined) => void,
    ): SimInformer<K> => {
      const created: SimInformer<K> = new SimInformer({ node, kind, seed: randomSeed(random) }, api, time, {
        runOrDefer: hooks.runOrDefer,
        isRunning: hooks.isRunning,
        onChange: (key) => onChange(key, created.get(key)),
        onSynced,
      });
      return created;
    };
    this.#byKind = {
      vips: informer("vips", (name, vip) => hooks.post({ type: "virtual-ip", name, vip })),
      leases: informer("leases", (leaseNode, lease) => {
        hooks.post({
          type: "lease",
          input: lease === undefined ? { type: "gone", node: leaseNode } : { type: "lease", lease },
        });
        if (leaseNode === node) hooks.onLease(lease);
      }),
      nodes: informer("nodes", (name, object) => hooks.post({ type: "node", name, node: object })),
      endpoints: informer("endpoints", (service, endpoints) => hooks.post({ type: "endpoints", service, endpoints })),
    };
  }

  input(input: ReflectorInput): void {
    for (const kind of KINDS) this.#byKind[kind].input(input);
  }

  relistIfStale(all: boolean): void {
    for (const kind of KINDS) if (all || kind === "leases") this.#byKind[kind].input({ type: "relist-if-stale" });
  }

  closeConnections(): void {
    for (const kind of KINDS) this.#byKind[kind].closeConnections();
  }

  stop(): void {
    for (const kind of KINDS) this.#byKind[kind].stop();
  }
}
