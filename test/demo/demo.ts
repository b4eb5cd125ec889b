/** `make demo MODE=…`. All output comes from a real cluster, which keeps running afterwards. */
import { demoBgp } from "./bgp.ts";
import { installBerth, isLabRunning } from "./common.ts";
import { demoDhcp } from "./dhcp.ts";
import { demoLayer2 } from "./layer2.ts";

const DEMOS = new Map<string, typeof demoLayer2>([
  ["l2", demoLayer2],
  ["bgp", demoBgp],
  ["dhcp", demoDhcp],
]);

const mode = process.argv[2] || "l2";
const demo = DEMOS.get(mode);
if (demo === undefined) {
  console.error(`error: invalid MODE "${mode}". Expected l2 (the default), bgp or dhcp`);
  process.exit(2);
}
const isNewLab = !isLabRunning();
await demo(await installBerth(), isNewLab);
// Node.js would wait for the BGP router or the DHCP server, which keeps running with the lab.
process.exit(0);
