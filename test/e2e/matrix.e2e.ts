/**
 * Runs each row of the fault matrix once: all rows, or those whose names or prefixes are in BERTH_LAB_ROWS. It checks
 * only the limits that must hold on a loaded machine; docs/measurements.md has the real timings.
 *
 * With BERTH_LAB_MARK_PODS=true, a run fails if Berth marks a live node's pod or a Service's last ready pod. The
 * `dead-node/` rows choose that setting themselves.
 */
import { afterAll, beforeAll, describe, expect, test } from "@jest/globals";
import { cleanUpDeadNodeRows, runDeadNodeRow } from "../bench/dead-node/fixture.ts";
import { deadNodeRows, formatResult, missedLimits } from "../bench/dead-node/rows.ts";
import { namesFor } from "../bench/figures.ts";
import { cleanUpIncidents, runIncident, setUpIncidents } from "../bench/incident/fixture.ts";
import { formatIncident } from "../bench/incident/incident.ts";
import { incidentRows } from "../bench/incident/rows.ts";
import { MatrixFixture } from "../bench/matrix/fixture.ts";
import { violatedGuarantees, worstOf } from "../bench/matrix/guarantees.ts";
import { measureMass } from "../bench/matrix/mass.ts";
import { MASS, rows } from "../bench/matrix/rows.ts";
import { runRow } from "../bench/matrix/run.ts";
import { useBerth } from "./fixture.ts";

const { lab, berth } = useBerth();

const requestedRows = process.env["BERTH_LAB_ROWS"] ?? "";
const rowsOfThisLab = deadNodeRows.filter(
  ({ nodes, servers }) => nodes === lab.nodes.length && servers === lab.servers.length,
);
const incidentsOfThisLab = lab.servers.length === 1 ? incidentRows : [];
const allNames = [...rows, { name: MASS }, ...rowsOfThisLab, ...incidentsOfThisLab].map(({ name }) => name);
const wanted = requestedRows.split(",").flatMap((requested) => {
  const names = namesFor(requested, allNames);
  if (names.length === 0) throw new Error(`the matrix has no row ${requested} for this lab`);
  return names;
});
const wantedDeadNode = rowsOfThisLab.filter(({ name }) => wanted.includes(name));
const wantedIncidents = incidentsOfThisLab.filter(({ name }) => wanted.includes(name));
const wantedOthers = wanted.filter((name) => ![...wantedDeadNode, ...wantedIncidents].some((row) => row.name === name));

const MASS_GENEROUS_MS = 6_000;

function describeMatrix(): void {
  const fixture = new MatrixFixture(berth);

  beforeAll(() => fixture.build(), 600_000);

  afterAll(async () => {
    await lab.heal();
    await fixture.clear();
  }, 240_000);

  async function tryRow(name: string): Promise<void> {
    const row = rows.find((one) => one.name === name);
    if (row === undefined) throw new Error(`the matrix has no row ${name}`);
    const result = await runRow(fixture, row);
    const { outageMs, lost, cut, udpMs } = worstOf(result);
    const also = Object.entries(result.observations).map(([what, value]) => `, ${what} ${Math.round(value)}`);
    console.log(
      `${name}: ${Math.round(outageMs)} ms (UDP ${Math.round(udpMs)}), ${lost} lost, ${cut} cut, ${result.moved.length} moved, ${result.verdicts} verdicts${also.join("")}`,
    );
    expect(violatedGuarantees(row.guarantees, result)).toEqual([]);
  }

  async function tryMass(): Promise<void> {
    const { samples, also = {} } = await measureMass(berth, 1);
    console.log(
      `${MASS}: the last of 500 addresses is claimed again after ${Math.round(samples[0] ?? Number.NaN)} ms, recorded after ${also["recordedMs"]} ms; client outage ${also["outageMs"]} ms`,
    );
    expect(also["outageMs"]).toBeLessThan(MASS_GENEROUS_MS);
    expect(samples[0]).toBeLessThan(MASS_GENEROUS_MS);
  }

  test.each(wantedOthers)("%s", (name) => (name === MASS ? tryMass() : tryRow(name)), 900_000);
}

function describeDeadNode(): void {
  afterAll(() => cleanUpDeadNodeRows(berth), 240_000);

  test.each(wantedDeadNode.map((row) => [row.name, row] as const))(
    "%s",
    async (name, row) => {
      for await (const result of runDeadNodeRow(berth, row)) {
        console.log(`${name}: ${formatResult(result)}`);
        expect(missedLimits(row, row.within, result)).toEqual([]);
      }
    },
    900_000,
  );
}

function describeIncidents(): void {
  beforeAll(() => setUpIncidents(berth), 600_000);
  afterAll(() => cleanUpIncidents(berth), 600_000);

  test.each(wantedIncidents.map((row) => [row.name, row] as const))(
    "%s",
    async (name, row) => {
      const result = await runIncident(berth, row);
      console.log(`${name}: ${formatIncident(result)}`);
      expect(result.missed).toEqual([]);
    },
    900_000,
  );
}

if (wantedOthers.length > 0) describe("the fault matrix", describeMatrix);
if (wantedDeadNode.length > 0) describe("a node that dies with one of two pods", describeDeadNode);
if (wantedIncidents.length > 0) describe("everyday incidents with one server", describeIncidents);
