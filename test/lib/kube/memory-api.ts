/**
 * An in-memory API server with the features that Berth's unit tests need: unique names, uid and resourceVersion
 * preconditions, finalizers, status subresources, merge and JSON patches, and restoring etcd. It keeps every event, so
 * each simulated cache can lag by any amount. test/e2e checks the behaviour against a real API server where the two
 * could differ.
 */

import type { KubeApi, PatchType, RequestOptions } from "../../../lib/kube/api.ts";
import { KubeError } from "../../../lib/kube/errors.ts";
import type { Json, JsonObject } from "../../../lib/model/decode.ts";
import { asInteger, asObject, asText, fields, items } from "../../../lib/model/decode.ts";

export interface StoredEvent {
  readonly resource: string;
  readonly key: string;
  /** Undefined if the object was deleted. */
  readonly object: Json | undefined;
}

export interface Snapshot {
  /** All stored objects, by `resource|key`. */
  readonly objects: ReadonlyMap<string, JsonObject>;
  readonly version: number;
}

type Call = {
  readonly verb: string;
  readonly path: string;
  readonly body?: Json | undefined;
  readonly patch?: string | undefined;
};

const AGE_START = Date.UTC(2026, 0, 1);

export class MemoryApi {
  readonly events: StoredEvent[] = [];
  readonly #objects = new Map<string, JsonObject>();
  /** Cached list results, and the event count at which they are valid. */
  readonly #lists = new Map<string, readonly JsonObject[]>();
  #listedAt = 0;
  #version = 100;
  #createdCount = 0;
  #latestSnapshot: Snapshot | undefined;

  /** Handles one request. Throws a KubeError as the real client would. */
  call({ verb, path, body, patch }: Call): Json {
    const where = parsePath(path);
    switch (verb) {
      case "get":
        return this.#need(where.id);
      case "create":
        return this.#create(where.resource, body);
      case "delete":
        return this.#delete(where, body);
      case "patch":
        return this.#store(where, this.#patched(where, patch ?? "", body ?? null));
      default:
        throw new KubeError("api-refused", `${verb} is not supported`, { status: 405 });
    }
  }

  read(path: string): Json {
    return this.call({ verb: "get", path });
  }

  has(path: string): boolean {
    return this.#objects.has(parsePath(path).id);
  }

  patch(path: string, type: PatchType, body: Json): Json {
    return this.call({ verb: "patch", path, body, patch: type });
  }

  delete(path: string): void {
    this.call({ verb: "delete", path });
  }

