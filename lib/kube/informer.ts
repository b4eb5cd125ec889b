/**
 * Implements Informer on top of the reflector, a pure list-and-watch state machine. The informer feeds inputs to the
 * reflector, executes its effects, and caches the parsed objects.
 */
import { asText, fields, items, type Json } from "../model/decode.ts";
import type { Clock } from "../runtime/clock.ts";
import { assertNever, BerthError } from "../runtime/errors.ts";
import type { Logger } from "../runtime/log.ts";
import { counter, gauge } from "../runtime/metrics.ts";
import { type Random, randomSeed } from "../runtime/random.ts";
import { type Scheduler, systemScheduler, WakeTimer } from "../runtime/scheduler.ts";
import { SerialQueue } from "../runtime/serial-queue.ts";
import type { Informer, InformerOptions, KubeApi, WatchHandle } from "./api.ts";
import { errorFromStatus, isMissingOrForbidden } from "./errors.ts";
import { ObjectCache } from "./object-cache.ts";
import { initialReflector, stepReflector } from "./reflector.ts";
import { classifyFailure, type Delivery, type ReflectorEffect, type ReflectorInput } from "./reflector-types.ts";

const restartCounter = counter("berth_informer_restarts_total", "List and watch restarts, by cause.", [
  "resource",
  "reason",
]);
const eventCounter = counter("berth_informer_events_total", "Watch events received.", ["resource", "type"]);
const unreadableCounter = counter(
  "berth_informer_unreadable_total",
  "Objects that failed to decode. The last valid version of each stays in use.",
  ["resource"],
);
const objectsGauge = gauge("berth_informer_objects", "Objects in the cache.", ["resource"]);

const UNAVAILABLE_RETRY_MS = 60_000;

/** The part of an Informer that reconcilers read from. */
export interface Cache<T> {
  get(key: string): T | undefined;
  list(): readonly T[];
}

export interface InformerDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Defaults to the system's timers. Tests supply their own. */
  readonly scheduler?: Scheduler;
}

export function createInformer<T>(api: KubeApi, options: InformerOptions<T>, deps: InformerDeps): Informer<T> {
  return new ReflectorInformer(api, options, deps);
}

class ReflectorInformer<T> implements Informer<T> {
  readonly #api: KubeApi;
  readonly #options: InformerOptions<T>;
  readonly #deps: InformerDeps;
  readonly #log: Logger;
  /** The last segment of the path, such as "services", for metrics and logs. */
  readonly #resource: string;
  readonly #wakeTimer: WakeTimer;
  readonly #cache: ObjectCache<T>;
  readonly #inbox = new SerialQueue<ReflectorInput>((input) => this.#handle(input));
  #state;
  #synced = false;
  /** The resource is optional, and the API server answered the last list request with "not found" or "forbidden". */
  #unavailable = false;
  /**
   * The last value written to the gauge, or -1 before the first. Most watch events only modify an object, so the gauge
   * rarely needs an update.
   */
  #reportedSize = -1;
  /** The most recently opened watch, with the sequence number by which the reflector refers to it. */
  #watch: { readonly number: number; readonly handle: WatchHandle } | undefined;

  constructor(api: KubeApi, options: InformerOptions<T>, deps: InformerDeps) {
    this.#api = api;
    this.#options = options;
    this.#deps = deps;
    this.#resource = options.path.slice(options.path.lastIndexOf("/") + 1);
    this.#log = deps.log.child({ resource: this.#resource });
    this.#cache = new ObjectCache(options.parse);
    this.#state = initialReflector(randomSeed(deps.random));
    this.#wakeTimer = new WakeTimer(deps.scheduler ?? systemScheduler, () => this.#inbox.enqueue({ type: "tick" }));
  }

  get synced(): boolean {
    return this.#synced;
  }
  start(): void {
    this.#inbox.enqueue({ type: "start" });
  }
  stop(): void {
    this.#inbox.enqueue({ type: "stop" });
  }
  relist(): void {
    this.#inbox.enqueue({ type: "relist" });
  }
  /** For a watch that appears to be lagging or dead. Unlike `relist`, it lets a list in progress continue. */
  relistIfStale(): void {
    this.#inbox.enqueue({ type: "relist-if-stale" });
  }
  retryNow(): void {
    this.#inbox.enqueue({ type: "retry-now" });
  }
  get(key: string): T | undefined {
    return this.#cache.get(key);
  }
  list(): readonly T[] {
    return this.#cache.list();
  }

  #handle(input: ReflectorInput): void {
    const now = this.#deps.clock.monotonicMs();
    const result = stepReflector(this.#state, input, now);
    this.#state = result.state;
    this.#wakeTimer.set(result.wakeAt, now);
    for (const effect of result.effects) this.#execute(effect);
  }

