/**
 * The figures `scale/bgp/…`: the CPU time that one change costs a BGP speaker and the controller. Each program runs in a
 * process of its own with the Node.js flags of its manifest, against an API server in memory.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

const PREFIX = "scale/bgp/";
const PROGRAMS = { speaker: "4-speaker.yaml", controller: "3-controller.yaml" } as const;
const pathOf = (relative: string) => fileURLToPath(new URL(relative, import.meta.url));

export const bgpScaleNames: readonly string[] = Object.keys(PROGRAMS).map((program) => `${PREFIX}${program}`);

export function measureBgpScale(chosen: ReadonlySet<string>): void {
  for (const [program, manifest] of Object.entries(PROGRAMS)) {
    if (!chosen.has(`${PREFIX}${program}`)) continue;
    const text = readFileSync(pathOf(`../../../deploy/parts/${manifest}`), "utf8");
    const flags = /command:\n(.*?)\/app\//s.exec(text)?.[1]?.match(/--\S+/g) ?? [];
    for (const addresses of ["500", "5000"]) {
      const args = [...flags, "--expose-gc", pathOf("bgp-process.ts"), program, addresses];
      execFileSync(process.execPath, args, { stdio: "inherit" });
    }
  }
}
