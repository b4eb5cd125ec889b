/** Planned changes and a dead node, none of which should wait for a Lease. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Berth, berthNamespace, target } from "../../e2e/berth.ts";
import { moveAddress } from "../../e2e/move.ts";
import { failuresOf } from "../../lab/network/spawned.ts";
import { cleanUpDeadNodeRows, runDeadNodeRow } from "../dead-node/fixture.ts";
import { type DeadNodeResult, deadNodeRows, formatResult, missedLimits } from "../dead-node/rows.ts";
import { type Measurement, runs, sum } from "../figures.ts";
import { captureClaimsDuring } from "../matrix/listening.ts";
import type { VersusFixture } from "../versus/fixture.ts";

const WORKLOADS = ["deployment/berth-controller", "daemonset/berth-speaker"];
const STEERED_ROW = "dead-node/steered/holder";
/** A node that was seen announcing is trusted for five seconds, which would delay the next move. */
const BETWEEN_CHANGES_MS = 6_000;

/**
 * Repeats a change, which returns its duration in milliseconds, while a client connects every 10 ms. Also counts the
 * lost and reset connections, and how often the address had a new holder afterwards.
 */
function measureChange(
  fixture: VersusFixture,
  times: number,
  change: (address: string) => Promise<number>,
): Promise<Measurement> {
  const { berth, lab } = fixture;
  return fixture.withService({}, async (address) => {
    const client = lab.connect("c1", target(address));
    const samples: number[] = [];
    let moved = 0;
    for (let run = 0; run < times; run += 1) {
      await sleep(BETWEEN_CHANGES_MS);
      const before = await berth.holder(address);
      samples.push(await change(address));
      await client.untilOk(50);
      moved += Number((await berth.holder(address)) !== before);
    }
    const summary = await client.finish();
    const { cut } = failuresOf(summary);
    return { samples, also: { lost: summary.failed - cut, cut, moved } };
  });
}

/** The time from the start of `kubectl annotate` until the new holder's first gratuitous ARP. */
export function measureMove(fixture: VersusFixture): Promise<Measurement> {
  const { berth, lab } = fixture;
  return measureChange(fixture, runs(3), async (address) => {
    const holder = await berth.holder(address);
    const next = lab.node(holder === "n2" ? "n3" : "n2");
    const [claims, startMs] = await captureClaimsDuring(lab, [], async () => {
      const startMs = Date.now();
      await moveAddress(berth, address, next.name);
      await berth.holder(address, (node) => node === next.name);
      return startMs;
    });
    const first = claims.find((claim) => claim.address === address && claim.mac === next.mac);
    return (first?.timeMs ?? Number.NaN) - startMs;
  });
}

/** Runs a kubectl command that replaces the controllers and the speakers, and returns the milliseconds that takes. */
async function rollOut(berth: Berth, ...command: readonly string[]): Promise<number> {
  const startMs = Date.now();
  await berth.kubectl("-n", berthNamespace, ...command);
  await berth.ready();
  return Date.now() - startMs;
}

export function measureRollout(fixture: VersusFixture): Promise<Measurement> {
  return measureChange(fixture, runs(2), () => rollOut(fixture.berth, "rollout", "restart", ...WORKLOADS));
}

/** Changes `leaseSeconds`. Fails unless every speaker's Lease then has that duration. */
export async function measureSwitch(fixture: VersusFixture, seconds: number): Promise<Measurement> {
  const { berth, lab } = fixture;
  const setting = `BERTH_LEASE_SECONDS=${seconds}`;
  const measurement = await measureChange(fixture, 1, () => rollOut(berth, "set", "env", ...WORKLOADS, setting));
  await lab.waitUntil(`the speakers' Leases to last ${seconds} s`, async () => {
    const leases = await Promise.all(lab.nodes.map(({ name }) => berth.speakerLease(name)));
    return leases.every((lease) => lease?.leaseSeconds === seconds);
  });
  return measurement;
}

/** Pulls the cable of a holder that also runs one of two pods, with avoidDeadNodes. */
export async function measureSteered(berth: Berth): Promise<Measurement> {
  const row = deadNodeRows.find(({ name }) => name === STEERED_ROW);
  if (row === undefined) throw new Error(`the matrix has no row ${STEERED_ROW}`);
  const results: DeadNodeResult[] = [];
  for await (const result of runDeadNodeRow(berth, row, Array<number>(runs(2)).fill(row.downMs))) {
    const missed = missedLimits(row, { ...row.within, ...row.goal }, result).map((what) => `TARGET MISSED: ${what}`);
    console.error(`bench: ${row.name} ${results.push(result)}: ${formatResult(result)}`, ...missed);
  }
  await cleanUpDeadNodeRows(berth);
  const failures = results.map((result) => Object.values(result.failures));
  const worst = (name: "udpMs" | "resetMs" | "returnMs") => Math.round(Math.max(...results.map((one) => one[name])));
  return {
    samples: failures.map((services) => Math.max(...services.map(({ slowestMs }) => slowestMs))),
    also: {
      failedNew: sum(failures.flat().map(({ failed, failedInFlight }) => failed - failedInFlight)),
      udpMs: worst("udpMs"),
      resetMs: worst("resetMs"),
      returnMs: worst("returnMs"),
    },
  };
}