  list(resource: string): readonly JsonObject[] {
    // Every change adds an event, so the event count shows whether the cached lists are stale.
    if (this.#listedAt !== this.events.length) this.#lists.clear();
    this.#listedAt = this.events.length;
    const known = this.#lists.get(resource) ?? this.#sorted(resource);
    this.#lists.set(resource, known);
    return known;
  }

  #sorted(resource: string): readonly JsonObject[] {
    const all = [...this.#objects].filter(([id]) => id.startsWith(`${resource}|`));
    return all.sort(([left], [right]) => (left < right ? -1 : 1)).map(([, object]) => object);
  }

  get(resource: string, key: string): JsonObject | undefined {
    return this.#objects.get(`${resource}|${key}`);
  }

  snapshot(): Snapshot {
    this.#latestSnapshot = { objects: new Map(this.#objects), version: this.#version };
    return this.#latestSnapshot;
  }

  /**
   * Restores a snapshot, by default the latest. With "go on", resource versions keep increasing, as after a restore
   * with a bumped revision, and caches see only the differences. With "go back", versions are reused for different
   * content, and caches treat every object as new, as lib/kube does when a list is older than its cache.
   */
  restore(snapshot = this.#latestSnapshot, versions: "go on" | "go back" = "go back"): void {
    if (snapshot === undefined) throw new Error("no snapshot was taken");
    const { objects, version } = snapshot;
    const before = new Map(this.#objects);
    if (versions === "go back") this.#version = version;
    for (const id of new Set([...before.keys(), ...objects.keys()])) {
      const object = objects.get(id);
      if (versions === "go on" && before.get(id) === object) continue;
      const at = id.indexOf("|");
      const [resource, key] = [id.slice(0, at), id.slice(at + 1)];
      if (versions === "go on") this.#version++;
      if (object === undefined) this.#objects.delete(id);
      else this.#objects.set(id, object);
      this.events.push({ resource, key, object });
    }
  }

  #need(id: string): JsonObject {
    const object = this.#objects.get(id);
    if (object === undefined) throw new KubeError("not-found", `${id} not found`, { status: 404, reason: "NotFound" });
    return object;
  }

  #create(resource: string, body: Json | undefined): Json {
    const { status: _, ...rest } = fields(body);
    const meta = fields(rest["metadata"]);
    const key = keyOf(meta);
    const id = `${resource}|${key}`;
    if (this.#objects.has(id))
      throw new KubeError("conflict", `${id} exists`, { status: 409, reason: "AlreadyExists" });
    this.#createdCount++;
    const creationTimestamp = new Date(AGE_START + this.#createdCount * 1000).toISOString();
    const metadata = { creationTimestamp, ...meta, uid: `uid-${this.#createdCount}`, generation: 1 };
    return this.#put(resource, key, { ...rest, metadata });
  }

  #delete({ id, resource, key }: Where, body: Json | undefined): Json {
    const object = this.#need(id);
    const meta = fields(object["metadata"]);
    const wanted = fields(fields(body)["preconditions"]);
    for (const field of ["uid", "resourceVersion"]) {
      if (wanted[field] !== undefined && wanted[field] !== meta[field])
        throw new KubeError("conflict", `another ${field}`, { status: 409 });
    }
    if (items(meta["finalizers"]).length === 0) return this.#remove(resource, key, object);
    if (meta["deletionTimestamp"] !== undefined) return object;
    return this.#put(resource, key, { ...object, metadata: { ...meta, deletionTimestamp: "2026-02-01T00:00:00Z" } });
  }

  #patched({ id, subresource }: Where, patch: string, body: Json): JsonObject {
    const object = this.#need(id);
    if (patch === "json") return applyJsonPatch(object, items(body));
    const meta = fields(object["metadata"]);
    const sent = fields(fields(body)["metadata"]);
    if (sent["uid"] !== undefined && sent["uid"] !== meta["uid"])
      throw new KubeError("conflict", "uid", { status: 409 });
    if (sent["resourceVersion"] !== undefined && sent["resourceVersion"] !== meta["resourceVersion"]) {
      throw new KubeError("conflict", "the object has been modified", { status: 409 });
    }
    const merged = patch === "apply" ? applied(object, body) : fields(mergePatch(object, body));
    const metadata = { ...fields(merged["metadata"]), uid: meta["uid"] };
    // The status subresource accepts finalizers and status. The main resource accepts everything except status.
    return subresource === "status"
      ? { ...object, metadata, status: merged["status"] }
      : { ...merged, metadata, status: object["status"] };
  }

  #store({ resource, key }: Where, object: JsonObject): Json {
    const meta = fields(object["metadata"]);
    const before = this.#objects.get(`${resource}|${key}`);
    if (before !== undefined && JSON.stringify(before["spec"]) !== JSON.stringify(object["spec"])) {
      const metadata = { ...meta, generation: (asInteger(meta["generation"]) ?? 0) + 1 };
      return this.#put(resource, key, { ...object, metadata });
    }
    const isFinalized = meta["deletionTimestamp"] !== undefined && items(meta["finalizers"]).length === 0;
    return isFinalized ? this.#remove(resource, key, object) : this.#put(resource, key, object);
  }

  #put(resource: string, key: string, object: JsonObject): Json {
    this.#version++;
    const metadata = { ...fields(object["metadata"]), resourceVersion: String(this.#version) };
    const stored = { ...object, metadata };
    this.#objects.set(`${resource}|${key}`, stored);
    this.events.push({ resource, key, object: stored });
    return stored;
  }

  #remove(resource: string, key: string, object: JsonObject): Json {
    this.#version++;
    this.#objects.delete(`${resource}|${key}`);
    this.events.push({ resource, key, object: undefined });
    return object;
  }
}

