/** The rows of the fault matrix. Each is a fault of the node that holds every address, with the allowed outcome. */

import { setTimeout as sleep } from "node:timers/promises";
import { EXCLUDE_LABEL } from "../../../lib/model/node.ts";
import { berthNamespace } from "../../e2e/berth.ts";
import * as faults from "./faults.ts";
import { type MatrixFixture, VICTIM } from "./fixture.ts";
import { claimFromForeignHost } from "./foreign.ts";
import type { Guarantees } from "./guarantees.ts";
import { failTwiceWithFullEtcd, failTwiceWithoutApi } from "./second-failover.ts";

/** The row that has its own setup (mass.ts). */
export const MASS = "mass-500";

export interface Row {
  readonly name: string;
  readonly runs: number;
  readonly guarantees: Guarantees;
  /** Whether the other nodes lose the victim. Otherwise no pod may be marked as not ready. */
  readonly disconnects?: true;
  readonly inject: (fixture: MatrixFixture) => Promise<faults.InjectedFault>;
}

/** The limit that must hold on a loaded machine. Missing a goal by this much is a failure even there. */
const withinThreeSeconds = [0, 3_000] as const;
const none = [0, 0] as const;
const withinHalfSecond = { outageMs: [0, 500] } as const;
/** No outage, except for a connection or two that waited for a CPU. */
const noOutage = { outageMs: [0, 100] } as const;

const takenOver: Guarantees = { moved: "all", within: { outageMs: withinThreeSeconds }, goal: withinHalfSecond };
const handedOver: Guarantees = { moved: "all", within: { lost: none } };
/**
 * Clients with a cached entry see no outage while the speaker is unresponsive or another node takes over, because the
 * kernel still forwards. Other clients wait.
 */
const speakerUnresponsive: Guarantees = {
  within: { outageMs: withinThreeSeconds, lost: none, replyGapMs: [0, 6_000] },
  goal: { ...noOutage, replyGapMs: [0, 3_000] },
};
const untouched: Guarantees = {
  moved: "none",
  within: { outageMs: withinThreeSeconds, lost: none, cut: none },
  goal: noOutage,
};
const undisturbed: Guarantees = { moved: "none", within: { verdicts: none } };
const localOnly: Guarantees = { moved: "local", within: { lost: none } };
/**
 * No record names the first successor, so the last node trusts it for five seconds after its last reply. The clients'
 * outage has no limit, because the successor also runs one of their pods.
 */
const takenOverTwice: Guarantees = {
  moved: "all",
  within: { secondFailoverMs: [0, 8_000] },
  goal: { secondFailoverMs: [0, 6_000] },
};

/** Rows whose fault is a single command. */
const sudden: readonly Row[] = [
  {
    // The baseline without a fault, which shows what the lab itself loses.
    name: "calm",
    runs: 20,
    guarantees: undisturbed,
    inject: async () => {
      await sleep(10_000);
      return {};
    },
  },
  {
    name: "cable",
    runs: 100,
    guarantees: takenOver,
    disconnects: true,
    inject: async ({ berth }) => {
      await berth.lab.pullCable(VICTIM);
      return {};
    },
  },
  { name: "node", runs: 20, guarantees: takenOver, disconnects: true, inject: faults.killNode },
  {
    name: "kill",
    runs: 20,
    guarantees: { ...speakerUnresponsive, goal: { ...speakerUnresponsive.goal, needlessTakeovers: none } },
    inject: faults.killSpeaker,
  },
];

const frozen = (seconds: number, runs: number, moved: "all" | "none"): Row => ({
  name: `freeze-${seconds}`,
  runs,
  guarantees: { ...speakerUnresponsive, moved, within: { ...speakerUnresponsive.within, stale: none } },
  inject: (fixture) => faults.freezeSpeaker(fixture, seconds * 1_000),
});

const planned: readonly Row[] = [
  {
    name: "sigterm",
    runs: 20,
    guarantees: handedOver,
    inject: async ({ berth }) => {
      await berth.kubectl("-n", berthNamespace, "delete", "pod", await berth.speakerOn(VICTIM), "--wait=false");
      return {};
    },
  },
  {
    name: "rollout",
    runs: 20,
    guarantees: untouched,
    inject: async ({ berth }) => {
      await berth.restartSpeakers();
      return {};
    },
  },
  {
    name: "drain",
    runs: 20,
    guarantees: localOnly,
    inject: async ({ berth }) => {
      await berth.kubectl("drain", VICTIM, "--ignore-daemonsets", "--delete-emptydir-data", "--force", "--timeout=60s");
      return { undo: async () => void (await berth.kubectl("uncordon", VICTIM)) };
    },
  },
  {
    name: "exclude",
    runs: 20,
    guarantees: handedOver,
    inject: async ({ berth }) => {
      await berth.kubectl("label", "node", VICTIM, `${EXCLUDE_LABEL}=`);
      return { undo: async () => void (await berth.kubectl("label", "node", VICTIM, `${EXCLUDE_LABEL}-`)) };
    },
  },
];

export const rows: readonly Row[] = [
  ...sudden,
  frozen(1, 20, "none"),
  frozen(5, 20, "all"),
  frozen(60, 5, "all"),
  ...planned,
  {
    name: "notready",
    runs: 5,
    guarantees: { moved: "local", within: { lost: none, early: none } },
    inject: faults.makeNotReady,
  },
  // test/sim/random/stalls.ts simulates this row on overloaded nodes.
  { name: "api-down", runs: 5, guarantees: takenOver, disconnects: true, inject: faults.stopApiAndFailOver },
  { name: "api-down-twice", runs: 5, guarantees: takenOverTwice, disconnects: true, inject: failTwiceWithoutApi },
  { name: "etcd-full", runs: 5, guarantees: takenOverTwice, disconnects: true, inject: failTwiceWithFullEtcd },
  { name: "api-slow", runs: 20, guarantees: takenOver, disconnects: true, inject: faults.slowDownApi },
  {
    name: "api-cut",
    runs: 5,
    guarantees: { moved: "all", within: { outageMs: withinThreeSeconds, lost: none, early: none }, goal: noOutage },
    inject: faults.cutOffFromApi,
  },
  {
    name: "split",
    runs: 20,
    guarantees: {
      moved: "all",
      within: { outageMs: withinThreeSeconds, duplicateMs: [0, 1_200] },
      goal: withinHalfSecond,
    },
    disconnects: true,
    inject: faults.partitionVictim,
  },
  { name: "local-endpoint", runs: 20, guarantees: localOnly, inject: faults.removeLocalEndpoint },
  { name: "iface", runs: 20, guarantees: takenOver, disconnects: true, inject: faults.removeNodeAddress },
  {
    name: "iface-renamed",
    runs: 20,
    guarantees: { within: { outageMs: withinThreeSeconds, lost: none }, goal: noOutage },
    inject: faults.renameInterface,
  },
  {
    name: "foreign",
    runs: 20,
    guarantees: {
      moved: "none",
      within: { outageMs: [0, 6_000], defences: [1, 1], undefended: none },
      goal: { outageMs: [0, 3_000] },
    },
    inject: claimFromForeignHost,
  },
  { name: "loss-20", runs: 20, guarantees: undisturbed, inject: faults.dropFrames },
  {
    name: "cpu",
    runs: 20,
    guarantees: undisturbed,
    inject: async ({ berth }) => {
      await berth.lab.keepBusy(2, 30);
      return {};
    },
  },
];
