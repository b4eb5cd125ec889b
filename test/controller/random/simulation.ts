/**
 * Drives a random run. Controllers crash, overlap and have stale caches while pools are edited and deleted, Services
 * share addresses and change their requests, foreign hosts use addresses, and etcd is restored.
 */
import { setImmediate as settled } from "node:timers/promises";
import type { JsonObject } from "../../../lib/model/decode.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { pick, randomBelow } from "../crash/random-choice.ts";
import { ControllerProcess } from "../crash/simulation.ts";
import {
  BERTH,
  CORE,
  create,
  listVipEntries,
  NAMESPACES,
  POOL_RANGES,
  POOLS,
  patch,
  QUOTAS,
  type RandomRun,
  services,
  vips,
} from "./cluster.ts";
import { AllocationChecker } from "./pool-rule-checks.ts";
import { userActs } from "./user.ts";

const SETTLE_STEPS_MAX = 60_000;
/** Access rules for pools. Repeating an entry makes it more likely to be chosen. */
const ACCESS_RULES = [
  { namespaceSelector: null, serviceSelector: null },
  { namespaceSelector: null, serviceSelector: null },
  { namespaceSelector: { matchLabels: { team: "a" } }, serviceSelector: null },
  { namespaceSelector: null, serviceSelector: { matchLabels: { expose: "public" } } },
  { namespaceSelector: { matchLabels: { team: "a" } }, serviceSelector: { matchLabels: { expose: "public" } } },
];

/** Exclusions within the ranges that a pool can have. */
const EXCLUDED = [[], [], ["10.0.0.3-10.0.0.4"], ["10.0.0.2/32", "fd99::2/128"], ["10.0.0.9/32"]];
const INTERFACES = [[], ["eth0"], ["eth*", "bond0"]];

/** Performs a random administrator action on pools, nodes or VirtualIPs. */
function adminActs(run: RandomRun): void {
  const name = pick(run, POOLS) ?? "";
  const exists = run.api.get("ippools", name) !== undefined;
  const path = `${BERTH}/ippools/${name}`;
  const editPool = (): void => {
    const spec = {
      addresses: pick(run, POOL_RANGES) ?? [],
      priority: pick(run, [1, 2, null]),
      quota: pick(run, [null, null, ...QUOTAS]),
      sharing: pick(run, ["SameNamespace", "AcrossNamespaces"]),
      autoAssign: pick(run, [true, true, false]),
      excluded: pick(run, EXCLUDED) ?? [],
      avoidBuggyIPs: pick(run, [true, false]),
      l2: { interfaces: pick(run, INTERFACES) ?? [] },
      ...pick(run, ACCESS_RULES),
    };
    if (exists) patch(run, path, { spec });
    else create(run, `${BERTH}/ippools`, { metadata: { name }, spec: withoutNull(spec) });
  };
  const changes: readonly (() => void)[] = [
    editPool,
    editPool,
    () => {
      if (exists && name !== "first") run.api.call({ verb: "delete", path });
    },
    () => {
      const address = pick(run, ["10.0.0.2", "192.168.0.1", "fd99::2"]);
      patch(run, `${CORE}/nodes/n1/status`, { status: { addresses: [{ type: "InternalIP", address }] } });
    },
    () => {
      const labels = { team: pick(run, ["a", "a", "b"]) };
      patch(run, `${CORE}/namespaces/${pick(run, NAMESPACES)}`, { metadata: { labels } });
    },
    () => editVipByHand(run),
  ];
  pick(run, changes)?.();
}

/** Deletes or rewrites a VirtualIP by hand. */
function editVipByHand(run: RandomRun): void {
  const vip = pick(run, vips(run));
  if (vip === undefined) return;
  const path = `${BERTH}/virtualips/${vip.meta.name}`;
  const owners = services(run).filter((service) => vip.services.some((one) => one.uid === service.meta.uid));
  const isPublished = owners.some((service) => service.ingress.some((entry) => entry.ip === vip.address));
  run.disruptedAtStep = run.steps;
  const isKnown = run.hasSingleLeader || (isPublished && run.processes.every((process) => process.lag() === 0));
  // Otherwise one of two overlapping controllers could release an address that the other is about to publish (see
  // crash.test.ts).
  const draw = run.random();
  if (draw < 0.4 && isKnown) run.api.call({ verb: "delete", path });
  else if (draw < 0.8) patch(run, path, { spec: { services: [], pool: "nowhere" } });
  else patch(run, path, { spec: corruptedSpec(run, vip) });
}

/**
 * Returns a patch that corrupts the display fields, and sets the recorded renumber values to plausible ones or removes
 * them.
 */
function corruptedSpec(run: RandomRun, { services: named }: VirtualIP): JsonObject {
  const marked = named.map((one) => ({ ...one, renumber: pick(run, ["evil", "7", undefined]) }));
  return { usedBy: "nobody/else", services: JSON.parse(JSON.stringify(marked)) };
}

/**
 * Simulates a speaker: takes over addresses without a holder, records withdrawals, and sometimes reports foreign hosts.
 */
function speakerActs(run: RandomRun, findsForeignHosts = true): void {
  const vip = pick(run, vips(run));
  if (vip === undefined) return;
  const { node = "", epoch = 0 } = vip.holder ?? {};
  const leaving = vip.meta.deletionTimestamp !== undefined;
  if (findsForeignHosts && vip.holder === undefined && !leaving && run.random() < 0.1) {
    reportConflict(run, vip, "True");
    return;
  }
  const wanted = leaving || vip.services.length === 0 ? "" : "n1";
  if (node !== wanted) patchVipStatus(run, vip, { holder: { node: wanted, epoch: epoch + 1 } });
}

