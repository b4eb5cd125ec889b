/**
 * The CPU and memory of new processes, while one Service is announced and nothing changes.
 *
 * Berth misses both goals of table.ts. Probing every 100 ms costs about 60% of a speaker's CPU time. Bare Node.js with
 * one worker and a TLS connection uses 17 MiB, Berth's two heaps add about 6.5 MiB, and native allocations 2 MiB.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { sum } from "../figures.ts";
import { cpuSeconds, memoryOfProcess } from "../processes.ts";
import type { VersusFixture } from "./fixture.ts";
import type { Figures } from "./table.ts";

const SETTLE_MS = 20_000;
/** CPU time is counted in ticks of 10 ms, so the resolution is a quarter of a millicore. */
const WINDOW_MS = 40_000;

async function millicoresOf(pids: readonly number[]): Promise<readonly number[]> {
  const startedAt = performance.now();
  const before = pids.map(cpuSeconds);
  await sleep(WINDOW_MS);
  const seconds = (performance.now() - startedAt) / 1_000;
  return pids.map((pid, index) => ((cpuSeconds(pid) - (before[index] ?? Number.NaN)) / seconds) * 1_000);
}

/** Each process is one sample. Berth has two controller replicas and MetalLB one, so their values are added up. */
export function measureIdle(fixture: VersusFixture): Promise<Figures> {
  return fixture.withService({}, async () => {
    const [speakers, controllers] = [await fixture.pids("speaker"), await fixture.pids("controller")];
    await sleep(SETTLE_MS);
    const [speakerCpu, controllerCpu] = await Promise.all([millicoresOf(speakers), millicoresOf(controllers)]);
    const [speaker, controller] = [speakers.map(memoryOfProcess), controllers.map(memoryOfProcess)];
    const total = (values: readonly number[]) => ({ samples: [sum(values)] });
    return {
      "idle/speaker/cpu": { samples: speakerCpu },
      "idle/speaker/anonymous": { samples: speaker.map(({ anon }) => anon) },
      "idle/speaker/resident": { samples: speaker.map(({ rss }) => rss) },
      "idle/controller/cpu": total(controllerCpu),
      "idle/controller/anonymous": total(controller.map(({ anon }) => anon)),
      "idle/controller/resident": total(controller.map(({ rss }) => rss)),
    };
  });
}
