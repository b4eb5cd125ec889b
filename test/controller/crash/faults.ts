/** Faults that a test can inject at any write of the controller. */
import { setImmediate as settled } from "node:timers/promises";
import type { Snapshot } from "../../lib/kube/memory-api.ts";
import type { TestCluster } from "../scenarios/test-cluster.ts";

/** The state of the scenario when the write is about to be sent. */
export interface FaultContext {
  readonly scene: TestCluster;
  /** A snapshot of etcd before each controller write since the last user action, including this write. Oldest first. */
  readonly before: readonly Snapshot[];
}

export interface Fault {
  readonly name: string;
  /** True if several outcomes are valid, so the result may differ from a run without the fault. */
  readonly isOpen?: boolean;
  /** Injects the fault. Returns "done" if the fault has already dealt with the write. */
  readonly strike: (moment: FaultContext) => Promise<"done" | "go on">;
}

/** The controller crashes, either before its write reaches the API server or before the response arrives. */
export function stopFault(when: "before" | "after"): Fault {
  return {
    name: `stopped ${when} the write`,
    strike: async ({ scene }) => {
      if (when === "after") scene.process.proceed(0);
      scene.restart();
      return "done";
    },
  };
}

export const STOP_FAULTS: readonly Fault[] = [stopFault("before"), stopFault("after")];

/** What happens to the old leader when it is replaced while its write is in flight. */
type Fate =
  | "is gone"
  /** Its connection was slow, so the write arrives after the new leader has acted. */
  | "writes late"
  /** It does not yet know that it lost leadership, and continues with its stale caches. */
  | "goes on";

/** Another controller takes over and acts before its watches deliver the last `missing` events. */
function overtaken(missing: number, fate: Fate): Fault {
  return {
    name: `a new leader is ${missing} events behind, the old leader ${fate}`,
    strike: async ({ scene }) => {
      const first = scene.process;
      scene.failOver(Math.max(0, scene.api.events.length - missing));
      await scene.process.runWithoutWatchEvents();
      if (fate === "writes late") {
        first.proceed(0);
        first.resign();
        first.proceed(0);
        await settled();
      }
      if (fate === "goes on") await first.runWithoutWatchEvents();
      first.die();
      return "done";
    },
  };
}

export const FAILOVER_FAULTS: readonly Fault[] = [0, 1, 2, 3].flatMap((missing) =>
  (["is gone", "writes late", "goes on"] as const).map((fate) => overtaken(missing, fate)),
);

export const CONFLICT_FAULTS: readonly Fault[] = [
  {
    name: "another client has written to the object",
    strike: async ({ scene }) => {
      const { verb = "", path = "" } = scene.process.next ?? {};
      if (verb === "create") return "go on";
      const body = { metadata: { annotations: { "example.com/touched": "yes" } } };
      scene.api.call({ verb: "patch", path: path.replace(/\/status$/, ""), body, patch: "merge" });
      return "go on";
    },
  },
  {
    name: "the write arrives twice and only the second response is received",
    strike: async ({ scene }) => {
      scene.process.sendTwice();
      return "go on";
    },
  },
];

/** The connection breaks, and the controller does not know whether its write was applied. */
export const CONNECTION_FAULTS: readonly Fault[] = ([false, true] as const).map((arrives) => ({
  name: `the connection breaks ${arrives ? "after" : "before"} the write arrives`,
  strike: async ({ scene }) => {
    if (arrives) scene.process.proceed(0);
    scene.process.cut();
    return "done";
  },
}));

/** Which controller continues after etcd is restored. */
type Survivor =
  | "another controller"
  /** Its connections break, as when the API server is stopped for the restore. */
  | "the same controller, cut off"
  /** Its next write is in flight during the restore and still arrives. */
  | "the same controller, in the middle of a pass";

/** The write completes. Then etcd is restored to its state `writes` writes earlier, and every watch restarts. */
function rolledBack(writes: number, versions: "go on" | "go back", who: Survivor): Fault {
  return {
    name: `etcd is restored to ${writes} writes earlier, resource versions ${versions}, ${who}`,
    isOpen: who === "the same controller, in the middle of a pass",
    strike: async ({ scene, before }) => {
      const { process } = scene;
      process.proceed(0);
      process.proceed(0);
      await settled();
      const snapshot = before[Math.max(0, before.length - writes)];
      if (snapshot === undefined) throw new Error("nothing to go back to");
      scene.api.restore(snapshot, versions);
      if (who === "another controller") {
        scene.restart();
        return "done";
      }
      if (who === "the same controller, cut off") process.cut();
      process.rolledBack();
      process.relist();
      return "done";
    },
  };
}

export const ETCD_RESTORE_FAULTS: readonly Fault[] = [1, 2, 3, 4].flatMap((writes) =>
  (["go on", "go back"] as const).flatMap((versions) =>
    (
      ["another controller", "the same controller, cut off", "the same controller, in the middle of a pass"] as const
    ).map((who) => rolledBack(writes, versions, who)),
  ),
);

/**
 * Injects the fault at write number `write`. Call `acts` on each user action, so that a restore never goes back beyond
 * it.
 */
export function injectFault(scene: TestCluster, write: number, { strike }: Fault): { readonly acts: () => void } {
  let before: readonly Snapshot[] = [];
  scene.atWrite = async (number) => {
    before = [...before, scene.api.snapshot()];
    if (number !== write) return "go on";
    scene.atWrite = undefined;
    return strike({ scene, before });
  };
  return {
    acts: () => {
      before = [];
    },
  };
}
