/**
 * Measures one program and prints its figures. The arguments are "speaker" or "controller", and the number of
 * addresses.
 */
import { formatFigure, tenths } from "../figures.ts";
import { type Change, NODES } from "./bgp-cluster.ts";
import { controllerChanges } from "./bgp-controller.ts";
import { speakerChanges } from "./bgp-speaker.ts";

const [program, addresses] = [process.argv[2], Number(process.argv[3])];

function heapMiB(): number {
  globalThis.gc?.();
  return tenths(process.memoryUsage().heapUsed / 2 ** 20);
}

async function measure({ name, runs, prepare, apply, also }: Change): Promise<void> {
  const samples: number[] = [];
  for (let run = 0; run < runs; run++) {
    await prepare?.(run);
    const before = process.cpuUsage();
    await apply(run);
    const { user, system } = process.cpuUsage(before);
    samples.push(user + system);
  }
  const figure = `scale/bgp/${program}/${NODES}x${addresses}/${name}`;
  console.log(formatFigure({ name: figure, unit: "us", samples, also: { ...also?.(), heapMiB: heapMiB() } }));
}

for (const change of await (program === "speaker" ? speakerChanges : controllerChanges)(addresses))
  await measure(change);
process.exit();
