/**
 * `make bench ONLY=scale/speaker`: the memory and main thread time of one layer 2 speaker in large clusters. Needs no
 * lab. speaker-process.ts has the measurements.
 *
 * Three cases miss their goals: a node's death with 32 speakers, IPv6 and Local Services; the death of a node that
 * holds every address; and the growth of start-up with three nodes.
 *
 * The main thread's CPU time with 1,000 nodes and 5,000 addresses, as median / 99th percentile:
 * - A Lease renewal: 0.2 / 0.7 ms. An unused label: 0.11 / 0.7 ms. An unrelated EndpointSlice: 0.07 / 0.5 ms.
 * - A node's death with 32 speakers, IPv6 and Local Services: 25 / 39 ms, or 153 ms if it held every address (one run).
 * - A Node becomes NotReady: 104 / 216 ms.
 *
 * With ten times the addresses, start-up, creation and deletion take 9, 6 and 6 times as long (with three nodes: 28, 11
 * and 8).
 */
import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { formatFigure, percentile } from "../figures.ts";
import { shippedNodeCommand } from "../processes.ts";
import type { Shape } from "./speaker-cluster.ts";
import type { Result } from "./speaker-process.ts";

/** By mode and result, the highest median that meets the goal, in the result's unit. */
const GOALS: Readonly<Record<"events" | "growth", Readonly<Record<string, number>>>> = {
  events: { heap: 64, renewal: 1_000, label: 1_000, "unrelated-slice": 1_000, death: 50 },
  growth: { start: 15, create: 15, delete: 15 },
};

const LARGE: Shape = { nodes: 1_000, speakers: 1_000, addresses: 5_000, services: "cluster" };
const CASES: Readonly<Record<string, readonly [keyof typeof GOALS, Shape]>> = {
  "scale/speaker/300-nodes": ["events", { ...LARGE, nodes: 300, speakers: 300, addresses: 1_000 }],
  "scale/speaker/1000-nodes": ["events", LARGE],
  "scale/speaker/32-speakers": ["events", { ...LARGE, speakers: 32, services: "mixed" }],
  "scale/speaker/one-holder": ["events", { ...LARGE, speakers: 32, services: "preferred" }],
  "scale/speaker/growth/1000-nodes": ["growth", LARGE],
  "scale/speaker/growth/3-nodes": ["growth", { ...LARGE, nodes: 3, speakers: 3 }],
};

export const speakerScaleNames: readonly string[] = Object.keys(CASES);

export function measureSpeakerScale(chosen: ReadonlySet<string>): void {
  const script = fileURLToPath(new URL("speaker-process.ts", import.meta.url));
  for (const [name, [mode, { nodes, speakers, addresses, services }]] of Object.entries(CASES)) {
    if (!chosen.has(name)) continue;
    const [, ...flags] = shippedNodeCommand("speaker");
    const args = [...flags, "--expose-gc", script, mode, ...[nodes, speakers, addresses].map(String), services];
    const output = execFileSync(process.execPath, args, { encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
    for (const line of output.trim().split("\n")) {
      const result = JSON.parse(line) as Result;
      console.log(formatFigure({ ...result, name: `${name}/${result.name}` }));
      const goal = GOALS[mode][result.name];
      if (goal === undefined) continue;
      const outcome = percentile(result.samples, 0.5) <= goal ? "met" : "missed";
      console.error(`bench: ${name}/${result.name}: goal ${outcome} (at most ${goal} ${result.unit})`);
    }
  }
}
