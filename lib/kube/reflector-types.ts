/** The state, inputs and effects of the list-and-watch state machine in reflector.ts. */
import type { Json } from "../model/decode.ts";
import type { BerthError } from "../runtime/errors.ts";
import { isNoResponse, KubeError, retryAfterMsOf } from "./errors.ts";

export type ReflectorPhase =
  | { readonly type: "stopped" }
  | {
      readonly type: "listing";
      /** The sequence number of the list request in progress. */
      readonly request: number;
      /** False after a continue token expired between two pages. Everything is then requested in one response. */
      readonly paged: boolean;
      /**
       * True for the one-item list that follows an idle watch. It only fetches the server's current resourceVersion, to
       * detect that etcd was restored from a backup. The returned object is ignored.
       */
      readonly versionOnly: boolean;
      /** The token with which the current page was requested; "" for the first page. */
      readonly continueToken: string;
      /** When the first page was requested, and the timeout for each page. */
      readonly startedMs: number;
      readonly timeoutMs: number;
    }
  | {
      readonly type: "watching";
      /** The sequence number of the open watch. */
      readonly watch: number;
      readonly openedMs: number;
      /** When the last event arrived, including bookmarks. */
      readonly lastEventMs: number;
      /** Whether any event has arrived on this watch. */
      readonly hasReceivedEvent: boolean;
    }
  | {
      readonly type: "waiting";
      readonly untilMs: number;
      readonly next: "list" | "watch";
      /** When the server's Retry-After ends, if it sent one. Nothing may end the wait before then. */
      readonly notBeforeMs: number | undefined;
    };

export interface ReflectorState {
  readonly phase: ReflectorPhase;
  /**
   * Each list request and each watch gets the next sequence number, which its inputs and effects carry as `request` or
   * `watch`. This is the latest number. Inputs with an earlier one are ignored.
   */
  readonly sequence: number;
  /** The version from which the next watch starts. Empty before the first list. */
  readonly resourceVersion: string;
  /** The number of consecutive failures since the last event. */
  readonly failures: number;
  /** The number of objects requested per page. */
  readonly pageSize: number;
  /**
   * The last list succeeded within 5 s (FAST_LIST_MS). If so, the list that follows a "relist-if-stale" input gets a
   * shorter timeout.
   */
  readonly lastListWasFast: boolean;
  /** A watch failed with 410 Gone and caused a new list, and no event has arrived since. */
  readonly expired: boolean;
  /** The state of the random generator used for jitter (lib/runtime/random.ts). */
  readonly random: number;
}

/** A failure, classified by how the reflector reacts to it. */
export interface ReflectorFailure {
  readonly kind: /** 410 or reason Expired: the version or the continue token is too old. */
    | "expired"
    /** No response: the connection was refused, reset or timed out. */
    | "unanswered"
    /** The response exceeded the size limit, so less must be requested. */
    | "too-long"
    /** 429, a status above 500, or any error response with a retry delay. */
    | "throttled"
    /** Any other error response, such as 403, 500 or an unknown event type. Not a refused connection. */
    | "refused";
  readonly retryAfterMs: number | undefined;
}

export type ReflectorInput =
  | { readonly type: "start" }
  | { readonly type: "stop" }
  | {
      readonly type: "listed";
      readonly request: number;
      readonly items: readonly Json[];
      readonly resourceVersion: string;
      /** metadata.continue; "" on the last page. */
      readonly continueToken: string;
    }
  | { readonly type: "list-failed"; readonly request: number; readonly failure: ReflectorFailure }
  | {
      readonly type: "event";
      readonly watch: number;
      readonly event: "ADDED" | "MODIFIED" | "DELETED" | "BOOKMARK";
      readonly object: Json;
      readonly resourceVersion: string;
    }
  /** An ERROR event inside the watch, or an event that cannot be read. */
  | { readonly type: "event-error"; readonly watch: number; readonly failure: ReflectorFailure }
  /** The watch has ended. `failure` is undefined if the server closed it normally. */
  | { readonly type: "watch-ended"; readonly watch: number; readonly failure: ReflectorFailure | undefined }
  /** Nothing in the cache can be trusted, because etcd was restored from a backup or a connection died unnoticed. */
  | { readonly type: "relist" }
  /** The watch appears to be lagging or dead. List again, unless a list is already in progress. */
  | { readonly type: "relist-if-stale" }
  /** The API server has responded to some other request of this process, so end the back-off early. */
  | { readonly type: "retry-now" }
  /** The time in `ReflectorStep.wakeAt` may have been reached. */
  | { readonly type: "tick" };

/**
 * Why a list or watch was restarted. Used as a metric label and in logs. Besides the kinds of ReflectorFailure:
 * - "closed": the server ended the watch normally.
 * - "short-watch": the server ended the watch within a second, without any event.
 * - "idle": the watch received nothing for 90 s.
 * - "rolled-back": the resourceVersion went down, so etcd was restored from a backup.
 * - "commanded": the caller sent "relist" or "relist-if-stale".
 */
export type ReflectorReason =
  | "expired"
  | "closed"
  | "short-watch"
  | "unanswered"
  | "too-long"
  | "throttled"
  | "refused"
  | "idle"
  | "rolled-back"
  | "commanded";

/** An update for the object cache. */
export type Delivery =
  /**
   * One page of a list. `first` and `last` mark the first and last page of the collection. `rolledBack` means that the
   * list has a lower resourceVersion than was seen before, so etcd was restored from a backup.
   */
  | {
      readonly type: "page";
      readonly items: readonly Json[];
      readonly first: boolean;
      readonly last: boolean;
      readonly rolledBack: boolean;
    }
  | { readonly type: "upsert"; readonly object: Json }
  | { readonly type: "delete"; readonly object: Json };

export type ReflectorEffect =
  | {
      readonly type: "list";
      readonly request: number;
      readonly query: Readonly<Record<string, string>>;
      readonly timeoutMs: number;
    }
  | { readonly type: "open-watch"; readonly watch: number; readonly query: Readonly<Record<string, string>> }
  | { readonly type: "close-watch"; readonly watch: number }
  | { readonly type: "deliver"; readonly delivery: Delivery }
  /** For logs and metrics only: the list or watch starts again after `delayMs`. */
  | { readonly type: "restarted"; readonly reason: ReflectorReason; readonly delayMs: number };

export interface ReflectorStep {
  readonly state: ReflectorState;
  readonly effects: readonly ReflectorEffect[];
  /** The monotonic time in milliseconds at which a tick is due, or undefined if no timer is needed. */
  readonly wakeAt: number | undefined;
}

/** Classifies a client error for the reflector. */
export function classifyFailure(error: BerthError): ReflectorFailure {
  const retryAfterMs = retryAfterMsOf(error);
  const status = error instanceof KubeError ? error.status : undefined;
  const reason = error instanceof KubeError ? error.reason : "";
  if (error.code === "gone" || reason === "Expired") return { kind: "expired", retryAfterMs };
  if (error.code === "api-too-long") return { kind: "too-long", retryAfterMs };
  if (isNoResponse(error)) return { kind: "unanswered", retryAfterMs };
  // A 500 may be about the watch's resourceVersion, which only a new list replaces.
  const isUnavailable = error.code === "api-unavailable" && status !== 500;
  if (isUnavailable || retryAfterMs !== undefined) return { kind: "throttled", retryAfterMs };
  return { kind: "refused", retryAfterMs };
}