interface Where {
  readonly resource: string;
  readonly key: string;
  readonly id: string;
  readonly subresource: string;
}

function parsePath(path: string): Where {
  const parts = path.split("/").slice(path.startsWith("/apis/") ? 4 : 3);
  const namespaced = parts[0] === "namespaces" && parts.length > 2;
  const [resource = "", name = "", subresource = ""] = namespaced ? parts.slice(2) : parts;
  const key = namespaced ? `${parts[1]}/${name}` : name;
  return { resource, key, id: `${resource}|${key}`, subresource };
}

function keyOf(meta: JsonObject): string {
  const namespace = asText(meta["namespace"]) ?? "";
  return namespace === "" ? `${meta["name"]}` : `${namespace}/${meta["name"]}`;
}

/**
 * Performs a server-side apply on the status. A pool's status has a single field manager, so omitted fields are
 * removed. Each VirtualIP condition has its own manager, so the other conditions are kept.
 */
function applied(object: JsonObject, body: Json): JsonObject {
  const { kind, status } = fields(body);
  if (kind !== "VirtualIP") return { ...object, status };
  const sent = items(fields(status)["conditions"]);
  const types = sent.map((one) => fields(one)["type"]);
  const others = items(fields(object["status"])["conditions"]).filter((one) => !types.includes(fields(one)["type"]));
  const merged = { ...fields(object["status"]), ...fields(status), conditions: [...others, ...sent] };
  return { ...object, status: merged };
}

/** Applies a JSON merge patch (RFC 7396). */
function mergePatch(target: Json | undefined, patch: Json | undefined): Json {
  if (typeof patch !== "object" || patch === null || Array.isArray(patch)) return patch ?? null;
  const result: { [key: string]: Json | undefined } = { ...fields(target) };
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete result[key];
    else result[key] = mergePatch(result[key], value);
  }
  return result;
}

/** Applies a JSON patch (RFC 6902) to object members, and fails with the errors of the API server. */
export function applyJsonPatch(object: JsonObject, operations: readonly Json[]): JsonObject {
  return operations.map(fields).reduce((result, operation) => {
    const segments = (asText(operation["path"]) ?? "").split("/").slice(1);
    return applyOperation(
      result,
      segments.map((segment) => segment.replaceAll("~1", "/").replaceAll("~0", "~")),
      operation,
    );
  }, object);
}

function applyOperation(parent: JsonObject, [key = "", ...rest]: readonly string[], operation: JsonObject): JsonObject {
  const { op, path, value } = operation;
  const { [key]: found, ...others } = parent;
  const refuse = (): never => {
    throw new KubeError("api-refused", `the ${op} of ${path} failed`, { status: 422, reason: "Invalid" });
  };
  if (rest.length > 0) return { ...parent, [key]: applyOperation(asObject(found) ?? refuse(), rest, operation) };
  if (op === "test") return JSON.stringify(found) === JSON.stringify(value) ? parent : refuse();
  if (op === "remove") return found === undefined ? refuse() : others;
  if (op !== "add" && op !== "replace") throw new Error(`unknown operation ${op}`);
  // The API server treats a written resourceVersion as a precondition.
  if (path === "/metadata/resourceVersion" && found !== value)
    throw new KubeError("conflict", "modified", { status: 409 });
  return { ...parent, [key]: value };
}

/** Returns a client that passes every call to `send`. It does not support watches. */
/** @param patch the type of a patch request */
type Send = (verb: string, path: string, body?: Json, patch?: PatchType, options?: RequestOptions) => Promise<Json>;

/** Returns a client that passes every call to `send`. Its watches deliver nothing. */
export function clientOf(send: Send): KubeApi {
  return {
    get: (path, options) => send("get", path, undefined, undefined, options),
    create: (path, body, options) => send("create", path, body, undefined, options),
    replace: (path, body, options) => send("replace", path, body, undefined, options),
    patch: (path, type, body, options) => send("patch", path, body, type, options),
    delete: (path, body, options) => send("delete", path, body, undefined, options),
    watch: () => ({ close: () => {} }),
    closeConnections: () => {},
  };
}
