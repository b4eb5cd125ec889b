import { fileURLToPath } from "node:url";
import { runOrThrow } from "../../lab/host/run.ts";
import { goProgram, progressLogger } from "../../lab/toolchain/toolchain.ts";
import { FIRST } from "./cluster.ts";
import { inGeneratorNamespace, KERNEL_ADDRESS, NODE_MAC, SOURCE_ADDRESSES } from "./fixture.ts";
import type { RequestKind } from "./plan.ts";

/** One output line of the generator. Times are in milliseconds of the machine's clock. */
export interface GeneratorReport {
  readonly sent: number;
  readonly replies: number;
  readonly lost: number;
  readonly perSecond: number;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly beganMs: number;
  readonly endedMs: number;
}

interface GeneratorOptions {
  readonly kind: RequestKind;
  readonly addresses: number;
  /** If 0, frames are sent without waiting for replies. */
  readonly inFlight: number;
  /** If 0, each address is requested once. */
  readonly forMs: number;
}

/** Runs the request generator in test/bench/generator. It is built once and cached outside the clone. */
export class Generator {
  readonly path: string;

  private constructor(path: string) {
    this.path = path;
  }

  static async build(): Promise<Generator> {
    const directory = fileURLToPath(new URL("../generator", import.meta.url));
    return new Generator(await goProgram(directory, "generator", progressLogger("bench")));
  }

  async send({ kind, addresses, inFlight, forMs }: GeneratorOptions): Promise<GeneratorReport> {
    const first = kind === "kernel" ? KERNEL_ADDRESS : FIRST[kind === "arp" ? 4 : 6];
    const argv = [
      this.path,
      ...[
        "-interface",
        kind === "kernel" ? "eth1" : "eth0",
        "-source",
        SOURCE_ADDRESSES[kind === "nd-unicast" ? "nd" : kind],
        "-first",
        first,
      ],
      ...["-count", String(addresses), "-in-flight", String(inFlight), "-for", `${forMs}ms`],
      ...(kind === "nd-unicast" ? ["-unicast", NODE_MAC] : []),
    ];
    return JSON.parse(await runOrThrow(inGeneratorNamespace(argv), { timeoutMs: forMs + 60_000 })) as GeneratorReport;
  }
}
