/**
 * All the reasons for which a Berth program can fail. Logs and metrics carry the code, while the message is for people.
 * The less obvious codes:
 * - "bad-object": an object from the API server cannot be parsed or lacks a required field.
 * - "conflict", "not-found", "gone": the API server returned HTTP 409, 404 or 410.
 * - "api-unavailable": it cannot do this now (429 or 5xx). A retry may succeed, and a write may have taken effect.
 * - "api-refused": it returned any other error status.
 * - "api-too-long": its response exceeded the size limit.
 * - "os": a system call failed, or the platform is unsupported.
 */
export type ErrorCode =
  | "bad-flag"
  | "bad-config"
  | "bad-object"
  | "api-unreachable"
  | "api-timeout"
  | "api-unavailable"
  | "api-refused"
  | "api-too-long"
  | "conflict"
  | "not-found"
  | "gone"
  | "os"
  | "internal";

/**
 * The base class of all Berth errors. The message says what is wrong and what to do, and `cause` holds the underlying
 * error.
 */
export class BerthError extends Error {
  readonly code: ErrorCode;

  constructor(code: ErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.name = "BerthError";
    this.code = code;
  }

  /** Converts any thrown value into a BerthError, with the original as its cause. */
  static from(thrown: unknown, code: ErrorCode = "internal"): BerthError {
    if (thrown instanceof BerthError) return thrown;
    const message = thrown instanceof Error ? thrown.message : String(thrown);
    return new BerthError(code, message, { cause: thrown });
  }
}

/** Makes a switch over a discriminated union exhaustive: an unhandled member fails the type check. */
export function assertNever(value: never): never {
  throw new BerthError("internal", `unhandled case ${JSON.stringify(value)}`);
}
