/**
 * `connections/…`: what happens to open connections with keepConnections off and on, and what the rules cost.
 *
 * With keepConnections, all 200 busy connections survive a move, two moves in a row, a drain, a move followed by an
 * upgrade, and a rollout under Local. Without it, none does, and that rollout also lost 36 new connections (one run). A
 * connection that never moved uploads at a median of 9.2 Gbit/s with and without Berth's table (30 runs).
 */
import { target } from "../../e2e/berth.ts";
import { formatFigure, medianOf, runs, sum } from "../figures.ts";
import { inNewLab } from "../fixture.ts";
import { ConnectionsFixture, DISCARD_PORT } from "./fixture.ts";
import { SCENARIOS } from "./scenarios.ts";

const THROUGHPUT = "connections/throughput";
export const connectionsNames: readonly string[] = [
  ...Object.keys(SCENARIOS).map((name) => `connections/${name}`),
  THROUGHPUT,
];

async function measureScenarios(fixture: ConnectionsFixture, chosen: ReadonlySet<string>, mode: string): Promise<void> {
  for (const [scenario, run] of Object.entries(SCENARIOS)) {
    const name = `connections/${scenario}`;
    if (!chosen.has(name)) continue;
    const { open, lost } = await run(fixture);
    const also = { newLost: sum(Object.values(lost)) };
    console.log(formatFigure({ name: `${name}/${mode}`, unit: "survivors", samples: [open["ok"] ?? 0], also }));
  }
}

/**
 * Uploads through the holder in pairs, once with Berth's table and once with its hooks disabled (dormant). Throughput
 * drifts too much to compare one installation with the next.
 */
async function measureThroughput(fixture: ConnectionsFixture): Promise<void> {
  const { lab } = fixture.berth;
  const [address = ""] = fixture.addressesOf("local");
  await fixture.moveTo("n1");
  await fixture.moveTo("n2");
  const nft = async (command: string): Promise<string> => {
    const { code, stdout, stderr } = await lab.exec("n2", ["nft", command]);
    if (code !== 0) throw new Error(`nft ${command}: ${stderr}`);
    return stdout;
  };
  const upload = async (flags: string): Promise<number> => {
    for (;;) {
      await nft(`add table ip berth { ${flags} }`);
      const { stdout } = await lab.exec("c1", [lab.toolsPath, "upload", target(address, DISCARD_PORT)]);
      // A renewal by the speaker wakes a dormant table.
      if ((await nft("list table ip berth")).includes("dormant") === (flags !== "")) return Number(stdout);
    }
  };
  const [off, on]: [number[], number[]] = [[], []];
  for (let run = 0; run < runs(30); run += 1) {
    const order = [async () => off.push(await upload("flags dormant;")), async () => on.push(await upload(""))];
    for (const measure of run % 2 === 0 ? order : order.reverse()) await measure();
  }
  const percentOfOff = Math.round(
    100 * medianOf([...on.entries()], ([run, value]) => value / (off[run] ?? Number.NaN)),
  );
  console.log(formatFigure({ name: `${THROUGHPUT}/off`, unit: "Mbit/s", samples: off }));
  console.log(formatFigure({ name: `${THROUGHPUT}/on`, unit: "Mbit/s", samples: on, also: { percentOfOff } }));
}

export async function measureConnections(chosen: ReadonlySet<string>): Promise<void> {
  if (!connectionsNames.some((name) => chosen.has(name))) return;
  await inNewLab(async (berth) => {
    const fixture = new ConnectionsFixture(berth);
    await berth.install();
    await fixture.build();
    await measureScenarios(fixture, chosen, "off");
    await berth.enableNftables();
    await measureScenarios(fixture, chosen, "on");
    if (chosen.has(THROUGHPUT)) await measureThroughput(fixture);
  });
}
