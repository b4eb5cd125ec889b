/** Faults that a test can inject at any write of the controller. */
import { setImmediate as settled } from "node:timers/promises";
import type { Snapshot } from "../../lib/kube/memory-api.ts";
import type { TestCluster } from "../scenarios/test-cluster.ts";

/** The state of the scenario when the write is about to be sent. */
interface FaultContext {
  readonly cluster: TestCluster;
  /** A snapshot of etcd before each controller write since the last user action, including this write. Oldest first. */
  readonly before: readonly Snapshot[];
}

export interface Fault {
  readonly name: string;
  /** True if several outcomes are valid, so the result may differ from a run without the fault. */
  readonly hasSeveralOutcomes?: boolean;
  /** Injects the fault. Returns "done" if the fault has already dealt with the write. */
  readonly inject: (context: FaultContext) => Promise<"done" | "go on">;
}

/** The controller crashes, either before its write reaches the API server or before the response arrives. */
export function stopFault(when: "before" | "after"): Fault {
  return {
    name: `stopped ${when} the write`,
    inject: async ({ cluster }) => {
      if (when === "after") cluster.process.proceed(0);
      cluster.restart();
      return "done";
    },
  };
}

export const STOP_FAULTS: readonly Fault[] = [stopFault("before"), stopFault("after")];

/** What happens to the old leader when it is replaced while its write is in flight. */
type OldLeaderBehaviour =
  | "is gone"
  /** Its connection was slow, so the write arrives after the new leader has acted. */
  | "writes late"
  /** It does not yet know that it lost leadership, and continues with its stale caches. */
  | "goes on";

/** Another controller takes over and acts before its watches deliver the last `missing` events. */
function failoverFault(missing: number, oldLeader: OldLeaderBehaviour): Fault {
  return {
    name: `a new leader is ${missing} events behind, the old leader ${oldLeader}`,
    inject: async ({ cluster }) => {
      const first = cluster.process;
      cluster.failOver(Math.max(0, cluster.api.events.length - missing));
      await cluster.process.runWithoutWatchEvents();
      if (oldLeader === "writes late") {
        first.proceed(0);
        first.resign();
        first.proceed(0);
        await settled();
      }
      if (oldLeader === "goes on") await first.runWithoutWatchEvents();
      first.die();
      return "done";
    },
  };
}

export const FAILOVER_FAULTS: readonly Fault[] = [0, 1, 2, 3].flatMap((missing) =>
  (["is gone", "writes late", "goes on"] as const).map((oldLeader) => failoverFault(missing, oldLeader)),
);

export const CONFLICT_FAULTS: readonly Fault[] = [
  {
    name: "another client has written to the object",
    inject: async ({ cluster }) => {
      const { verb = "", path = "" } = cluster.process.next ?? {};
      if (verb === "create") return "go on";
      const body = { metadata: { annotations: { "example.com/touched": "yes" } } };
      cluster.api.call({ verb: "patch", path: path.replace(/\/status$/, ""), body, patch: "merge" });
      return "go on";
    },
  },
  {
    name: "the write arrives twice and only the second response is received",
    inject: async ({ cluster }) => {
      cluster.process.sendTwice();
      return "go on";
    },
  },
];

/** The connection breaks, and the controller does not know whether its write was applied. */
export const CONNECTION_FAULTS: readonly Fault[] = ([false, true] as const).map((arrives) => ({
  name: `the connection breaks ${arrives ? "after" : "before"} the write arrives`,
  inject: async ({ cluster }) => {
    if (arrives) cluster.process.proceed(0);
    cluster.process.cut();
    return "done";
  },
}));

/** Which controller continues after etcd is restored. */
type Survivor =
  | "another controller"
  /** Its connections break, as when the API server is stopped for the restore. */
  | "the same controller, cut off"
  /** Its next write is in flight during the restore and still arrives. */
  | "the same controller, in the middle of a reconcile";

/** The write completes. Then etcd is restored to its state `writes` writes earlier, and every watch restarts. */
function rolledBack(writes: number, versions: "go on" | "go back", survivor: Survivor): Fault {
  return {
    name: `etcd is restored to ${writes} writes earlier, resource versions ${versions}, ${survivor}`,
    hasSeveralOutcomes: survivor === "the same controller, in the middle of a reconcile",
    inject: async ({ cluster, before }) => {
      const { process } = cluster;
      process.proceed(0);
      process.proceed(0);
      await settled();
      const snapshot = before[Math.max(0, before.length - writes)];
      if (snapshot === undefined) throw new Error("no snapshot to restore");
      cluster.api.restore(snapshot, versions);
      if (survivor === "another controller") {
        cluster.restart();
        return "done";
      }
      if (survivor === "the same controller, cut off") process.cut();
      process.rolledBack();
      process.relist();
      return "done";
    },
  };
}

export const ETCD_RESTORE_FAULTS: readonly Fault[] = [1, 2, 3, 4].flatMap((writes) =>
  (["go on", "go back"] as const).flatMap((versions) =>
    (
      [
        "another controller",
        "the same controller, cut off",
        "the same controller, in the middle of a reconcile",
      ] as const
    ).map((survivor) => rolledBack(writes, versions, survivor)),
  ),
);

/**
 * Injects the fault at write number `write`. Call `onUserAction` on each user action, so that a restore never goes back beyond
 * it.
 */
export function injectFault(
  cluster: TestCluster,
  write: number,
  { inject }: Fault,
): { readonly onUserAction: () => void } {
  let before: readonly Snapshot[] = [];
  cluster.atWrite = async (number) => {
    before = [...before, cluster.api.snapshot()];
    if (number !== write) return "go on";
    cluster.atWrite = undefined;
    return inject({ cluster, before });
  };
  return {
    onUserAction: () => {
      before = [];
    },
  };
}
