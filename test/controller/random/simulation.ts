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
const DRAWERS = [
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
function adminActs(wild: RandomRun): void {
  const name = pick(wild, POOLS) ?? "";
  const isThere = wild.api.get("ippools", name) !== undefined;
  const path = `${BERTH}/ippools/${name}`;
  const editPool = (): void => {
    const spec = {
      addresses: pick(wild, POOL_RANGES) ?? [],
      priority: pick(wild, [1, 2, null]),
      quota: pick(wild, [null, null, ...QUOTAS]),
      sharing: pick(wild, ["SameNamespace", "AcrossNamespaces"]),
      autoAssign: pick(wild, [true, true, false]),
      excluded: pick(wild, EXCLUDED) ?? [],
      avoidBuggyIPs: pick(wild, [true, false]),
      l2: { interfaces: pick(wild, INTERFACES) ?? [] },
      ...pick(wild, DRAWERS),
    };
    if (isThere) patch(wild, path, { spec });
    else create(wild, `${BERTH}/ippools`, { metadata: { name }, spec: withoutNull(spec) });
  };
  const changes: readonly (() => void)[] = [
    editPool,
    editPool,
    () => {
      if (isThere && name !== "first") wild.api.call({ verb: "delete", path });
    },
    () => {
      const address = pick(wild, ["10.0.0.2", "192.168.0.1", "fd99::2"]);
      patch(wild, `${CORE}/nodes/n1/status`, { status: { addresses: [{ type: "InternalIP", address }] } });
    },
    () => {
      const labels = { team: pick(wild, ["a", "a", "b"]) };
      patch(wild, `${CORE}/namespaces/${pick(wild, NAMESPACES)}`, { metadata: { labels } });
    },
    () => meddle(wild),
  ];
  pick(wild, changes)?.();
}

/** Deletes or rewrites a VirtualIP by hand. */
function meddle(wild: RandomRun): void {
  const vip = pick(wild, vips(wild));
  if (vip === undefined) return;
  const path = `${BERTH}/virtualips/${vip.meta.name}`;
  const owners = services(wild).filter((service) => vip.services.some((one) => one.uid === service.meta.uid));
  const isPublished = owners.some((service) => service.ingress.some((entry) => entry.ip === vip.address));
  wild.upsetAt = wild.steps;
  const isKnown = wild.isAlone || (isPublished && wild.processes.every((process) => process.lag() === 0));
  // Otherwise one of two overlapping controllers could release an address that the other is about to publish (see
  // crash.test.ts).
  const draw = wild.random();
  if (draw < 0.4 && isKnown) wild.api.call({ verb: "delete", path });
  else if (draw < 0.8) patch(wild, path, { spec: { services: [], pool: "nowhere" } });
  else patch(wild, path, { spec: misled(wild, vip) });
}

/**
 * Returns a patch that corrupts the display fields, and sets the recorded renumber values to plausible ones or removes
 * them.
 */
function misled(wild: RandomRun, { services: named }: VirtualIP): JsonObject {
  const marked = named.map((one) => ({ ...one, renumber: pick(wild, ["evil", "7", undefined]) }));
  return { usedBy: "nobody/else", services: JSON.parse(JSON.stringify(marked)) };
}

/**
 * Simulates a speaker: takes over addresses without a holder, records withdrawals, and sometimes reports foreign hosts.
 */
export function speakerActs(wild: RandomRun, hearing = true): void {
  const vip = pick(wild, vips(wild));
  if (vip === undefined) return;
  const { node = "", epoch = 0 } = vip.holder ?? {};
  const leaving = vip.meta.deletionTimestamp !== undefined;
  if (hearing && vip.holder === undefined && !leaving && wild.random() < 0.1) {
    tellConflict(wild, vip, "True");
    return;
  }
  const wanted = leaving || vip.services.length === 0 ? "" : "n1";
  if (node !== wanted) patchVipStatus(wild, vip, { holder: { node: wanted, epoch: epoch + 1 } });
}

function tellConflict(wild: RandomRun, vip: VirtualIP, status: "True" | "False"): void {
  const message = `02:00:00:00:00:0${randomBelow(wild, 3)}, a host outside the cluster, replies for ${vip.address}`;
  patchVipStatus(wild, vip, { conditions: [{ type: "Conflict", status, reason: "ForeignHost", message }] });
}

function patchVipStatus(wild: RandomRun, vip: VirtualIP, status: JsonObject): void {
  patch(wild, `${BERTH}/virtualips/${vip.meta.name}/status`, { status });
}

/** Takes an etcd backup, or restores it and so discards everything since. */
function storeActs(wild: RandomRun): void {
  if (wild.snapshot === undefined || wild.random() < 0.7) {
    wild.snapshot = wild.api.snapshot();
    return;
  }
  const before = listVipEntries(wild);
  wild.api.restore(wild.snapshot, wild.random() < 0.5 ? "go on" : "go back");
  for (const one of before) wild.lost.add(one);
  wild.rollbacks += 1;
  wild.upsetAt = wild.steps;
  wild.upsetBefore = wild.api.events.length;
  for (const process of wild.processes) {
    process.rolledBack();
    // Either undelivered watch events are lost, or they are delivered and followed by the restored state.
    if (wild.random() < 0.5) process.relist();
    wild.deliveries += 1;
  }
}

export function disturb(wild: RandomRun): void {
  const alive = wild.processes.filter((process) => !process.dead);
  if (wild.isAlone || alive.length > 1 || wild.random() < 0.3) pick(wild, alive)?.die();
  wild.processes = wild.processes.filter((process) => !process.dead);
  if (wild.processes.length < 2) wild.processes.push(start(wild));
}

function start(wild: RandomRun): ControllerProcess {
  const process = new ControllerProcess(wild.api, () => wild.now, wild.random);
  wild.witnesses.set(process, new AllocationChecker(wild, process));
  return process;
}

/** Advances the simulation by one step. */
export async function step(wild: RandomRun, isWild: boolean): Promise<void> {
  wild.now += randomBelow(wild, 5);
  wild.steps += 1;
  for (const process of wild.processes) wild.witnesses.get(process)?.look();
  const process = pick(wild, wild.processes);
  const draw = randomBelow(wild, isWild ? 100 : 80);
  if (draw < 25) wild.deliveries += 1;
  if (draw < 25) process?.deliver();
  else if (draw < 45) process?.work();
  else if (draw < 75 && process !== undefined) process.proceed(randomBelow(wild, Math.max(1, process.pending.length)));
  else if (draw < 80) speakerActs(wild, isWild);
  else if (draw < 91) userActs(wild);
  else if (draw < 96) adminActs(wild);
  else if (draw < 97) storeActs(wild);
  else disturb(wild);
  await settled();
}

/** Makes one change to a settled cluster, usually one that unblocks a pending Service without freeing an address. */
export function edit(wild: RandomRun): void {
  const draw = randomBelow(wild, 10);
  if (draw < 3) userActs(wild);
  else if (draw < 5) adminActs(wild);
  else if (draw < 8) reorder(wild);
  else conflictActs(wild);
}

/** Gives another pool precedence, so that it takes over overlapping addresses. The quotas are small. */
function reorder(wild: RandomRun): void {
  const name = pick(wild, POOLS) ?? "";
  if (wild.api.get("ippools", name) === undefined) return;
  const spec = {
    addresses: pick(wild, POOL_RANGES) ?? [],
    priority: pick(wild, [1, 2, null]),
    quota: pick(wild, [1, 1, 2]),
  };
  patch(wild, `${BERTH}/ippools/${name}`, { spec });
}

/** Makes a foreign host start or stop using an address. */
function conflictActs(wild: RandomRun): void {
  const vip = pick(wild, vips(wild));
  if (vip === undefined) return;
  const isThere = vip.conditions.some(({ type, status }) => type === "Conflict" && status === "True");
  tellConflict(wild, vip, isThere ? "False" : "True");
}

/**
 * Runs one controller without faults until the cluster converges. A "new" controller reconciles every Service at
 * startup. The "last" survivor continues from its current state, which exposes missed wake-ups.
 */
export async function settle(wild: RandomRun, who: "new" | "last", onStep: () => void): Promise<void> {
  const last = who === "last" ? wild.processes.findLast(({ dead }) => !dead) : undefined;
  for (const one of wild.processes) if (one !== last) one.die();
  const process = last ?? start(wild);
  wild.processes = [process];
  let quiet = 0;
  // Continue until the last quarantined address is free again.
  for (let steps = 0; quiet < 120 || vips(wild).some((vip) => vip.quarantine !== undefined); steps++) {
    if (steps > SETTLE_STEPS_MAX) throw new Error("the controller does not come to rest");
    const before = wild.api.events.length;
    await step(wild, false);
    onStep();
    const idle = process.idle && before === wild.api.events.length;
    quiet = idle ? quiet + 1 : 0;
    if (!idle) continue;
    wild.now += quiet < 120 ? 1_200 : 600_000;
    if (quiet % 20 === 0) process.sweep();
  }
}

function withoutNull(spec: JsonObject): JsonObject {
  return Object.fromEntries(Object.entries(spec).filter(([, value]) => value !== null));
}
