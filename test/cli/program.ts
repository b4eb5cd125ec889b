/** Runs the bundled CLI against a fake API server. */

import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import type { ServerOptions } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { parseMeta } from "../../lib/model/decode.ts";
import { buildCli } from "../../scripts/image/cli.ts";
import { type FakeServer, json, startFakeServer } from "../lib/kube/fake-server.ts";
import type { Lists } from "./fixtures.ts";
import { lookUp } from "./fixtures.ts";

interface CliResult {
  readonly code: number | null;
  readonly out: string;
  readonly error: string;
}

interface FakeClusterOptions {
  /** The user that the API server authenticates the CLI as. */
  readonly user?: string;
  /** HTTP methods that this user may not use. */
  readonly refused?: readonly string[];
  /** Delay before each response. */
  readonly delayMs?: number;
  /** Serves TLS. kubectl sends no credentials without it. */
  readonly tls?: ServerOptions;
}

export class CliRunner {
  /** Holds the bundled CLI and any files that a test writes. */
  readonly directory = mkdtempSync(join(tmpdir(), "berth-cli-"));
  readonly path = join(this.directory, "kubectl-berth");
  /** Bounded by the number of clusters that a test starts. */
  readonly #servers: FakeServer[] = [];

  static async build(): Promise<CliRunner> {
    const program = new CliRunner();
    await buildCli(program.path);
    return program;
  }

  /** Starts a fake API server with these lists and writes a kubeconfig called `name` for it. */
  async cluster(name: string, lists: Lists, behaviour: FakeClusterOptions = {}): Promise<FakeServer> {
    const { user = "eve", refused = [], delayMs = 0 } = behaviour;
    const server = await startFakeServer(async ({ url, method }, response) => {
      if (delayMs > 0) await sleep(delayMs);
      const { pathname } = new URL(url, "http://server");
      const found = lookUp(lists, pathname);
      if (refused.includes(method)) {
        const resource = pathname.split("/").at(parseMeta(found ?? null) === undefined ? -1 : -2);
        const message = `${resource} is forbidden: User "${user}" cannot do that`;
        json(response, 403, { message, code: 403, reason: "Forbidden" });
      } else json(response, found === undefined ? 404 : 200, found ?? { message: "404 page not found", code: 404 });
    }, behaviour.tls);
    this.#servers.push(server);
    this.write(name, server.config().exportConfig());
    return server;
  }

  /** Writes a file into the directory and returns its path. */
  write(name: string, content: string | Buffer): string {
    const path = join(this.directory, name);
    writeFileSync(path, content);
    return path;
  }

  /**
   * Starts the CLI in the directory, in its own process group. KUBECONFIG points to the file `kubeconfig` there, and
   * there is no PATH and so no kubectl, unless `env` says otherwise.
   */
  start(args: readonly string[], env: Readonly<Record<string, string>> = {}): ChildProcessWithoutNullStreams {
    const own = { HOME: this.directory, KUBECONFIG: join(this.directory, "kubeconfig"), ...env };
    return spawn(process.execPath, [this.path, ...args], { cwd: this.directory, env: own, detached: true });
  }

  /** Like `start`, and waits for the result. */
  async run(args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<CliResult> {
    const child = this.start(args, env);
    child.stdin.end();
    const ended = new Promise<number | null>((resolve) => child.on("close", resolve));
    const [out, error] = await Promise.all([text(child.stdout), text(child.stderr)]);
    return { code: await ended, out, error };
  }

  /** Runs many command lines, a few at a time. Arguments are separated by one space, and `''` is an empty argument. */
  async runAll(lines: readonly string[]): Promise<readonly CliResult[]> {
    const results: CliResult[] = [];
    const rest = lines.entries();
    const work = async () => {
      for (const [at, line] of rest)
        results[at] = await this.run(line.split(" ").map((word) => (word === "''" ? "" : word)));
    };
    await Promise.all([work(), work()]);
    return results;
  }

  async remove(): Promise<void> {
    for (const server of this.#servers) await server.close();
    rmSync(this.directory, { recursive: true });
  }
}
