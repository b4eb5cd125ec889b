/**
 * `memory/…`: the memory use of the shipped programs in the lab. The worker thread with koffi takes 9 of a speaker's 28
 * MiB, but without it no replies would be sent while the main thread collects garbage.
 *
 * These options were tried and rejected, because they save little or cost CPU time: --lite-mode, --jitless,
 * --max-opt=0, --no-maglev, --v8-pool-size, --single-threaded-gc, --no-memory-pool, --managed-zone-memory,
 * --heap-growing-percent, --flush-code-based-on-time, --initial-old-space-size, more malloc settings, and a manual
 * collection after start-up. So were these, measured on an idle speaker:
 *
 * - --no-node-snapshot saves 1.1 MiB, but a restarted speaker takes 0.35 s longer, and its peers wait only 2 s.
 * - --max-optimized-bytecode-size=0 saves 1 to 2 MiB, but leaves even a flood of requests to the interpreter.
 * - --bytecode-old-age=1 saves 1.2 MiB, but the main thread then spends more time recompiling.
 * - --memory-reducer-gc-count=1 saves about 80 ms of CPU time once, 30 s after start-up, and costs up to 0.3 MiB.
 * - Lower thresholds for Maglev cost 3 MiB, and the compiler uses more CPU time than the worker saves.
 * - Loading BGP, nftables, DHCP and IPv6 prefixes on demand would save at most 0.6 MiB, and BGP must watch its peers
 *   anyway. Loading js-yaml on demand and dropping pino's unused modules saves 0.2 MiB, and bypassing koffi's loader
 *   0.2 MiB per thread. Minified names save 0.3 MiB, but make stack traces unreadable.
 * - The worker's `resourceLimits`, --minor-ms, --memory-saver-mode and --no-parallel-scavenge save nothing.
 * - A start-up snapshot of the bundle costs 9.5 MiB, and Node aborts if asked to add the speaker's built-in modules.
 *
 * To inspect the heap, add `--heapsnapshot-signal=SIGUSR2` to the pod's command.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type Berth, berthNamespace } from "../e2e/berth.ts";
import { type Figure, type Measurement, percentile, tenths } from "./figures.ts";
import { memoryOfProcess } from "./processes.ts";
import { createUnannouncedServices, deleteUnannouncedServices } from "./unannounced-services.ts";

/** Long enough for the first collections after the start. */
const SETTLE_MS = 60_000;

/**
 * Measures the resident and anonymous memory of a component's processes, in the shipped image with the manifest's
 * flags. `value` is the largest, because only one of two controllers is active and a median would describe the standby.
 */
export async function memoryOf(
  berth: Berth,
  component: "controller" | "speaker",
  settleMs = SETTLE_MS,
): Promise<Measurement> {
  await sleep(settleMs);
  const samples: number[] = [];
  const anon: number[] = [];
  for (const { metadata, spec } of await berth.pods(component)) {
    const pod = { node: spec.nodeName, pod: metadata.name, namespace: berthNamespace };
    for (const { pid } of await berth.lab.processesOf(pod)) {
      const memory = memoryOfProcess(pid);
      samples.push(memory.rss);
      anon.push(memory.anon);
    }
  }
  return {
    samples,
    also: {
      value: tenths(Math.max(...samples)),
      anon: tenths(Math.max(...anon)),
      anonP50: tenths(percentile(anon, 0.5)),
    },
  };
}

async function memoryLoaded(berth: Berth, component: "controller" | "speaker", services: number): Promise<Measurement> {
  await createUnannouncedServices(berth, services);
  return memoryOf(berth, component).finally(() => deleteUnannouncedServices(berth));
}

export const memoryFigures: readonly Figure[] = [
  { name: "memory/controller/idle", unit: "MiB", measure: (berth) => memoryOf(berth, "controller") },
  { name: "memory/speaker", unit: "MiB", measure: (berth) => memoryOf(berth, "speaker") },
  // This comes last, because the processes keep some of the memory that hundreds of addresses needed.
  { name: "memory/speaker/500", unit: "MiB", measure: (berth) => memoryLoaded(berth, "speaker", 500) },
  { name: "memory/controller/1000", unit: "MiB", measure: (berth) => memoryLoaded(berth, "controller", 1_000) },
];
