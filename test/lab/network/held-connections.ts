import { BerthError } from "../../../lib/runtime/errors.ts";
import type { Lab } from "../lab.ts";
import type { Spawned } from "./spawned.ts";

/** The number of connections by outcome: "ok", "connection reset by peer", "timeout" or another error. */
export type ConnectionOutcomes = Readonly<Record<string, number>>;

/** Busy TCP connections from an outside client, which are never reopened; see test/lab/go/tools/hold.go. */
export class HeldConnections {
  readonly #process: Spawned;

  private constructor(process: Spawned) {
    this.#process = process;
  }

  /** Divides `count` evenly among the targets, each ADDRESS:PORT. */
  static async open(lab: Lab, client: string, targets: readonly string[], count: number): Promise<HeldConnections> {
    const process = lab.spawn(client, [lab.toolsPath, "hold", `--count=${count / targets.length}`, ...targets]);
    await process.until(`${count} open connections`, ({ lines }) => lines.includes("open"), 30_000);
    return new HeldConnections(process);
  }

  async finish(): Promise<ConnectionOutcomes> {
    await this.#process.stop("SIGTERM", 60_000);
    const [, summary] = this.#process.lines;
    if (summary === undefined) throw new BerthError("os", `hold exited without a summary: ${this.#process.stderr}`);
    return JSON.parse(summary);
  }
}