function reportConflict(run: RandomRun, vip: VirtualIP, status: "True" | "False"): void {
  const message = `02:00:00:00:00:0${randomBelow(run, 3)}, a host outside the cluster, replies for ${vip.address}`;
  patchVipStatus(run, vip, { conditions: [{ type: "Conflict", status, reason: "ForeignHost", message }] });
}

function patchVipStatus(run: RandomRun, vip: VirtualIP, status: JsonObject): void {
  patch(run, `${BERTH}/virtualips/${vip.meta.name}/status`, { status });
}

/** Takes an etcd backup, or restores it and so discards everything since. */
function backUpOrRestoreEtcd(run: RandomRun): void {
  if (run.snapshot === undefined || run.random() < 0.7) {
    run.snapshot = run.api.snapshot();
    return;
  }
  const before = listVipEntries(run);
  run.api.restore(run.snapshot, run.random() < 0.5 ? "go on" : "go back");
  for (const one of before) run.lost.add(one);
  run.restores += 1;
  run.disruptedAtStep = run.steps;
  run.disruptedBeforeEvent = run.api.events.length;
  for (const process of run.processes) {
    process.rolledBack();
    // Either undelivered watch events are lost, or they are delivered and followed by the restored state.
    if (run.random() < 0.5) process.relist();
    run.deliveries += 1;
  }
}

export function crashOrAddController(run: RandomRun): void {
  const alive = run.processes.filter((process) => !process.dead);
  if (run.hasSingleLeader || alive.length > 1 || run.random() < 0.3) pick(run, alive)?.die();
  run.processes = run.processes.filter((process) => !process.dead);
  if (run.processes.length < 2) run.processes.push(start(run));
}

function start(run: RandomRun): ControllerProcess {
  const process = new ControllerProcess(run.api, () => run.now, run.random);
  run.allocationCheckers.set(process, new AllocationChecker(run, process));
  return process;
}

/** Advances the simulation by one step. */
export async function step(run: RandomRun, withFaults: boolean): Promise<void> {
  run.now += randomBelow(run, 5);
  run.steps += 1;
  for (const process of run.processes) run.allocationCheckers.get(process)?.update();
  const process = pick(run, run.processes);
  const draw = randomBelow(run, withFaults ? 100 : 80);
  if (draw < 25) run.deliveries += 1;
  if (draw < 25) process?.deliver();
  else if (draw < 45) process?.work();
  else if (draw < 75 && process !== undefined) process.proceed(randomBelow(run, Math.max(1, process.pending.length)));
  else if (draw < 80) speakerActs(run, withFaults);
  else if (draw < 91) userActs(run);
  else if (draw < 96) adminActs(run);
  else if (draw < 97) backUpOrRestoreEtcd(run);
  else crashOrAddController(run);
  await settled();
}

/** Makes one change to a settled cluster, usually one that unblocks a pending Service without freeing an address. */
export function edit(run: RandomRun): void {
  const draw = randomBelow(run, 10);
  if (draw < 3) userActs(run);
  else if (draw < 5) adminActs(run);
  else if (draw < 8) reorder(run);
  else conflictActs(run);
}

/** Gives another pool precedence, so that it takes over overlapping addresses. The quotas are small. */
function reorder(run: RandomRun): void {
  const name = pick(run, POOLS) ?? "";
  if (run.api.get("ippools", name) === undefined) return;
  const spec = {
    addresses: pick(run, POOL_RANGES) ?? [],
    priority: pick(run, [1, 2, null]),
    quota: pick(run, [1, 1, 2]),
  };
  patch(run, `${BERTH}/ippools/${name}`, { spec });
}

/** Makes a foreign host start or stop using an address. */
function conflictActs(run: RandomRun): void {
  const vip = pick(run, vips(run));
  if (vip === undefined) return;
  const exists = vip.conditions.some(({ type, status }) => type === "Conflict" && status === "True");
  reportConflict(run, vip, exists ? "False" : "True");
}

/**
 * Runs one controller without faults until the cluster converges. A "new" controller reconciles every Service at
 * startup. The "last" survivor continues from its current state, which exposes missed wake-ups.
 */
export async function settle(run: RandomRun, leader: "new" | "last", onStep: () => void): Promise<void> {
  const last = leader === "last" ? run.processes.findLast(({ dead }) => !dead) : undefined;
  for (const one of run.processes) if (one !== last) one.die();
  const process = last ?? start(run);
  run.processes = [process];
  let quiet = 0;
  // Continue until the last quarantined address is free again.
  for (let steps = 0; quiet < 120 || vips(run).some((vip) => vip.quarantine !== undefined); steps++) {
    if (steps > SETTLE_STEPS_MAX) throw new Error("the controller does not converge");
    const before = run.api.events.length;
    await step(run, false);
    onStep();
    const idle = process.idle && before === run.api.events.length;
    quiet = idle ? quiet + 1 : 0;
    if (!idle) continue;
    run.now += quiet < 120 ? 1_200 : 600_000;
    if (quiet % 20 === 0) process.sweep();
  }
}

function withoutNull(spec: JsonObject): JsonObject {
  return Object.fromEntries(Object.entries(spec).filter(([, value]) => value !== null));
}
