/**
 * The CPU, memory and Lease writes of new processes, while one Service is announced and nothing changes. Set
 * BERTH_LAB_MARK_PODS=true to measure Berth with markPodsNotReady.
 *
 * The speaker's main thread alone uses about as much CPU as MetalLB's whole speaker, so fewer wake-ups of the frame
 * worker cannot close the gap. These changes were tried and rejected (../memory.ts lists those that aimed at memory):
 *
 * - Aligning the probe ticks of a segment's speakers saves no wake-ups, and probing in lockstep slows failover.
 * - A poll limit of 110 ms cuts the worker's wake-ups from 31 to 20 a second, which saves under a millicore, but
 *   failover under stalls takes a third longer.
 * - Removing the main thread's five-second poll saves nothing measurable, so netlink events in its place cannot either.
 *
 * The figures cover 40 s, from a minute after the processes start. A speaker that has run for 15 minutes uses up to 4
 * MiB more. It uses two to four times the CPU of MetalLB's, depending on the machine, and about half goes to the frame
 * worker's probes.
 *
 * markPodsNotReady adds 1.4 millicores and 1 MiB to the controllers, and 0.3 millicores to a speaker (medians of three
 * runs each; equal runs differed by up to 2.3 millicores).
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Spawned } from "../../lab/network/spawned.ts";
import { sum } from "../figures.ts";
import { cpuSeconds, memoryOfProcess } from "../processes.ts";
import type { VersusFixture } from "./fixture.ts";
import type { Figures } from "./table.ts";

/** V8 runs two full garbage collections about 35 s after a process starts, which are no part of its idle cost. */
export const SETTLE_MS = 60_000;
/** CPU time is counted in ticks of 10 ms, so the resolution is a quarter of a millicore. */
const WINDOW_MS = 40_000;
export const DAY_MS = 86_400_000;

export async function millicoresOf(pids: readonly number[], windowMs = WINDOW_MS): Promise<readonly number[]> {
  const startedAt = performance.now();
  const before = pids.map(cpuSeconds);
  await sleep(windowMs);
  const seconds = (performance.now() - startedAt) / 1_000;
  return pids.map((pid, index) => ((cpuSeconds(pid) - (before[index] ?? Number.NaN)) / seconds) * 1_000);
}

/** Counts the watch events for the Leases in the product's namespace. */
export async function leaseWritesPerDay({ lab, product }: VersusFixture, windowMs = WINDOW_MS): Promise<number> {
  let output = "";
  const command = [lab.kubectlPath, "-n", product.namespace, "get", "leases", "--watch-only", "-o", "name"];
  const watch = new Spawned(command, (chunk) => (output += chunk));
  await sleep(windowMs).finally(() => watch.stop());
  return Math.round(((output.split("\n").length - 1) * DAY_MS) / windowMs);
}

/** Each process is one sample. Berth has two controller replicas and MetalLB one, so their values are added up. */
export function measureIdle(fixture: VersusFixture): Promise<Figures> {
  return fixture.withService({}, async () => {
    const [speakers, controllers] = [await fixture.pids("speaker"), await fixture.pids("controller")];
    await sleep(SETTLE_MS);
    const [speakerCpu, controllerCpu, writes] = await Promise.all([
      millicoresOf(speakers),
      millicoresOf(controllers),
      leaseWritesPerDay(fixture),
    ]);
    const [speaker, controller] = [speakers.map(memoryOfProcess), controllers.map(memoryOfProcess)];
    const total = (values: readonly number[]) => ({ samples: [sum(values)] });
    return {
      "idle/speaker/cpu": { samples: speakerCpu },
      "idle/speaker/anonymous": { samples: speaker.map(({ anon }) => anon) },
      "idle/speaker/resident": { samples: speaker.map(({ rss }) => rss) },
      "idle/controller/cpu": total(controllerCpu),
      "idle/controller/anonymous": total(controller.map(({ anon }) => anon)),
      "idle/controller/resident": total(controller.map(({ rss }) => rss)),
      "idle/lease-writes": { samples: [writes] },
    };
  });
}
