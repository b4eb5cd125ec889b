/** The interface through which Berth calls the API server. lib/kube/client.ts implements it, and tests supply fakes. */
import type { Json } from "../model/decode.ts";
import type { BerthError } from "../runtime/errors.ts";

export type PatchType = "json" | "merge" | "apply";

export interface RequestOptions {
  readonly query?: Readonly<Record<string, string>>;
  /** Milliseconds until the request fails with code "api-timeout". Default 10,000. */
  readonly timeoutMs?: number;
}

/**
 * Untyped JSON requests to API paths such as `/api/v1/services`. Requests reject with a KubeError whose code is
 * "not-found" (404), "conflict" (409), "gone" (410), "api-unavailable" (429, 5xx), "api-refused" (any other status),
 * "api-timeout", "api-unreachable" or "api-too-long" (the response would use too much memory, so request less).
 */
export interface KubeApi {
  get(path: string, options?: RequestOptions): Promise<Json>;
  create(path: string, body: Json, options?: RequestOptions): Promise<Json>;
  replace(path: string, body: Json, options?: RequestOptions): Promise<Json>;
  /** "apply" is server-side apply. Pass fieldManager (and force) in the query. */
  patch(path: string, type: PatchType, body: Json, options?: RequestOptions): Promise<Json>;
  delete(path: string, body?: Json, options?: RequestOptions): Promise<Json>;
  /** Opens a watch. `onEnd` is called exactly once, and no event follows it. */
  watch(path: string, query: Readonly<Record<string, string>>, handlers: WatchHandlers): WatchHandle;
  /**
   * Closes every connection, including watches. The controller and the speakers call it when a renewal of their
   * Lease gets no response. The connection that the renewal used may have died silently, and so may all the others.
   */
  closeConnections(): void;
}

export interface WatchHandlers {
  readonly onEvent: (type: string, object: Json) => void;
  readonly onEnd: (error: BerthError | undefined) => void;
}

export interface WatchHandle {
  close(): void;
}

/**
 * A cache of one API collection, kept up to date by list and watch. Handlers must not throw. Keys are `namespace/name`
 * or `name`.
 */
export interface Informer<T> {
  start(): void;
  stop(): void;
  /** Becomes true when the first list has arrived, and stays true. */
  readonly synced: boolean;
  get(key: string): T | undefined;
  /** All objects, sorted by key. */
  list(): readonly T[];
  /**
   * Discards any list or watch in progress and lists the current state again (without a resourceVersion), for example
   * because etcd was restored from a backup or a connection died.
   */
  relist(): void;
  /**
   * Call this when the watch appears to be lagging or dead. It lists again like `relist`, except that a list in
   * progress is allowed to continue.
   */
  relistIfStale(): void;
  /**
   * Call this when some other request has succeeded, which shows that the API server is reachable. If the informer is
   * waiting to retry after a failure, it retries at once, unless the server asked for the delay.
   */
  retryNow(): void;
}

export interface InformerOptions<T> {
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  /** If the resource is missing or forbidden, the informer counts as synced and quietly retries once a minute. */
  readonly isOptional?: boolean;
  /**
   * Parses an object, or returns undefined if it is invalid. An invalid object is logged and counted, and its last
   * valid version stays in the cache.
   */
  readonly parse: (raw: Json) => T | undefined;
  /**
   * Called with the key of each object that is added, changed or deleted. For the first list, these calls precede
   * onSynced.
   */
  readonly onChange: (key: string) => void;
  /** Called once, when the whole first list is in the cache. */
  readonly onSynced: () => void;
}
