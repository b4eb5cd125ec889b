/**
 * `make bench ONLY=…` measures all figures, the one with that name, or those with that prefix. It
 * prints one JSON object per line on standard output, and progress on standard error.
 *
 * The responder and the bursts are measured first, in their own network namespaces. The other figures share one lab,
 * which is started and stopped for them, except that the `dead-node/`, `application/`, `incident/`, `connections/`,
 * `lan/`, `flash`, BGP and `versus/` figures have their own. A soak test lasts as long as its name says, so it runs only
 * when it is named exactly.
 */
import { BerthError } from "../../lib/runtime/errors.ts";
import { buildImage, runMain } from "../lab/host/main.ts";
import { missingForLab, refuseIfMissing } from "../lab/prerequisites.ts";
import { measureAllocation, type OtherPools } from "./allocate.ts";
import { apiServerDeathNames, measureApiServerDeath } from "./api-server-death.ts";
import { applicationNames, measureApplication } from "./application/measure.ts";
import { bgpNames, measureBgp } from "./bgp/measure.ts";
import { measureBurst } from "./burst/measure.ts";
import { burstNames } from "./burst/plan.ts";
import { connectionsNames, measureConnections } from "./connections/measure.ts";
import { deadNodeNames, measureDeadNodeRows } from "./dead-node/measure.ts";
import { type Figure, formatFigure, namesFor, printFigures } from "./figures.ts";
import { inNewLab } from "./fixture.ts";
import { FLASH, measureFlash } from "./flash/measure.ts";
import { incidentNames, measureIncidents } from "./incident/measure.ts";
import { lanNames, measureLan } from "./lan.ts";
import { failoverFigures } from "./matrix/measure.ts";
import { memoryFigures } from "./memory.ts";
import { measureResponder } from "./responder/measure.ts";
import { responderNames } from "./responder/plan.ts";
import { apiScaleNames, measureApiScale } from "./scale/api.ts";
import { bgpScaleNames, measureBgpScale } from "./scale/bgp.ts";
import { measureMemoryScale, memoryScaleNames } from "./scale/memory.ts";
import { measureSpeakerScale, speakerScaleNames } from "./scale/speaker.ts";
import { soakFigure } from "./soak/soak.ts";
import { deleteFigure } from "./unannounced-services.ts";
import { measureVersus, versusNames } from "./versus/measure.ts";

/** Needs neither root nor a cluster. */
const ALLOCATIONS: readonly (readonly [string, OtherPools])[] = [
  ["allocate/65536", "full"],
  ["allocate/refusing", "refusing"],
];

/** The figures that run in the lab, in order. Each needs Berth to be installed. */
const figures: readonly Figure[] = [...memoryFigures, deleteFigure, ...failoverFigures];

const START = "lab/warm";
const unprivilegedNames = [...ALLOCATIONS.map(([name]) => name), ...bgpScaleNames, ...speakerScaleNames];
const allNames: readonly string[] = [
  START,
  ...unprivilegedNames,
  ...responderNames,
  ...burstNames,
  ...apiScaleNames,
  ...memoryScaleNames,
  ...figures.map(({ name }) => name),
  ...deadNodeNames,
  ...applicationNames,
  ...incidentNames,
  ...apiServerDeathNames,
  ...connectionsNames,
  ...lanNames,
  FLASH,
  ...bgpNames,
  ...versusNames,
];

/** Checks that the machine can measure these figures, and then builds the image if they use it. */
function prepare(names: readonly string[]): void {
  const privileged = names.find((name) => !unprivilegedNames.includes(name));
  if (privileged === undefined) return;
  refuseIfMissing(`the benchmark ${privileged}`, missingForLab());
  buildImage();
}

async function main(only: string): Promise<void> {
  const soak = soakFigure(only);
  if (soak !== undefined) {
    prepare([only]);
    return measureInLab([soak], false);
  }
  const chosen = new Set(namesFor(only, allNames));
  if (chosen.size === 0) {
    const names = [...allNames, "soak/60m (or any other number of minutes)"];
    throw new BerthError("bad-flag", `no figure name starts with "${only}". Available: ${names.join(", ")}`);
  }
  prepare([...chosen]);
  for (const [name, others] of ALLOCATIONS)
    if (chosen.has(name)) console.log(formatFigure({ name, unit: "us", ...measureAllocation(5_000, others) }));
  measureBgpScale(chosen);
  measureSpeakerScale(chosen);
  const responder = responderNames.filter((name) => chosen.has(name));
  const bursts = burstNames.filter((name) => chosen.has(name));
  if (responder.length > 0) await measureResponder(new Set(responder));
  if (bursts.length > 0) await measureBurst(new Set(bursts));
  await measureApiScale(chosen);
  await measureMemoryScale(chosen);
  const wanted = figures.filter(({ name }) => chosen.has(name));
  if (wanted.length > 0 || chosen.has(START)) await measureInLab(wanted, chosen.has(START));
  await measureDeadNodeRows(chosen);
  await measureApplication(chosen);
  await measureIncidents(chosen);
  await measureApiServerDeath(chosen);
  await measureConnections(chosen);
  await measureLan(chosen);
  if (chosen.has(FLASH)) await measureFlash();
  await measureBgp(chosen);
  await measureVersus(chosen);
}

async function measureInLab(wanted: readonly Figure[], wantsStart: boolean): Promise<void> {
  const startedAt = performance.now();
  await inNewLab(async (berth) => {
    const startedS = (performance.now() - startedAt) / 1000;
    if (wantsStart) console.log(formatFigure({ name: START, unit: "s", samples: [startedS] }));
    await berth.install();
    await printFigures(wanted, berth);
  });
}

await runMain(() => main(process.argv[2] ?? ""));
