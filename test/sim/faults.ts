/**
 * The faults that the simulation can inject, and random schedules of them. Each fault starts and ends by itself, and
 * several may overlap.
 */

import { powerOff, reboot, rebootSwitch, stopK3s } from "./node-faults.ts";
import { stallRepeatedly } from "./random/stalls.ts";
import type { Cluster } from "./world/cluster.ts";

export const FAULTS = [
  "crash",
  "power",
  "crash-and-restart",
  "freeze",
  "cut-off",
  "api-down",
  "unplug",
  "partition",
  "sigterm",
  "rolling-update",
  "pause",
  "dead-port",
  "mute",
  "lossy",
  "slow-api",
  "stuck-main",
  "deaf",
  "one-way",
  "disorder",
  "lagging-api",
  "roll-back",
  "clock-jump",
  "stalls",
  "no-proxy-rules",
  "api-errors",
  "etcd-full",
  "k3s-stop",
  "reboot",
  "switch-reboot",
] as const;

/** Longer than the interval between invariant checks, even with hundreds of addresses. */
const CHECK_DELAY_MS = 1;
/** The maximum age of a restored etcd backup. */
const ROLL_BACK_MS = 30_000;

export type Fault = (typeof FAULTS)[number];

/** "no-proxy-rules" is a variant of "cut-off", and takes the place of every second one. */
const DRAWN_FAULTS = FAULTS.filter((fault) => fault !== "no-proxy-rules");

export interface FaultSchedule {
  /** Printed in the report of a failing seed. */
  readonly lines: readonly string[];
  /** The time from now until the last fault ends. */
  readonly endsMs: number;
  /** Whether the cluster may be healed before the faults end. A pending etcd restore would break it again. */
  readonly canBeHealed: boolean;
}

/** Schedules random faults over the next `forMs`. */
export function planFaults(cluster: Cluster, forMs: number, count: number): FaultSchedule {
  const planned: string[] = [];
  let endsMs = 0;
  let canBeHealed = true;
  for (let index = 0; index < count; index++) {
    const drawn = pick(cluster, DRAWN_FAULTS);
    if (drawn === "roll-back") canBeHealed = false;
    const node = pick(cluster, cluster.activeNodes);
    const atMs = Math.round(cluster.random() * forMs);
    const lengthMs = Math.round(durationMs(cluster));
    const fault = drawn === "cut-off" && lengthMs % 2 === 1 ? "no-proxy-rules" : drawn;
    endsMs = Math.max(endsMs, atMs + lengthMs);
    planned.push(`${Math.round(cluster.timeline.now) + atMs} ms: ${fault} of ${node} for ${lengthMs} ms`);
    cluster.timeline.after(atMs, () => injectFault(cluster, fault, node, lengthMs));
  }
  const lines = planned.sort((left, right) => Number.parseInt(left, 10) - Number.parseInt(right, 10));
  return { lines, endsMs, canBeHealed };
}

/** A mix of brief faults, faults that outlast a Lease, and faults long enough for the Node to turn NotReady. */
function durationMs(cluster: Cluster): number {
  const kind = cluster.random();
  if (kind < 0.45) return cluster.random() * 2_000;
  return kind < 0.85 ? cluster.random() * 20_000 : 50_000 + cluster.random() * 20_000;
}

/** Injects a fault and returns the function that clears it. */
type FaultInjector = (cluster: Cluster, node: string, lengthMs: number) => () => void;

