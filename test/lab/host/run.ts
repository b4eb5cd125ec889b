import { execFile } from "node:child_process";
import { existsSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { launchersDir, runDir } from "../paths.ts";

export interface Output {
  /** The exit code, or -1 (not 128 + signal number) if a signal or the time-out killed the process. */
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface RunOptions {
  /** Defaults to 30,000. The process is killed when it expires. */
  readonly timeoutMs?: number;
  readonly input?: string;
  readonly env?: NodeJS.ProcessEnv;
  readonly cwd?: string;
}

/**
 * The lab's kubectl, through which the plugin connects, then the caller's PATH, then the sbin directories, which it may
 * lack, then the programs unpacked in the cache.
 */
export const searchPath = `${runDir}:${process.env["PATH"] ?? "/usr/bin:/bin"}:/usr/sbin:/sbin:${launchersDir()}`;

export function findProgram(name: string): string | undefined {
  return searchPath
    .split(delimiter)
    .map((directory) => join(directory, name))
    .find(existsSync);
}

export function shellQuote(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`;
}

/** Writes an executable file atomically, because another process may be running it. */
export function writeScript(path: string, text: string): void {
  const partial = `${path}.${process.pid}`;
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(partial, text, { mode: 0o755 });
  renameSync(partial, path);
}

const outputBytesMax = 64 * 1024 * 1024;

/**
 * Runs a command to completion. Never rejects: if the program cannot be started, the code is -1 and stderr has the
 * reason.
 */
export function run(argv: readonly string[], options: RunOptions = {}): Promise<Output> {
  const [file = "", ...rest] = argv;
  return new Promise((resolve) => {
    const child = execFile(
      file,
      rest,
      {
        timeout: options.timeoutMs ?? 30_000,
        killSignal: "SIGKILL",
        maxBuffer: outputBytesMax,
        env: { ...(options.env ?? process.env), PATH: searchPath },
        ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
      },
      (error, stdout, stderr) => {
        if (error === null) return resolve({ code: 0, stdout, stderr });
        const code = typeof error.code === "number" ? error.code : -1;
        resolve({ code, stdout, stderr: code === -1 ? `${stderr}${error.message}` : stderr });
      },
    );
    // Ignore the EPIPE from a program that exits without reading its input.
    child.stdin?.on("error", () => {});
    child.stdin?.end(options.input ?? "");
  });
}

/** Like `run`, but throws BerthError "os" with the program's output unless the exit code is 0. */
export async function runOrThrow(argv: readonly string[], options: RunOptions = {}): Promise<string> {
  const output = await run(argv, options);
  if (output.code === 0) return output.stdout;
  const message = (output.stderr || output.stdout).trim().slice(-2000);
  throw new BerthError("os", `${argv.join(" ").slice(0, 300)} exited with ${output.code}: ${message}`);
}

/** The argv that runs a command inside a network namespace; `ip netns exec` would remount /sys and hide the cgroups. */
export function inNamespace(namespace: string, argv: readonly string[]): string[] {
  return ["nsenter", `--net=/var/run/netns/${namespace}`, "--", ...argv];
}

interface WaitOptions {
  /** Defaults to 30,000. */
  readonly timeoutMs?: number;
  /** Defaults to 100. */
  readonly everyMs?: number;
}

/**
 * Polls until `probe` returns a value other than undefined. On time-out, throws BerthError "api-timeout" with what it
 * waited for.
 */
export async function waitFor<T>(
  what: string,
  probe: () => Promise<T | undefined> | T | undefined,
  options: WaitOptions = {},
): Promise<T> {
  const { timeoutMs = 30_000, everyMs = 100 } = options;
  const startedAt = performance.now();
  let last: unknown;
  while (performance.now() - startedAt < timeoutMs) {
    try {
      const value = await probe();
      if (value !== undefined) return value;
    } catch (thrown) {
      last = thrown;
    }
    await sleep(everyMs);
  }
  const because = last === undefined ? "" : `; last: ${BerthError.from(last).message}`;
  throw new BerthError("api-timeout", `waited ${timeoutMs} ms for ${what}${because}`, { cause: last });
}

/** Like `waitFor`, until the condition is true. */
export async function waitUntil(
  what: string,
  isTrue: () => Promise<boolean> | boolean,
  options?: WaitOptions,
): Promise<void> {
  await waitFor(what, async () => (await isTrue()) || undefined, options);
}

/** Like `waitFor`, until `check` does not throw. The error after a time-out includes the last failed assertion. */
export async function eventually(what: string, check: () => Promise<unknown>, options?: WaitOptions): Promise<void> {
  await waitFor(what, () => check().then(() => true), options);
}
