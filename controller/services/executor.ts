/**
 * Executes the plan for one Service. The objects that the API server returns go into the controller's cache, so that
 * the next plan starts from them.
 */

import type { KubeApi } from "../../lib/kube/api.ts";
import { findCondition } from "../../lib/model/conditions.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import { assertNever, BerthError } from "../../lib/runtime/errors.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import type { Observation } from "../cluster/cluster-state.ts";
import { createVip, deleteVip, readPool, readService, readVip, updateVip, writeService } from "../cluster/writes.ts";
import { serviceWarning, type Warning } from "../events/warning.ts";
import { ASSIGNED_CONDITION } from "../ipam/allocation/published.ts";
import type { Effect, ObjectVersion } from "../ipam/assignment/effects.ts";
import { addressCollisions, writes } from "../metrics.ts";
import { reportRelease } from "../vips/reconciler.ts";

export interface ExecutorDeps {
  readonly api: KubeApi;
  readonly clock: Clock;
  readonly log: Logger;
  /** Checked before every write. A process that is no longer the leader stops writing. */
  isLeader(): boolean;
  /**
   * Whether etcd was restored from a backup since the plan was made. The restore may have undone the plan's earlier
   * writes, so an address that they assigned may have another owner by now.
   */
  isOutdated(): boolean;
  /** Stores an object that a write or read returned in the controller's cache, without waiting for its watch event. */
  observe(object: Observation): void;
  warn(warning: Warning): void;
}

/** For about a second after a CRD changes, open watches still drop the new field. A restart discards what they saw. */
const OUTDATED_CRD = {
  reason: "OutdatedCRD",
  message:
    "The leased address is not assigned, because CRD virtualips.berth.dev lacks spec.dhcp. Apply the CRDs of this version, and then restart the controller",
};

/** "replan": the plan was based on outdated state. Any newer object has been passed to `observe`. */
type ExecutionResult = "done" | "replan" | "not-leader";

/** Runs the effects until one fails. Rejects with the API error if planning again at once would not help. */
export async function executePlan(
  deps: ExecutorDeps,
  key: string,
  service: Service | undefined,
  effects: readonly Effect[],
): Promise<ExecutionResult> {
  let current = service;
  for (const effect of effects) {
    if (!deps.isLeader()) return "not-leader";
    if (deps.isOutdated()) return "replan";
    if (effect.type === "warn") {
      if (current !== undefined) deps.warn(serviceWarning(current, effect));
      continue;
    }
    try {
      const result = await withWriteMetric(effect.type, () => executeEffect(deps, key, current, effect));
      if (result === "replan") return "replan";
      if (result !== "done") current = result;
    } catch (thrown) {
      if (current !== undefined && BerthError.from(thrown).message.includes('unknown field "spec.dhcp"'))
        deps.warn(serviceWarning(current, OUTDATED_CRD));
      throw thrown;
    }
  }
  return "done";
}

/** A write to the Service returns the updated Service instead of "done", for use by the remaining effects. */
type EffectResult = "done" | "replan" | Service;

async function executeEffect(
  deps: ExecutorDeps,
  key: string,
  current: Service | undefined,
  effect: Exclude<Effect, { type: "warn" }>,
): Promise<EffectResult> {
  const { api, observe } = deps;
  switch (effect.type) {
    case "create-vip":
      return replanIfVipExists(deps, effect.name, async () => {
        observe({ type: "vip", name: effect.name, vip: await createVip(api, effect) });
      });
    case "update-vip":
      return replanIfVipChanged(deps, effect, async () => {
        observe({ type: "vip", name: effect.name, vip: await updateVip(api, effect) });
      });
    case "delete-vip":
      return replanIfVipChanged(deps, effect, async () => {
        await deleteVip(api, effect);
        // The address becomes free when the watch confirms the deletion.
        reportRelease(deps.log, effect.address, "released");
      });
    case "confirm-service":
      return confirmService(deps, key, current);
    case "confirm-prefix":
      return (await readPool(api, effect.pool))?.status.ipv6Prefix === effect.prefix ? "done" : "replan";
    case "write-service": {
      if (current === undefined) throw new BerthError("internal", `cannot update Service ${key}: not found`);
      const target = current;
      return replanIfServiceChanged(deps, key, async () => {
        const written = await writeService(api, target, effect, deps.clock.wallMs());
        observe({ type: "service", key, service: written });
        logStatusWrite(deps.log, written);
        return written;
      });
    }
    default:
      return assertNever(effect);
  }
}

