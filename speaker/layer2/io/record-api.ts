/**
 * The speaker's API calls for VirtualIPs: reading one, writing its holder record by compare-and-set, and writing its
 * conditions. Each function makes one request and takes no decisions.
 */
import type { KubeApi } from "../../../lib/kube/api.ts";
import { apiPath } from "../../../lib/kube/path.ts";
import { conditionJson, stampCondition } from "../../../lib/model/conditions.ts";
import type { Json } from "../../../lib/model/decode.ts";
import { API_VERSION } from "../../../lib/model/meta.ts";
import { holderJson, parseVirtualIP } from "../../../lib/model/virtual-ip.ts";
import { BerthError } from "../../../lib/runtime/errors.ts";
import type { Effect, ReadResult, WriteResult } from "../election/types.ts";

export type CompareAndSet = Extract<Effect, { type: "compare-and-set" }>;
type ConditionEffect = Extract<Effect, { type: "condition" }>;

/**
 * Reads confirm which node is the holder. A slower response is useless, because the speaker has stopped waiting for it
 * by then.
 */
const READ_TIMEOUT_MS = 2_000;
const WRITE_TIMEOUT_MS = 3_000;

interface RecordResponse<T> {
  readonly result: T;
  readonly error: BerthError | undefined;
}

/** Reads without a resourceVersion, to get the most recent version (Kubernetes API concepts, "Resource versions"). */
export async function readRecord(api: KubeApi, name: string): Promise<RecordResponse<ReadResult>> {
  try {
    const raw = await api.get(apiPath(API_VERSION, "virtualips", { name }), { timeoutMs: READ_TIMEOUT_MS });
    const vip = parseVirtualIP(raw);
    if (vip !== undefined) return { result: { kind: "found", vip }, error: undefined };
    return { result: { kind: "failed" }, error: new BerthError("bad-object", `VirtualIP ${name} cannot be read`) };
  } catch (thrown) {
    const error = BerthError.from(thrown);
    return { result: { kind: error.code === "not-found" ? "gone" : "failed" }, error };
  }
}

/**
 * Builds the JSON patch (RFC 6902) that writes the holder record. The API server applies the tests and the write
 * atomically.
 *
 * If a record exists, the patch tests the UID and the epoch, so that concurrent writes of conditions cause no conflict.
 * Without a record there is no epoch to test, and `test` cannot check that a field is absent, so the patch tests the
 * resourceVersion instead. That way two first writers cannot both succeed, and adding a whole `status` cannot erase one
 * that was written in the meantime.
 *
 * The CRD also rejects a lower epoch, another node under the same epoch, and removal of the record.
 */
export function compareAndSetPatch(effect: CompareAndSet, nowText: string): Json {
  const holder = holderJson({ ...effect.holder, since: nowText });
  const testUid = { op: "test", path: "/metadata/uid", value: effect.uid };
  if (effect.fromEpoch !== undefined) {
    const testEpoch = { op: "test", path: "/status/holder/epoch", value: effect.fromEpoch };
    return [testUid, testEpoch, { op: "replace", path: "/status/holder", value: holder }];
  }
  const testVersion = { op: "test", path: "/metadata/resourceVersion", value: effect.resourceVersion };
  const add = effect.hasNoStatus
    ? { op: "add", path: "/status", value: { holder } }
    : { op: "add", path: "/status/holder", value: holder };
  return [testUid, testVersion, add];
}

/**
 * The result is "refused" if the write certainly did not happen, and "unknown" if it may have. `nowText` is the current
 * time in RFC 3339 format.
 */
export async function writeRecord(
  api: KubeApi,
  effect: CompareAndSet,
  nowText: string,
): Promise<RecordResponse<WriteResult>> {
  const path = apiPath(API_VERSION, "virtualips", { name: effect.name, subresource: "status" });
  const options = { query: { fieldManager: "berth-speaker" }, timeoutMs: WRITE_TIMEOUT_MS };
  try {
    const vip = parseVirtualIP(await api.patch(path, "json", compareAndSetPatch(effect, nowText), options));
    if (vip !== undefined) return { result: { kind: "ok", vip }, error: undefined };
    return {
      result: { kind: "unknown" },
      error: new BerthError("bad-object", `VirtualIP ${effect.name} cannot be read`),
    };
  } catch (thrown) {
    const error = BerthError.from(thrown);
    const refused = error.code === "conflict" || error.code === "not-found" || error.code === "api-refused";
    return { result: { kind: refused ? "refused" : "unknown" }, error };
  }
}

/**
 * Sets a condition on the VirtualIP. Uses server-side apply with one field manager per condition type, so that writers
 * do not erase each other's conditions.
 */
export async function writeCondition(api: KubeApi, effect: ConditionEffect, wallMs: number): Promise<void> {
  const { name, uid, condition: desired } = effect;
  const condition = stampCondition(effect.conditions, desired, { wallMs, observedGeneration: undefined });
  const body = {
    apiVersion: API_VERSION,
    kind: "VirtualIP",
    // The UID makes the write fail on a recreated object of the same name (422, because a UID is immutable).
    metadata: { name, uid },
    status: { conditions: [conditionJson(condition)] },
  };
  const path = apiPath(API_VERSION, "virtualips", { name, subresource: "status" });
  await api.patch(path, "apply", body, { query: { fieldManager: conditionManager(desired.type), force: "true" } });
}

function conditionManager(type: string): string {
  return `berth-speaker-${type.toLowerCase()}`;
}