  #execute(effect: ReflectorEffect): void {
    switch (effect.type) {
      case "list":
        this.#list(effect);
        return;
      case "open-watch":
        this.#openWatch(effect.watch, effect.query);
        return;
      case "close-watch":
        if (this.#watch?.number === effect.watch) this.#watch.handle.close();
        return;
      case "deliver":
        this.#deliver(effect.delivery);
        return;
      case "restarted":
        restartCounter.inc({ resource: this.#resource, reason: effect.reason });
        // Watch timeouts and idle resources are routine, so they are counted but not logged.
        if (effect.reason === "closed" || effect.reason === "idle" || this.#unavailable) return;
        this.#log.info({ reason: effect.reason, delayMs: Math.round(effect.delayMs) }, "Restarting watch");
        return;
      default:
        assertNever(effect);
    }
  }

  #list({ request, query, timeoutMs }: Extract<ReflectorEffect, { type: "list" }>): void {
    this.#api.get(this.#options.path, { query: { ...this.#options.query, ...query }, timeoutMs }).then(
      (response) => {
        this.#unavailable = false;
        const meta = fields(fields(response)["metadata"]);
        this.#inbox.enqueue({
          type: "listed",
          request,
          items: items(fields(response)["items"]),
          resourceVersion: asText(meta["resourceVersion"]) ?? "",
          continueToken: asText(meta["continue"]) ?? "",
        });
      },
      (thrown) => {
        const error = BerthError.from(thrown);
        if (this.#options.isOptional === true && isMissingOrForbidden(error))
          return this.#markUnavailable(request, error);
        this.#log.warn({ error }, "Failed to list resource");
        this.#inbox.enqueue({ type: "list-failed", request, failure: classifyFailure(error) });
      },
    );
  }

  #markUnavailable(request: number, error: BerthError): void {
    if (!this.#unavailable)
      this.#log.info({ reason: error.message }, "Optional resource is unavailable, continuing without it");
    this.#unavailable = true;
    this.#inbox.enqueue({
      type: "list-failed",
      request,
      failure: { kind: "refused", retryAfterMs: UNAVAILABLE_RETRY_MS },
    });
    if (this.#synced) return;
    this.#synced = true;
    this.#callHandler(() => this.#options.onSynced());
  }

  #openWatch(watch: number, query: Readonly<Record<string, string>>): void {
    const handle = this.#api.watch(
      this.#options.path,
      { ...this.#options.query, ...query },
      {
        onEvent: (type, object) => this.#inbox.enqueue(this.#eventInput(watch, type, object)),
        onEnd: (error) => {
          this.#inbox.enqueue({
            type: "watch-ended",
            watch,
            failure: error === undefined ? undefined : classifyFailure(error),
          });
        },
      },
    );
    this.#watch = { number: watch, handle };
  }

  #eventInput(watch: number, type: string, object: Json): ReflectorInput {
    const isKnown = type === "ADDED" || type === "MODIFIED" || type === "DELETED" || type === "BOOKMARK";
    eventCounter.inc({ resource: this.#resource, type: isKnown || type === "ERROR" ? type : "other" });
    const resourceVersion = asText(fields(fields(object)["metadata"])["resourceVersion"]);
    if (isKnown && resourceVersion !== undefined) return { type: "event", watch, event: type, object, resourceVersion };
    // An ERROR event carries a Status object. An event of an unknown type or without a resourceVersion is treated as an
    // error too, so that the watch is restarted.
    const error = errorFromStatus(500, type === "ERROR" ? object : undefined);
    this.#log.warn({ type, error }, "Watch returned an error");
    return { type: "event-error", watch, failure: classifyFailure(error) };
  }

  #deliver(delivery: Delivery): void {
    const change = this.#cache.apply(delivery);
    if (this.#cache.size !== this.#reportedSize) {
      this.#reportedSize = this.#cache.size;
      objectsGauge.set({ resource: this.#resource }, this.#reportedSize);
    }
    for (const key of change.unreadable) {
      unreadableCounter.inc({ resource: this.#resource });
      this.#log.warn({ key }, "Failed to decode object, keeping its last valid version");
    }
    const isListComplete = delivery.type === "page" && delivery.last;
    if (isListComplete && delivery.rolledBack) {
      this.#log.warn({}, "API server state was rolled back, relisted all objects");
    }
    const isFirst = isListComplete && !this.#synced;
    if (isFirst) this.#synced = true;
    for (const key of change.changed) this.#callHandler(() => this.#options.onChange(key));
    if (isFirst) this.#callHandler(() => this.#options.onSynced());
  }

  /** Handlers must not throw, but if one does, the remaining events still have to be delivered. */
  #callHandler(handler: () => void): void {
    try {
      handler();
    } catch (thrown) {
      this.#log.error({ error: BerthError.from(thrown) }, "Informer event handler failed");
    }
  }
}
