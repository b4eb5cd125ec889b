/**
 * Entry point of `make sim SEED=… RUNS=… NODES=… FAULTS=… OUTAGES=… LEASE_SECONDS=…`. Runs random fault schedules and
 * prints the first failing seeds with their faults, then one hash of all frames and API calls, which a pure refactoring
 * must leave unchanged. It then prints the client outage caused by each fault (over OUTAGES seeds) and the failover time
 * between stalling speakers (over STALLS seeds).
 */
import { FAULTS } from "./faults.ts";
import { formatOutageRow, measureOutages, OUTAGE_TABLE_HEADER, percentiles } from "./random/outages.ts";
import { describeRun, randomRun } from "./random/random-run.ts";
import { STALLED_FAILOVER_MAX_MS, stalledFailoverMs } from "./random/stalls.ts";
import { Transcript } from "./world/transcript.ts";

function readEnvNumber(name: string, defaultValue: number): number {
  const text = process.env[name] ?? "";
  if (text === "") return defaultValue;
  if (!/^(0|[1-9]\d{0,8})$/.test(text))
    throw new Error(`${name} must be a whole number up to 999999999, got "${text}"`);
  return Number(text);
}

const MAX_PRINTED_FAILURES = 5;
const first = readEnvNumber("SEED", 1);
const runs = readEnvNumber("RUNS", 1_000);
const leaseSeconds = readEnvNumber("LEASE_SECONDS", 10);
if (leaseSeconds < 10 || leaseSeconds > 60) throw new Error(`LEASE_SECONDS must be from 10 to 60, got ${leaseSeconds}`);
const options = {
  leaseSeconds,
  nodes: readEnvNumber("NODES", 3),
  addresses: readEnvNumber("ADDRESSES", 2),
  faults: readEnvNumber("FAULTS", 8),
};
const startedAt = performance.now();
const combined = new Transcript();
let failed = 0;
for (let seed = first; seed < first + runs; seed++) {
  // Even and odd seeds already differ in when they heal, so the settings alternate in pairs and in fours.
  const settings = {
    probesAllPeers: seed % 4 >= 2,
    avoidsDeadNodes: seed % 16 >= 12 ? ("all" as const) : seed % 8 >= 4,
  };
  const run = randomRun({ seed, ...settings, addresses6: 1, recordsTranscript: true, ...options });
  combined.append(seed, run.digest);
  if (run.violations.length === 0) continue;
  failed += 1;
  if (failed <= MAX_PRINTED_FAILURES) console.log(describeRun(run));
}
const seconds = (performance.now() - startedAt) / 1000;
if (runs > 0) {
  console.log(`${runs} seeds from ${first}, ${(runs / seconds).toFixed(1)} a second: ${failed} violated an invariant`);
  console.log(`Hash of all frames and API calls: ${combined.digest}`);
}
const seeds = readEnvNumber("OUTAGES", 20);
if (seeds > 0) {
  console.log(OUTAGE_TABLE_HEADER);
  for (const fault of FAULTS) console.log(formatOutageRow(measureOutages(fault, first, seeds, leaseSeconds)));
}
const stalled = Array.from({ length: readEnvNumber("STALLS", 20) }, (_, index) =>
  stalledFailoverMs(first + index, leaseSeconds),
);
if (stalled.length > 0) {
  const { p50, p99, max } = percentiles(stalled);
  const slow = stalled.flatMap((ms, index) => (ms > STALLED_FAILOVER_MAX_MS ? [first + index] : []));
  console.log(`Failover between stalling speakers, ${stalled.length} seeds: p50 ${p50}, p99 ${p99}, max ${max} ms`);
  if (slow.length > 0) console.log(`Seeds over ${STALLED_FAILOVER_MAX_MS} ms: ${slow.join(" ")}`);
  failed += slow.length;
}
process.exitCode = failed === 0 ? 0 : 1;
