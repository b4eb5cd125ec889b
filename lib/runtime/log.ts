/** JSON lines on standard output, one object per line (pino). */
import { type Logger as PinoLogger, pino } from "pino";

export interface Logger {
  debug(fields: Record<string, unknown>, message: string): void;
  info(fields: Record<string, unknown>, message: string): void;
  warn(fields: Record<string, unknown>, message: string): void;
  error(fields: Record<string, unknown>, message: string): void;
  /** A logger that adds these fields to each of its lines. */
  child(fields: Record<string, unknown>): Logger;
  /** Lets callers skip expensive work for a line that would not be logged. */
  readonly level: LogLevel;
}

export const LOG_LEVELS = ["debug", "info", "warn", "error", "silent"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/** A program's root logger. Changing its level also changes the level of all its children. */
export interface ProgramLogger extends Logger {
  level: LogLevel;
}

/** The destination of log lines. Defaults to standard output, and tests supply their own. */
interface LogSink {
  write(line: string): void;
}

/**
 * Serialises an error as its code, message and cause. Other fields are dropped, because a DOMException (thrown on a
 * timeout) has thirty irrelevant ones. The stack is logged only for unexpected errors. An error counts as expected if
 * it has a code other than "internal" (a refused connection, for example) or is the cause of an expected error.
 */
function serialiseError(thrown: unknown, isParentExpected = false): unknown {
  // Check the shape and not `instanceof`, because a DOMException may be an Error from another realm.
  const { message, code, reason, cause, stack } = (thrown ?? {}) as Readonly<Record<string, unknown>>;
  if (typeof message !== "string") return thrown;
  const isExpected = isParentExpected || (typeof code === "string" && code !== "internal");
  return {
    ...(typeof code === "string" ? { code } : {}),
    message,
    ...(typeof reason === "string" && reason !== "" ? { reason } : {}),
    ...(cause === undefined ? {} : { cause: serialiseError(cause, isExpected) }),
    ...(isExpected ? {} : { stack }),
  };
}

/**
 * Creates a logger that writes synchronously, because an asynchronous destination would lose the last lines before an
 * exit or crash. Errors under the key `error` are written with their code and cause.
 */
export function createLogger(options: {
  readonly name: string;
  readonly level: LogLevel;
  readonly sink?: LogSink;
}): ProgramLogger {
  const root = pino(
    {
      name: options.name,
      level: options.level,
      base: { name: options.name },
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
      serializers: { error: (thrown: unknown) => serialiseError(thrown) },
    },
    options.sink ?? pino.destination({ dest: 1, sync: true }),
  );
  return new SharedLevelLogger(root, {});
}

/** Used in place of pino's child loggers, which keep the level that their parent had when they were created. */
class SharedLevelLogger implements ProgramLogger {
  readonly #root: PinoLogger;
  readonly #bindings: Record<string, unknown>;

  constructor(root: PinoLogger, bindings: Record<string, unknown>) {
    this.#root = root;
    this.#bindings = bindings;
  }

  get level(): LogLevel {
    return this.#root.level as LogLevel;
  }
  set level(level: LogLevel) {
    this.#root.level = level;
  }
  debug(fields: Record<string, unknown>, message: string): void {
    this.#root.debug({ ...this.#bindings, ...fields }, message);
  }
  info(fields: Record<string, unknown>, message: string): void {
    this.#root.info({ ...this.#bindings, ...fields }, message);
  }
  warn(fields: Record<string, unknown>, message: string): void {
    this.#root.warn({ ...this.#bindings, ...fields }, message);
  }
  error(fields: Record<string, unknown>, message: string): void {
    this.#root.error({ ...this.#bindings, ...fields }, message);
  }
  child(fields: Record<string, unknown>): Logger {
    return new SharedLevelLogger(this.#root, { ...this.#bindings, ...fields });
  }
}

/** Discards every line. For tests, and for callers that want no logging. */
export const silentLogger: Logger = {
  level: "silent",
  debug: () => {},
  info: () => {},
  warn: () => {},
  error: () => {},
  child: () => silentLogger,
};
