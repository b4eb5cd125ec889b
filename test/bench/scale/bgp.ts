/**
 * The figures `scale/bgp/…`: the CPU time that one change costs a BGP speaker and the controller. Each program runs in
 * a process of its own with the Node.js flags of its manifest, against an API server in memory.
 *
 * With 1,000 nodes and 5,000 addresses, one new route takes 10 ms at the median and 155 ms at the 99th percentile, and
 * the controller's heap is 43 MiB.
 */
import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { shippedNodeCommand } from "../processes.ts";

const PREFIX = "scale/bgp/";
const PROGRAMS = ["speaker", "controller"] as const;

export const bgpScaleNames: readonly string[] = PROGRAMS.map((program) => `${PREFIX}${program}`);

export function measureBgpScale(chosen: ReadonlySet<string>): void {
  const script = fileURLToPath(new URL("bgp-process.ts", import.meta.url));
  for (const program of PROGRAMS) {
    if (!chosen.has(`${PREFIX}${program}`)) continue;
    const [, ...flags] = shippedNodeCommand(program);
    for (const addresses of ["500", "5000"]) {
      const args = [...flags, "--expose-gc", script, program, addresses];
      execFileSync(process.execPath, args, { stdio: "inherit" });
    }
  }
}
