/** Summarises several runs of one row, and prints the lines for its four Services. */
import { formatFigure, type Measurement } from "../figures.ts";
import { type Outcome, SERVICES, type ServiceName } from "./fixture.ts";

/** Sums the lost and reset connections of all runs, and finds the longest gap in the UDP flows in milliseconds. */
export function samplesOf(outcomes: readonly Outcome[]): Required<Measurement> {
  const sum = (of: (outcome: Outcome) => number): number => outcomes.reduce((total, one) => total + of(one), 0);
  const udp = Math.round(Math.max(...outcomes.map(({ udpMs }) => udpMs)));
  const also = { lost: sum(({ lost }) => lost), cut: sum(({ cut }) => cut), udp };
  return { samples: outcomes.map(({ outageMs }) => outageMs), also };
}

/** Prints one line per Service, with the milliseconds without a successful new connection. */
export function printServices(row: string, runs: readonly Readonly<Record<ServiceName, Outcome>>[]): void {
  for (const name of SERVICES) {
    const outcomes = runs.map((byService) => byService[name]);
    console.log(formatFigure({ name: `failover/${row}/${name}`, unit: "ms", ...samplesOf(outcomes) }));
  }
}