/**
 * A 409 on creation means that the address is taken. Reads the existing VirtualIP so that the next plan knows its
 * owner.
 */
async function replanIfVipExists(deps: ExecutorDeps, name: string, create: () => Promise<void>): Promise<EffectResult> {
  try {
    await create();
    return "done";
  } catch (thrown) {
    if (BerthError.from(thrown).code !== "conflict") throw thrown;
    addressCollisions.inc({});
    deps.observe({ type: "vip", name, vip: await readVip(deps.api, name) });
    return "replan";
  }
}

/**
 * If the VirtualIP changed or was deleted since the plan was made, reads it again and discards the plan. The API server
 * returns 422 both for a failed JSON patch test and for an invalid spec. If the resourceVersion is unchanged, the spec
 * was invalid, and the error is rethrown.
 */
async function replanIfVipChanged(
  deps: ExecutorDeps,
  effect: ObjectVersion,
  write: () => Promise<void>,
): Promise<EffectResult> {
  try {
    await write();
    return "done";
  } catch (thrown) {
    const { code } = BerthError.from(thrown);
    if (code !== "conflict" && code !== "not-found" && code !== "api-refused") throw thrown;
    const vip = await readVip(deps.api, effect.name);
    if (vip?.meta.uid === effect.uid && vip.meta.resourceVersion === effect.resourceVersion) throw thrown;
    deps.observe({ type: "vip", name: effect.name, vip });
    return "replan";
  }
}

/** If the Service changed or was deleted since the plan was made, reads it again and discards the plan. */
async function replanIfServiceChanged(
  deps: ExecutorDeps,
  key: string,
  write: () => Promise<Service>,
): Promise<EffectResult> {
  try {
    return await write();
  } catch (thrown) {
    const { code } = BerthError.from(thrown);
    if (code !== "conflict" && code !== "not-found") throw thrown;
    deps.observe({ type: "service", key, service: await readService(deps.api, splitKey(key)) });
    return "replan";
  }
}

/**
 * Reads the Service from the API server and discards the plan if it has changed, so that a stale cache cannot cause an
 * address to be released.
 */
async function confirmService(deps: ExecutorDeps, key: string, expected: Service | undefined): Promise<EffectResult> {
  const found = await readService(deps.api, splitKey(key));
  if (found?.meta.resourceVersion === expected?.meta.resourceVersion) return "done";
  deps.observe({ type: "service", key, service: found });
  return "replan";
}

async function withWriteMetric(write: string, run: () => Promise<EffectResult>): Promise<EffectResult> {
  try {
    const result = await run();
    writes.inc({ write, result: result === "replan" ? "refused" : "ok" });
    return result;
  } catch (thrown) {
    writes.inc({ write, result: BerthError.from(thrown).code });
    throw thrown;
  }
}

function splitKey(key: string): { readonly namespace: string; readonly name: string } {
  const [namespace = "", name = ""] = key.split("/");
  return { namespace, name };
}

/** Logs assignments and releases. Any other status write reports a problem, which is logged when its warning is sent. */
function logStatusWrite(log: Logger, { meta, ingress, conditions }: Service): void {
  const condition = findCondition(conditions, ASSIGNED_CONDITION);
  if (condition !== undefined && condition.reason !== "Assigned") return;
  const fields = { service: serviceKey(meta), addresses: ingress.map(({ ip }) => ip) };
  if (condition === undefined) log.info({ ...fields, reason: "released" }, "Service is no longer managed by Berth");
  else log.info({ ...fields, reason: condition.reason }, condition.message);
}
