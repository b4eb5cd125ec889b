/**
 * Entry point of `make sim SEED=… RUNS=… NODES=… FAULTS=… OUTAGES=…`. Runs random fault schedules and prints the first
 * failing seeds with their faults, then one hash of all frames and API calls, which a pure refactoring must leave
 * unchanged. It then prints the client outage caused by each fault (over OUTAGES seeds) and the failover time between
 * stalling speakers (over STALLS seeds).
 */
import { FAULTS } from "./random/faults.ts";
import { figures, OUTAGE_HEAD, outageLine, outagesOf } from "./random/outages.ts";
import { describeRun, randomRun } from "./random/random-run.ts";
import { STALLED_FAILOVER_MAX_MS, stalledFailoverMs } from "./random/stalls.ts";
import { Transcript } from "./world/transcript.ts";

function numberOf(name: string, usual: number): number {
  const text = process.env[name] ?? "";
  if (text === "") return usual;
  if (!/^(0|[1-9]\d{0,8})$/.test(text))
    throw new Error(`${name} must be a whole number up to 999999999, got "${text}"`);
  return Number(text);
}

const TOLD_MAX = 5;
const first = numberOf("SEED", 1);
const runs = numberOf("RUNS", 1_000);
const options = { nodes: numberOf("NODES", 3), addresses: numberOf("ADDRESSES", 2), faults: numberOf("FAULTS", 8) };
const startedAt = performance.now();
const all = new Transcript();
let failed = 0;
for (let seed = first; seed < first + runs; seed++) {
  const run = randomRun({ seed, addresses6: 1, isRecorded: true, ...options });
  all.note(seed, run.digest);
  if (run.wrong.length === 0) continue;
  failed += 1;
  if (failed <= TOLD_MAX) console.log(describeRun(run));
}
const seconds = (performance.now() - startedAt) / 1000;
if (runs > 0) {
  console.log(`${runs} seeds from ${first}, ${(runs / seconds).toFixed(1)} a second: ${failed} violated an invariant`);
  console.log(`Hash of all frames and API calls: ${all.digest}`);
}
const seeds = numberOf("OUTAGES", 20);
if (seeds > 0) {
  console.log(OUTAGE_HEAD);
  for (const fault of FAULTS) console.log(outageLine(outagesOf(fault, first, seeds)));
}
const stalled = Array.from({ length: numberOf("STALLS", 20) }, (_, index) => stalledFailoverMs(first + index));
if (stalled.length > 0) {
  const { p50, p99, max } = figures(stalled);
  const slow = stalled.flatMap((ms, index) => (ms > STALLED_FAILOVER_MAX_MS ? [first + index] : []));
  console.log(`Failover between stalling speakers, ${stalled.length} seeds: p50 ${p50}, p99 ${p99}, max ${max} ms`);
  if (slow.length > 0) console.log(`Seeds over ${STALLED_FAILOVER_MAX_MS} ms: ${slow.join(" ")}`);
  failed += slow.length;
}
process.exitCode = failed === 0 ? 0 : 1;
