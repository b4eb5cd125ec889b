/** The programs that run throughout a soak test, and the readings taken of each. */
import { readdirSync } from "node:fs";
import { type Berth, berthNamespace } from "../../e2e/berth.ts";
import { isAlive, type ProcessId } from "../../lab/host/processes.ts";
import { tenths } from "../figures.ts";
import { memoryOfProcess } from "../processes.ts";
import type { Reading } from "./growth.ts";

const PORTS = { controller: 7472, speaker: 7473 } as const;

export interface Program {
  /** `speaker/n1`. */
  readonly name: string;
  readonly process: ProcessId;
  /** The API server's proxy path to the program's metrics. */
  readonly metricsPath: string;
}

/** Returns both controllers, and the speakers of all nodes except one. */
export async function longRunningPrograms(berth: Berth, except: string): Promise<readonly Program[]> {
  const found: Program[] = [];
  for (const component of ["controller", "speaker"] as const) {
    for (const { metadata, spec } of await berth.pods(component)) {
      if (component === "speaker" && spec.nodeName === except) continue;
      const pod = { node: spec.nodeName, pod: metadata.name, namespace: berthNamespace };
      const [process] = await berth.lab.processesOf(pod);
      if (process === undefined) throw new Error(`${metadata.name} has no process`);
      const metricsPath = `/api/v1/namespaces/${berthNamespace}/pods/${metadata.name}:${PORTS[component]}/proxy/metrics`;
      found.push({ name: `${component}/${spec.nodeName}`, process, metricsPath });
    }
  }
  return found;
}

/** Throws if the program has exited, which nothing in a soak test may cause. */
export async function readProgram(berth: Berth, { name, process, metricsPath }: Program): Promise<Reading> {
  if (!isAlive(process)) throw new Error(`the process of ${name} exited, but should have run for the whole soak test`);
  const metrics = await berth.kubectl("get", "--raw", metricsPath);
  const sum = (metric: string): number =>
    [...metrics.matchAll(new RegExp(`^${metric}\\{.*\\} (\\d+)$`, "gm"))].reduce(
      (all, [, one]) => all + Number(one),
      0,
    );
  const { anon, rss } = memoryOfProcess(process.pid);
  return {
    anon: tenths(anon),
    rss: tenths(rss),
    fds: readdirSync(`/proc/${process.pid}/fd`).length,
    threads: readdirSync(`/proc/${process.pid}/task`).length,
    objects: sum("berth_informer_objects"),
    queued: sum("berth_queue_depth"),
    series: metrics.split("\n").filter((line) => line.startsWith("berth_")).length,
  };
}
