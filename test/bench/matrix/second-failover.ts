/** Two nodes fail in turn while no speaker can write a holder record. */
import { setTimeout as sleep } from "node:timers/promises";
import { announcingNode } from "../../e2e/move.ts";
import { setEtcdFull } from "../../lab/cluster/etcd.ts";
import { longestReplyGapMs } from "./claims.ts";
import { type InjectedFault, reconnectNodes, untilRecordsLeaveVictim } from "./faults.ts";
import { type MatrixFixture, VICTIM } from "./fixture.ts";
import { captureClaimsDuring } from "./listening.ts";

/** By then, the victim's Lease has expired and its successor has stopped repeating its announcements. */
const BETWEEN_FAILURES_MS = 15_000;
/** Well above the rows' limit, so that a failover that never happens violates it. */
const WATCH_MS = 15_000;

/** Pulls the victim's cable and then its successor's. Only the successor is reconnected. */
async function measureSecondFailoverMs({ berth, addresses }: MatrixFixture): Promise<number> {
  const { lab } = berth;
  await lab.pullCable(VICTIM);
  await sleep(BETWEEN_FAILURES_MS);
  const successor = await announcingNode(berth, addresses[0] ?? "");
  const [claims, { fromMs, toMs }] = await captureClaimsDuring(lab, addresses, async () => {
    const fromMs = Date.now();
    await lab.pullCable(successor);
    await sleep(WATCH_MS);
    return { fromMs, toMs: Date.now() };
  });
  await lab.plugCable(successor);
  return longestReplyGapMs(claims, addresses, fromMs, toMs);
}

async function failTwice(fixture: MatrixFixture, restoreWrites: () => Promise<void>): Promise<InjectedFault> {
  const secondFailoverMs = await measureSecondFailoverMs(fixture).finally(restoreWrites);
  await untilRecordsLeaveVictim(fixture);
  return { observations: { secondFailoverMs }, undo: () => reconnectNodes(fixture) };
}

export async function failTwiceWithoutApi(fixture: MatrixFixture): Promise<InjectedFault> {
  const { lab } = fixture.berth;
  await lab.stopControlPlane();
  return failTwice(fixture, () => lab.startControlPlane());
}

export async function failTwiceWithFullEtcd(fixture: MatrixFixture): Promise<InjectedFault> {
  const { lab } = fixture.berth;
  await setEtcdFull(lab, true);
  return failTwice(fixture, () => setEtcdFull(lab, false));
}
