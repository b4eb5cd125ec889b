/** JSON lines on standard output, one object per line (pino). */
import { type Logger as PinoLogger, pino } from "pino";

export interface Logger {
  debug(fields: Record<string, unknown>, message: string): void;
  info(fields: Record<string, unknown>, message: string): void;
  warn(fields: Record<string, unknown>, message: string): void;
  error(fields: Record<string, unknown>, message: string): void;
  /** A logger that adds these fields to each of its lines. */
  child(fields: Record<string, unknown>): Logger;
  /** For who would have to work for a line that nobody sees. */
  readonly level: LogLevel;
}

export const LOG_LEVELS = ["debug", "info", "warn", "error", "silent"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/** The logger of a program: a change of its level is one for all its children, too. */
export interface ProgramLogger extends Logger {
  level: LogLevel;
}

/** Where lines go; standard output unless a test says otherwise. */
export interface LogSink {
  write(line: string): void;
}

/**
 * What a line says of an error: code, message and what led to it. The stack only of what nobody foresaw: a refused connection is told
 * by its message, and a DOMException (a time-out) has thirty fields that say nothing.
 */
function serialiseError(thrown: unknown, isParentExpected = false): unknown {
  // By its shape: a DOMException is an Error, but not of every realm.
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
 * A logger that writes synchronously: the last line before an exit or a crash is the one that matters, and an
 * asynchronous destination loses it. Errors under the key `error` are written with their code and cause.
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

/** A child of pino's own would keep the level that its parent had when it was made. */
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

/** Drops every line; for tests and for parts whose caller does not care. */
export const silentLogger: Logger = {
  level: "silent",
  debug: () => {},
  info: () => {},
  warn: () => {},
  error: () => {},
  child: () => silentLogger,
};
