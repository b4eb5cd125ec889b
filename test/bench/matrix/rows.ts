/** The rows of the fault matrix. Each is a fault of the node that holds every address, with the allowed outcome. */
import { berthNamespace } from "../../e2e/berth.ts";
import * as faults from "./faults.ts";
import { type MatrixFixture, VICTIM } from "./fixture.ts";
import { claimFromForeignHost } from "./foreign.ts";
import type { Guarantees } from "./guarantees.ts";

/** The row that has its own setup (mass.ts). */
export const MASS = "mass-500";

export interface Row {
  readonly name: string;
  readonly runs: number;
  readonly promised: Guarantees;
  /** Whether the other nodes lose the victim. Otherwise no pod may be marked as not ready. */
  readonly disconnects?: true;
  readonly break: (stage: MatrixFixture) => Promise<faults.InjectedFault>;
}

/** The limit that must hold on a loaded machine. Missing a goal by this much is a failure even there. */
const soon = [0, 3_000] as const;
const none = [0, 0] as const;
const half = { outageMs: [0, 500] } as const;
/** No outage, except for a connection or two that waited for a CPU. */
const gapless = { outageMs: [0, 100] } as const;

const taken: Guarantees = { moved: "all", within: { outageMs: soon }, goal: half };
const handedOver: Guarantees = { moved: "all", within: { lost: none } };
/**
 * Clients with a cached entry see no outage while the speaker is unresponsive or another node takes over, because the
 * kernel still forwards. Other clients wait.
 */
const speakerUnresponsive: Guarantees = {
  within: { outageMs: soon, lost: none, anew: [0, 6_000] },
  goal: { ...gapless, anew: [0, 3_000] },
};
const untouched: Guarantees = { moved: "none", within: { outageMs: soon, lost: none, cut: none }, goal: gapless };
const undisturbed: Guarantees = { moved: "none", within: { verdicts: none } };
const localOnly: Guarantees = { moved: "local", within: { lost: none } };

const exclude = "node.kubernetes.io/exclude-from-external-load-balancers";

/** Rows whose fault is a single command. */
const sudden: readonly Row[] = [
  {
    // The baseline without a fault, which shows what the lab itself loses.
    name: "calm",
    runs: 20,
    promised: undisturbed,
    break: async () => {
      await faults.sleep(10_000);
      return {};
    },
  },
  {
    name: "cable",
    runs: 100,
    promised: taken,
    disconnects: true,
    break: async ({ berth }) => {
      await berth.lab.pullCable(VICTIM);
      return {};
    },
  },
  { name: "node", runs: 20, promised: taken, disconnects: true, break: faults.killNode },
  {
    name: "kill",
    runs: 20,
    promised: { ...speakerUnresponsive, goal: { ...speakerUnresponsive.goal, hasty: none } },
    break: faults.killSpeaker,
  },
];

const frozen = (seconds: number, runs: number, moved: "all" | "none"): Row => ({
  name: `freeze-${seconds}`,
  runs,
  promised: { ...speakerUnresponsive, moved, within: { ...speakerUnresponsive.within, stale: none } },
  break: (stage) => faults.freezeSpeaker(stage, seconds * 1_000),
});

const planned: readonly Row[] = [
  {
    name: "sigterm",
    runs: 20,
    promised: handedOver,
    break: async ({ berth }) => {
      await berth.kubectl("-n", berthNamespace, "delete", "pod", await berth.speakerOn(VICTIM), "--wait=false");
      return {};
    },
  },
  {
    name: "rollout",
    runs: 20,
    promised: untouched,
    break: async ({ berth }) => {
      await berth.kubectl("-n", berthNamespace, "rollout", "restart", "daemonset/berth-speaker");
      await berth.ready();
      return {};
    },
  },
  {
    name: "drain",
    runs: 20,
    promised: localOnly,
    break: async ({ berth }) => {
      await berth.kubectl("drain", VICTIM, "--ignore-daemonsets", "--delete-emptydir-data", "--force", "--timeout=60s");
      return { mend: async () => void (await berth.kubectl("uncordon", VICTIM)) };
    },
  },
  {
    name: "exclude",
    runs: 20,
    promised: handedOver,
    break: async ({ berth }) => {
      await berth.kubectl("label", "node", VICTIM, `${exclude}=`);
      return { mend: async () => void (await berth.kubectl("label", "node", VICTIM, `${exclude}-`)) };
    },
  },
];

/** `api-slow` took 1,500 ms once, in a run of the whole matrix, and 361 ms at most in 28 runs since. */
export const rows: readonly Row[] = [
  ...sudden,
  frozen(1, 20, "none"),
  frozen(5, 20, "all"),
  frozen(60, 5, "all"),
  ...planned,
  {
    name: "notready",
    runs: 5,
    promised: { moved: "local", within: { lost: none, early: none } },
    break: faults.makeNotReady,
  },
  // test/sim/random/stalls.ts simulates this row on overloaded nodes.
  { name: "api-down", runs: 5, promised: taken, disconnects: true, break: faults.stopApiAndFailOver },
  { name: "api-slow", runs: 20, promised: taken, disconnects: true, break: faults.slowDownApi },
  {
    name: "api-cut",
    runs: 5,
    promised: { moved: "all", within: { outageMs: soon, lost: none, early: none }, goal: gapless },
    break: faults.cutOffFromApi,
  },
  {
    name: "split",
    runs: 20,
    promised: { moved: "all", within: { outageMs: soon, double: [0, 1_200] }, goal: half },
    disconnects: true,
    break: faults.partitionVictim,
  },
  { name: "local-endpoint", runs: 20, promised: localOnly, break: faults.removeLocalEndpoint },
  { name: "iface", runs: 20, promised: taken, disconnects: true, break: faults.removeNodeAddress },
  {
    name: "iface-renamed",
    runs: 20,
    promised: { within: { outageMs: soon, lost: none }, goal: gapless },
    break: faults.renameInterface,
  },
  {
    name: "foreign",
    runs: 20,
    promised: {
      moved: "none",
      within: { outageMs: [0, 6_000], defences: [1, 1], undefended: none },
      goal: { outageMs: [0, 3_000] },
    },
    break: claimFromForeignHost,
  },
  { name: "loss-20", runs: 20, promised: undisturbed, break: faults.dropFrames },
  {
    name: "cpu",
    runs: 20,
    promised: undisturbed,
    break: async ({ berth }) => {
      await berth.lab.keepBusy(2, 30);
      return {};
    },
  },
];
