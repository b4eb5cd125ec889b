/**
 * Measures the responder: starts a speaker for each number of addresses, sends it rounds of requests, and measures its
 * CPU and memory use.
 *
 * The figures in docs/measurements.md are medians of three rounds.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../../lab/host/run.ts";
import { formatFigure, type Measurement, medianOf, percentile, runs, tenths } from "../figures.ts";
import { cpuSeconds, memoryOfProcess } from "../processes.ts";
import { buildNamespaces, MeasuredSpeaker, removeNamespaces } from "./fixture.ts";
import { Generator } from "./generator.ts";
import { KERNEL_SINGLE, missedGoals, withBaselines } from "./goals.ts";
import { ADDRESSES, memoryName, type Round, SINGLE, SIZES, summary, type Workload, workloadsFor } from "./plan.ts";

const ROUNDS = 5;
const ROUND_MS = 1_000;
/** Below the three seconds after which the worker deliberately stops replying if the main thread is unresponsive. */
const BLOCK_MS = 2_000;
const HEAP_REPLIES = 1_000_000;
const WARM_ROUNDS = 8;
/**
 * Limits the heap measurement. A responder that needs more rounds for a million replies is measured over fewer replies.
 */
const HEAP_ROUNDS_MAX = 60;

type Print = (name: string, unit: string, measured: Measurement) => void;

/** Prints the requested figures and checks each against its goals. */
function printing(wanted: ReadonlySet<string>): Print {
  let kernelP50Us: number | undefined;
  return (name, unit, measured) => {
    if (!wanted.has(name)) return;
    // The kernel is measured first in every round.
    if (name === KERNEL_SINGLE) kernelP50Us = measured.also?.["p50Us"];
    const missed = missedGoals(name, measured, kernelP50Us);
    for (const what of missed ?? []) console.error(`bench: ${name} TARGET MISSED: ${what}`);
    const broken = missed === undefined ? {} : { broken: Number(missed.length > 0) };
    console.log(formatFigure({ name, unit, samples: measured.samples, also: { ...measured.also, ...broken } }));
  };
}

/** Measures the requested figures and their baselines, and prints a line for each. */
export async function measureResponder(requested: ReadonlySet<string>): Promise<void> {
  const wanted = withBaselines(requested);
  const print = printing(wanted);
  let isShown = false;
  const generator = await Generator.build();
  await buildNamespaces();
  try {
    for (const addresses of SIZES) {
      const isUsual = addresses === ADDRESSES;
      const chosen = workloadsFor(addresses, wanted);
      const single = isUsual ? Object.values(SINGLE).filter((name) => wanted.has(name)) : [];
      const isNamed = (name: string): boolean => requested.has(name);
      if (![...chosen.map(({ name }) => name), ...single, memoryName(addresses)].some(isNamed)) continue;
      console.error(`bench: responder with ${addresses} addresses of each family`);
      const speaker = await MeasuredSpeaker.start(addresses);
      try {
        const session = new Session(generator, speaker, addresses);
        await session.settle();
        if (!isShown) print(SINGLE.generator, "frames/s", await session.generatorRate());
        isShown = true;
        for (const [name, rounds] of await session.rounds(chosen)) print(name, "replies/s", summary(rounds));
        if (single.includes(SINGLE.cpu)) print(SINGLE.cpu, "ms/100000", await session.cpu());
        if (single.includes(SINGLE.heap)) print(SINGLE.heap, "B/reply", await session.heap());
        if (single.includes(SINGLE.blocked)) print(SINGLE.blocked, "replies/s", await session.blocked());
        print(memoryName(addresses), "MiB", await session.memory());
      } finally {
        await speaker.stop();
      }
    }
  } finally {
    await removeNamespaces();
  }
}

class Session {
  readonly #generator: Generator;
  readonly #speaker: MeasuredSpeaker;
  readonly #addresses: number;

  constructor(generator: Generator, speaker: MeasuredSpeaker, addresses: number) {
    this.#generator = generator;
    this.#speaker = speaker;
    this.#addresses = addresses;
  }

  /** Waits until every address gets a reply and the speaker is idle. */
  async settle(): Promise<void> {
    const sweep = async (kind: "arp" | "nd"): Promise<boolean> => {
      const report = await this.#send(kind, 64, 0);
      return report.replies === this.#addresses;
    };
    const hasAllReplies = async (): Promise<true | undefined> =>
      this.#speaker.pid > 0 && (await sweep("arp")) && (await sweep("nd")) ? true : undefined;
    await waitFor(`a reply for each of ${this.#addresses} addresses`, hasAllReplies, {
      timeoutMs: 120_000,
      everyMs: 500,
    });
    const idle = async (): Promise<true | undefined> => {
      const { cpuS } = await this.#timed(() => sleep(1_000));
      return cpuS < 0.1 ? true : undefined;
    };
    await waitFor("the speaker to become idle", idle, { timeoutMs: 120_000 });
  }