const INJECTORS: Readonly<Record<Fault, FaultInjector>> = {
  stalls: stallRepeatedly,
  pause: (cluster, node) => {
    cluster.pause(node);
    return () => cluster.resume(node);
  },
  "dead-port": (cluster, node) => {
    cluster.network.mute.add(node);
    cluster.network.deaf.add(node);
    return () => {
      cluster.network.mute.delete(node);
      cluster.network.deaf.delete(node);
    };
  },
  mute: (cluster, node) => {
    cluster.network.mute.add(node);
    return () => cluster.network.mute.delete(node);
  },
  lossy: (cluster) => {
    cluster.network.loss = 0.2;
    return () => {
      cluster.network.loss = 0;
    };
  },
  "stuck-main": (cluster, node) => {
    const stuck = [...(cluster.processes.get(node) ?? [])];
    for (const process of stuck) process.stallMainThread();
    return () => {
      for (const process of stuck) process.thaw();
    };
  },
  deaf: (cluster, node) => {
    cluster.network.deaf.add(node);
    return () => cluster.network.deaf.delete(node);
  },
  "one-way": (cluster, node) => {
    const others = cluster.names.filter((name) => name !== node);
    const path = `${node}>${others.length === 0 ? node : pick(cluster, others)}`;
    cluster.network.blocked.add(path);
    return () => cluster.network.blocked.delete(path);
  },
  disorder: (cluster) => {
    cluster.network.duplicates = 0.1;
    cluster.network.delayMsMax = 15;
    return () => {
      cluster.network.duplicates = 0;
      cluster.network.delayMsMax = 0;
    };
  },
  "lagging-api": (cluster) => {
    cluster.api.laggingMs = 2_000;
    return () => {
      cluster.api.laggingMs = 0;
    };
  },
  // Restores an earlier etcd state. Either the API server is down for a while, or its connections survive the restore.
  "roll-back": (cluster) => {
    const { api, timeline } = cluster;
    // Go back past the last renewal of every speaker. A smaller restore shows in no resourceVersion, and is only
    // noticed when a node probes (see the API server scenarios).
    const renewed = [...api.leases.values()].map((lease) => Number(lease.meta.resourceVersion));
    // A backup from before the run has no VirtualIPs, and the simulation has no controller to create them again.
    const target = api.store.revisionAt(Math.max(0, timeline.now - cluster.random() * ROLL_BACK_MS));
    const revision = Math.min(target, ...renewed.map((version) => version - 1));
    const breaks = cluster.random() < 0.5;
    if (breaks) cluster.setApiUp(false);
    else api.rollBack(revision, false);
    return () => {
      if (!breaks) return;
      api.rollBack(revision, true);
      cluster.setApiUp(true);
    };
  },
  "clock-jump": (cluster, node) => {
    const clocks = cluster.clocks.get(node);
    if (clocks !== undefined) clocks.wallJumpMs += (cluster.random() - 0.5) * 2 * 3_600_000;
    return () => {};
  },
  "slow-api": (cluster) => {
    cluster.api.slowMs = 2_000;
    return () => {
      cluster.api.slowMs = 0;
    };
  },
  crash: (cluster, node) => {
    cluster.kill(node);
    return () => restart(cluster, node);
  },
  power: (cluster, node) => powerOff(cluster, node),
  "k3s-stop": (cluster, node) => stopK3s(cluster, node),
  reboot,
  "switch-reboot": (cluster, _, lengthMs) => rebootSwitch(cluster, lengthMs),
  "crash-and-restart": (cluster, node) => {
    const pod = cluster.podOf(node);
    cluster.kill(node);
    cluster.timeline.after(300, () => {
      if (!cluster.isUp(node)) cluster.start(node, pod);
    });
    return () => {};
  },
  freeze: (cluster, node) => {
    for (const process of cluster.processes.get(node) ?? []) process.freeze();
    return () => {
      for (const process of cluster.processes.get(node) ?? []) process.thaw();
    };
  },
  "cut-off": (cluster, node) => {
    cluster.setApiReachable(node, false);
    return () => cluster.setApiReachable(node, true);
  },
  "no-proxy-rules": (cluster, node) => {
    cluster.deleteProxyRules(node);
    return () => cluster.setApiReachable(node, true);
  },
  "api-down": (cluster) => {
    cluster.setApiUp(false);
    return () => cluster.setApiUp(true);
  },
  "api-errors": (cluster) => {
    cluster.setApiErrorShare(1);
    return () => cluster.setApiErrorShare(0);
  },
  "etcd-full": (cluster) => {
    cluster.api.isEtcdFull = true;
    return () => {
      cluster.api.isEtcdFull = false;
    };
  },
  unplug: (cluster, node) => {
    cluster.unplug(node);
    return () => cluster.plug(node);
  },
  partition: (cluster, node) => {
    cluster.network.sides.set(node, 1);
    return () => cluster.network.sides.delete(node);
  },
  sigterm: (cluster, node) => {
    for (const process of cluster.processes.get(node) ?? []) process.shutDown();
    return () => restart(cluster, node);
  },
  "rolling-update": (cluster, node) => {
    const old = cluster.processes.get(node) ?? [];
    cluster.start(node);
    cluster.timeline.after(6_000, () => {
      for (const process of old) process.shutDown();
    });
    return () => {};
  },
};

export function injectFault(cluster: Cluster, fault: Fault, node: string, lengthMs: number): void {
  const clear = INJECTORS[fault](cluster, node, lengthMs);
  // An empty event to check the invariants. With one speaker left, the next event may be hundreds of milliseconds away,
  // and a gap would be measured only from then.
  cluster.timeline.after(CHECK_DELAY_MS, () => {});
  cluster.timeline.after(lengthMs, clear);
}

function restart(cluster: Cluster, node: string): void {
  if (!cluster.isUp(node)) cluster.start(node);
}

function pick<T>(cluster: Cluster, from: readonly T[]): T {
  const found = from[Math.floor(cluster.random() * from.length)];
  if (found === undefined) throw new Error("nothing to choose from");
  return found;
}
