/** The figures of the `flash` benchmark. */
import { formatFigure, type Measurement } from "../figures.ts";

const UNITS = {
  "idle/writes": "writes/day",
  "idle/bytes": "MB/day",
  "idle/lease-writes": "writes/day",
  "idle/controller/cpu": "millicores",
  "idle/speaker/cpu": "millicores",
  "first-reply/arp": "ms",
  "first-reply/http": "ms",
  "planned-move": "ms",
  rollout: "ms",
  /** The rollout that changes `leaseSeconds` to this setting. */
  switch: "ms",
  cable: "ms",
  /** The slowest request that succeeded. */
  steered: "ms",
} as const;

export type Results = Partial<Record<keyof typeof UNITS, Measurement>>;

/** Prints a line for each figure, named `flash/FIGURE/SETTING`. */
export function printResults(setting: string, results: Results): void {
  for (const [name, measurement] of Object.entries(results) as [keyof Results, Measurement][])
    console.log(formatFigure({ name: `flash/${name}/${setting}`, unit: UNITS[name], ...measurement }));
}