  /** Measures the frames per second that the generator can send when it does not wait for replies. */
  async generatorRate(): Promise<Measurement> {
    const samples: number[] = [];
    for (let round = 0; round < runs(ROUNDS); round += 1) samples.push((await this.#send("arp", 0)).perSecond);
    return { samples };
  }

  /** Runs every workload once per round. */
  async rounds(workloads: readonly Workload[]): Promise<ReadonlyMap<string, readonly Round[]>> {
    const results = new Map<string, Round[]>();
    const times = runs(ROUNDS);
    for (let round = 1; workloads.length > 0 && round <= times; round += 1) {
      console.error(`bench: responder, ${this.#addresses} addresses, round ${round} of ${times}`);
      for (const one of workloads) {
        const { value: report, cpuS } = await this.#timed(() => this.#generator.send({ ...one, forMs: ROUND_MS }));
        const rounds = results.get(one.name) ?? [];
        results.set(one.name, rounds);
        rounds.push(one.kind === "kernel" ? report : { ...report, cpuS });
      }
    }
    return results;
  }

  /** Measures the whole speaker's CPU milliseconds per 100,000 replies, with 64 requests in flight. */
  async cpu(): Promise<Measurement> {
    const per = async (kind: "arp" | "nd"): Promise<number> => {
      const { value, cpuS } = await this.#timed(() => this.#send(kind, 64));
      return (cpuS * 1000 * 100_000) / value.replies;
    };
    const samples: number[] = [];
    const nd: number[] = [];
    for (let round = 0; round < runs(ROUNDS); round += 1) {
      samples.push(await per("arp"));
      nd.push(await per("nd"));
    }
    return { samples, also: { nd: tenths(percentile(nd, 0.5)) } };
  }

  /**
   * Measures the frame worker's heap allocation in bytes per reply, over a million replies and including its other
   * work.
   */
  async heap(): Promise<Measurement> {
    const over = async (kind: "arp" | "nd", inFlight: number, replies: number): Promise<number> => {
      // Warm up first, because code allocates until it has been compiled.
      for (let round = 0; round < WARM_ROUNDS; round += 1) await this.#send(kind, inFlight);
      const before = await this.#speaker.allocatedBytes();
      let received = 0;
      for (let round = 0; received < replies && round < HEAP_ROUNDS_MAX; round += 1) {
        received += (await this.#send(kind, inFlight)).replies;
      }
      return ((await this.#speaker.allocatedBytes()) - before) / received;
    };
    const arp = await over("arp", 64, HEAP_REPLIES);
    const nd = await over("nd", 64, HEAP_REPLIES);
    const single = await over("arp", 1, HEAP_REPLIES / 10);
    return { samples: [arp], also: { nd: tenths(nd), oneInFlight: tenths(single) } };
  }

  /** Measures with 64 requests in flight while the main thread is blocked, and for comparison while it is not. */
  async blocked(): Promise<Measurement> {
    const rounds: Round[] = [];
    const free: Round[] = [];
    for (let round = 0; round < runs(ROUNDS); round += 1) {
      free.push(await this.#send("arp", 64));
      const { ended } = await this.#speaker.block(BLOCK_MS);
      const report = await this.#send("arp", 64);
      const { blockedFromMs, blockedToMs } = await ended;
      if (report.beganMs < blockedFromMs || report.endedMs > blockedToMs) {
        throw new Error(
          `the requests (${report.beganMs} to ${report.endedMs}) were not all sent while the main thread was blocked (${blockedFromMs} to ${blockedToMs})`,
        );
      }
      rounds.push(report);
    }
    const { also } = summary(free);
    const replies = rounds.reduce((sum, one) => sum + one.replies, 0);
    const measured = summary(rounds);
    const unblocked = {
      free: tenths(medianOf(free, (one) => one.perSecond)),
      freeP99Us: also?.["p99Us"] ?? Number.NaN,
    };
    return { samples: measured.samples, also: { ...measured.also, replies, ...unblocked } };
  }

  async memory(): Promise<Measurement> {
    const { rss, anon } = memoryOfProcess(this.#speaker.pid);
    return { samples: [rss], also: { anon: tenths(anon) } };
  }

  #send(kind: "arp" | "nd", inFlight: number, forMs = ROUND_MS) {
    return this.#generator.send({ kind, inFlight, forMs, addresses: this.#addresses });
  }

  /** Returns the action's result and the CPU time that the speaker's threads used meanwhile. */
  async #timed<T>(action: () => Promise<T>): Promise<{ readonly value: T; readonly cpuS: number }> {
    const before = cpuSeconds(this.#speaker.pid);
    const value = await action();
    return { value, cpuS: cpuSeconds(this.#speaker.pid) - before };
  }
}
