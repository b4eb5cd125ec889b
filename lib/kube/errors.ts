/** Errors from requests to the API server (Kubernetes API conventions, "Response Status Kind"). */
import { asInteger, asText, fields, type Json } from "../model/decode.ts";
import { BerthError, type ErrorCode } from "../runtime/errors.ts";

interface KubeErrorDetails {
  /** The HTTP status, or the code of a Status object received as a watch event. Undefined if there was no response. */
  readonly status?: number;
  /** Status.reason, such as "AlreadyExists", "Expired" or "Invalid". Empty if there was none. */
  readonly reason?: string;
  /** How long the server asks the client to wait, in milliseconds (Retry-After or details.retryAfterSeconds). */
  readonly retryAfterMs?: number;
  readonly cause?: unknown;
}

/** The error with which every KubeApi request rejects. */
export class KubeError extends BerthError {
  readonly status: number | undefined;
  readonly reason: string;
  readonly retryAfterMs: number | undefined;

  constructor(code: ErrorCode, message: string, details: KubeErrorDetails = {}) {
    super(code, message, { cause: details.cause });
    this.name = "KubeError";
    this.status = details.status;
    this.reason = details.reason ?? "";
    this.retryAfterMs = details.retryAfterMs;
  }
}

/** A longer Retry-After is capped at this value. */
const MAX_RETRY_AFTER_MS = 60_000;

/**
 * Builds the error for an unsuccessful response. `body` is a Status object if the API server wrote it, but a proxy in
 * front of it may send anything. `retryAfter` is the Retry-After header, read as seconds (RFC 9110 section 10.2.3). The
 * date form is ignored, because the API server does not use it.
 */
export function errorFromStatus(httpStatus: number, body: Json | undefined, retryAfter?: string): KubeError {
  const status = fields(body);
  const code = asInteger(status["code"]) ?? httpStatus;
  const reason = asText(status["reason"]) ?? "";
  const message = asText(status["message"]) ?? `the API server returned HTTP ${httpStatus}`;
  const seconds = retryAfterSeconds(retryAfter) ?? asInteger(fields(status["details"])["retryAfterSeconds"]);
  const retryAfterMs = seconds === undefined ? undefined : Math.min(Math.max(seconds, 0) * 1000, MAX_RETRY_AFTER_MS);
  return new KubeError(errorCodeForStatus(code, message), message, {
    status: code,
    reason,
    ...(retryAfterMs === undefined ? {} : { retryAfterMs }),
  });
}

/**
 * Builds the error for a request that got no response. Uses the message of the innermost cause, which is the most
 * informative.
 */
export function errorFromThrown(thrown: unknown, operation: string): KubeError {
  if (thrown instanceof KubeError) return thrown;
  const message = causeChain(thrown).at(-1)?.message ?? String(thrown);
  return new KubeError("api-unreachable", `${operation}: ${message}`, { cause: thrown });
}

/** Whether the account lacks permission for the request. */
export function isForbidden(thrown: unknown): boolean {
  return thrown instanceof KubeError && thrown.status === 403;
}

/** True when the API server does not serve the resource, or not to this account. */
export function isMissingOrForbidden(thrown: unknown): boolean {
  return isForbidden(thrown) || BerthError.from(thrown).code === "not-found";
}

/** Whether there was no response. The connection may be dead, and a write may or may not have taken effect. */
export function isNoResponse(error: BerthError): boolean {
  return error.code === "api-timeout" || error.code === "api-unreachable";
}

/** Whether the server did not respond or cannot serve the request now, so that the same request may succeed later. */
export function isTransient(error: BerthError): boolean {
  return isNoResponse(error) || error.code === "api-unavailable";
}

/** How long the server asked the client to wait, if it did. */
export function retryAfterMsOf(error: BerthError): number | undefined {
  return error instanceof KubeError ? error.retryAfterMs : undefined;
}

/** The API server reports these faults of the request as a 500: an unknown or mistyped field, and an oversized object. */
const REFUSAL_AS_500 = /failed to create typed patch object|request is too large/;

function errorCodeForStatus(status: number, message: string): ErrorCode {
  if (status === 404) return "not-found";
  if (status === 409) return "conflict";
  if (status === 410) return "gone";
  if (status === 500 && REFUSAL_AS_500.test(message)) return "api-refused";
  return status === 429 || status >= 500 ? "api-unavailable" : "api-refused";
}

function retryAfterSeconds(header: string | undefined): number | undefined {
  return header !== undefined && /^\d{1,9}$/.test(header) ? Number(header) : undefined;
}

/** Returns the error and its causes, outermost first, up to eight deep. */
function causeChain(thrown: unknown): readonly Error[] {
  const chain: Error[] = [];
  let current = thrown;
  while (Error.isError(current) && chain.length < 8) {
    chain.push(current);
    current = current.cause;
  }
  return chain;
}

/** Returns undefined instead of rejecting on 404. */
export async function ignoreNotFound(call: Promise<Json>): Promise<Json | undefined> {
  try {
    return await call;
  } catch (thrown) {
    if (BerthError.from(thrown).code === "not-found") return undefined;
    throw thrown;
  }
}
