import { type ChildProcess, spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { searchPath, waitFor } from "../host/run.ts";
import { type CapturedFrame, type DecodedFrame, decodeFrame, PcapSplitter } from "./frames.ts";

const linesMax = 1_000_000;
/** How long a frame may take to reach the capture, even on a loaded machine. */
const settleMs = 500;

/** How a process ended: an exit code, or the signal that ended it. */
interface ExitStatus {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** A child process that runs in one of the lab's namespaces. The test must stop it. */
export class Spawned {
  readonly #child: ChildProcess;
  readonly #ended: Promise<ExitStatus>;
  readonly #stderr: string[] = [];
  #lines: string[] = [];
  #rest = "";
  #over: ExitStatus | undefined;

  constructor(argv: readonly string[], onData?: (chunk: Buffer) => void) {
    const [file = "", ...rest] = argv;
    this.#child = spawn(file, rest, { stdio: ["ignore", "pipe", "pipe"], env: { ...process.env, PATH: searchPath } });
    this.#child.stdout?.on("data", onData ?? ((chunk: Buffer) => this.#take(chunk.toString("utf8"))));
    this.#child.stderr?.on("data", (chunk: Buffer) => {
      if (this.#stderr.length < 1000) this.#stderr.push(chunk.toString("utf8"));
    });
    this.#ended = new Promise((resolve) => {
      const end = (ended: ExitStatus): void => {
        this.#over = ended;
        resolve(ended);
      };
      this.#child.on("error", () => end({ code: -1, signal: null }));
      this.#child.on("close", (code, signal) => end({ code, signal }));
    });
  }

  #take(text: string): void {
    const lines = (this.#rest + text).split("\n");
    this.#rest = lines.pop() ?? "";
    for (const line of lines) if (this.#lines.length < linesMax) this.#lines.push(line);
  }

  get pid(): number {
    return this.#child.pid ?? -1;
  }

  /** Whole lines of standard output so far; at most a million are kept. */
  get lines(): readonly string[] {
    return this.#lines;
  }

  get stderr(): string {
    return this.#stderr.join("");
  }

  /** Sends a signal; nothing happens when the process has ended. */
  signal(name: NodeJS.Signals): void {
    if (this.#over === undefined) this.#child.kill(name);
  }

  wait(): Promise<ExitStatus> {
    return this.#ended;
  }

  /** Stops the process and waits for it to exit, sending SIGKILL after `graceMs`. */
  async stop(name: NodeJS.Signals = "SIGTERM", graceMs = 5000): Promise<ExitStatus> {
    this.signal(name);
    const timer = setTimeout(() => this.signal("SIGKILL"), graceMs);
    return this.#ended.finally(() => clearTimeout(timer));
  }

  /** Waits until `accept` is true of the standard error or output; BerthError "os" when the process ends before. */
  async until(what: string, accept: (process: Spawned) => boolean, timeoutMs = 10_000): Promise<void> {
    const outcome = await waitFor(what, () => (accept(this) ? "yes" : this.#over === undefined ? undefined : "ended"), {
      timeoutMs,
      everyMs: 20,
    });
    if (outcome === "ended")
      throw new BerthError("os", `the process exited while waiting for ${what}: ${this.stderr.slice(-1000)}`);
  }
}

/** The summary that `tools connect` prints when it exits; see tools/gaps.go. */
export interface ConnectSummary {
  readonly attempts: number;
  readonly ok: number;
  readonly failed: number;
  readonly longestGapMs: number;
  readonly gaps: readonly { readonly startMs: number; readonly durationMs: number; readonly failed: number }[];
  readonly errors: Readonly<Record<string, number>>;
  readonly pods: Readonly<Record<string, number>>;
  readonly nodes: Readonly<Record<string, number>>;
  readonly seenClients: Readonly<Record<string, number>>;
  /** How often a stream was opened; only in mode "stream". */
  readonly connections?: number;
}

/**
 * Classifies the failed connections. `cut` counts those that opened and were then reset or got no response. The others
 * never opened and are counted by error.
 */
export function failuresOf({ errors }: Pick<ConnectSummary, "errors">) {
  const { "connection reset by peer": reset = 0, stalled = 0, ...lost } = errors;
  return { cut: reset + stalled, lost };
}

/** Whether `failuresOf` counts this error as `cut`. */
export function isCut(error = ""): boolean {
  return failuresOf({ errors: { [error]: 1 } }).cut > 0;
}

/** One attempt of `tools connect --lines`; see test/lab/go/tools/gaps.go. */
export interface ConnectResult {
  readonly startMs: number;
  readonly ok: boolean;
  readonly latencyMs: number;
  readonly error?: string;
  readonly pod?: string;
  readonly node?: string;
  readonly seenClient?: string;
}

/** A running `tools connect`. */
export class ConnectClient {
  readonly process: Spawned;

  constructor(process: Spawned) {
    this.process = process;
  }

  /** Attempts so far. */
  get results(): readonly ConnectResult[] {
    return this.process.lines
      .filter((line) => !line.startsWith('{"summary"'))
      .map((line) => JSON.parse(line) as ConnectResult);
  }

  /** Waits until at least `count` more attempts have succeeded. */
  async untilOk(count: number, timeoutMs = 30_000): Promise<void> {
    const from = this.process.lines.length;
    const ok = (process: Spawned): boolean =>
      process.lines.slice(from).filter((line) => line.includes('"ok":true')).length >= count;
    await this.process.until(`${count} successful connections`, ok, timeoutMs);
  }

  /**
   * Waits until connections have succeeded over `count` paths, which differ in the pod or in the source address that it
   * sees. A `Cluster` Service has a path from each node to each pod, and a `Local` Service one for each pod.
   */
  async untilPaths(count: number, timeoutMs = 30_000): Promise<void> {
    const paths = () =>
      new Set(this.results.filter(({ ok }) => ok).map(({ seenClient, pod }) => `${seenClient} ${pod}`));
    await this.process.until(`connections over ${count} paths`, () => paths().size >= count, timeoutMs);
  }

  /** Stops the client and returns its summary. */
  async finish(): Promise<ConnectSummary> {
    await this.process.stop();
    const last = this.process.lines.at(-1);
    if (last === undefined || !last.startsWith('{"summary"')) {
      throw new BerthError("os", `connect exited without a summary: ${this.process.stderr.slice(-1000)}`);
    }
    return JSON.parse(last) as ConnectSummary;
  }
}

/** A running capture. */
export class Capture {
  readonly #process: Spawned;
  readonly #frames: CapturedFrame[] = [];

  constructor(argv: readonly string[]) {
    const splitter = new PcapSplitter();
    this.#process = new Spawned(argv, (chunk) => {
      for (const frame of splitter.push(chunk)) if (this.#frames.length < linesMax) this.#frames.push(frame);
    });
  }

  async ready(): Promise<void> {
    await this.#process.until("tcpdump to listen", (process) => process.stderr.includes("listening on"));
  }

  /** Frames so far, as bytes. */
  get frames(): readonly CapturedFrame[] {
    return this.#frames;
  }

  /** Frames so far, decoded. */
  get decoded(): readonly DecodedFrame[] {
    return this.#frames.map(decodeFrame);
  }

  /**
   * Stops the capture and returns all frames. It waits first, because tcpdump discards unread frames when interrupted.
   * Throws BerthError "os" if the kernel dropped a frame, since the capture is then incomplete.
   */
  async stop(): Promise<readonly DecodedFrame[]> {
    await sleep(settleMs);
    await this.#process.stop("SIGINT");
    const dropped = droppedByKernel(this.#process.stderr);
    if (dropped > 0) throw new BerthError("os", `the capture is incomplete: ${dropped} frames dropped by the kernel`);
    return this.decoded;
  }
}

/** Parses from tcpdump's final output how many frames did not fit into its ring buffer. */
export function droppedByKernel(output: string): number {
  return Number(/^(\d+) packets? dropped by kernel$/m.exec(output)?.[1] ?? 0);
}
