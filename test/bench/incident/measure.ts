/**
 * `incident/…`: how many requests fail during each of the events in rows.ts. A client sends 50 requests a second to each
 * address. The other figures are the worst of all runs.
 */
import type { Berth } from "../../e2e/berth.ts";
import { formatFigure, runs } from "../figures.ts";
import { inSharedLab } from "../fixture.ts";
import { cleanUpIncidents, runIncident, setUpIncidents } from "./fixture.ts";
import { formatIncident, type IncidentResult } from "./incident.ts";
import { type IncidentRow, incidentRows } from "./rows.ts";

export const incidentNames: readonly string[] = incidentRows.map(({ name }) => name);

async function measureRow(berth: Berth, row: IncidentRow): Promise<void> {
  const count = runs(3);
  const results: IncidentResult[] = [];
  const worst: Record<string, number> = {};
  while (results.length < count) {
    const result = await runIncident(berth, row);
    const missed = result.missed.map((what) => `TARGET MISSED: ${what}`);
    console.error(`bench: ${row.name} ${results.push(result)} of ${count}: ${formatIncident(result)}`, ...missed);
    for (const [name, figure] of Object.entries({ sentMax: result.sent, ...result.figures }))
      worst[name] = Math.max(worst[name] ?? figure, figure);
  }
  const also = { ...worst, broken: results.filter(({ missed }) => missed.length > 0).length };
  console.log(formatFigure({ name: row.name, unit: "failed", samples: results.map(({ failed }) => failed), also }));
}

export async function measureIncidents(chosen: ReadonlySet<string>): Promise<void> {
  const rows = incidentRows.filter(({ name }) => chosen.has(name));
  const measure = async (berth: Berth): Promise<void> => {
    await setUpIncidents(berth);
    for (const row of rows) await measureRow(berth, row);
    await cleanUpIncidents(berth);
  };
  if (rows.length > 0) await inSharedLab(measure, { servers: 1 });
}
