/** Tests that the commands judge speakers and controllers by their renewals, whatever the clocks say. */

import { expect, test } from "@jest/globals";
import { observeCluster } from "../../../cli/cluster/dead-nodes.ts";
import { runChecks } from "../../../cli/doctor/checks.ts";
import { explainSubject } from "../../../cli/explain/read.ts";
import { moveAddresses } from "../../../cli/write/commands.ts";
import { rebalance } from "../../../cli/write/rebalance.ts";
import type { WriteSession } from "../../../cli/write/speaker-requests.ts";
import { buildStatus } from "../../../controller/view/status.ts";
import { fields } from "../../../lib/model/decode.ts";
import { controller, node, speaker, unreachableNode, vip, withSpec } from "../../objects.ts";
import { fakeApiFor, HEALTHY_CLUSTER } from "../fixtures.ts";

const NODES = ["n1", "n2", "n3"];
const RENEWAL_INTERVAL_MS = 3_500;

/** Seconds by which each process's clock is ahead of this machine's. */
type Skews = Readonly<Record<string, number>>;

/** A cluster whose processes, except the stopped ones, renew their Leases while the command sleeps. */
function simulate(skews: Skews, stopped: readonly string[] = [], nodes = NODES) {
  const agoMs = (name: string): number => 1 - (skews[name] ?? 0) * 1_000;
  const leaseOf = (name: string) => (name === "controller" ? controller(agoMs(name)) : speaker(name, agoMs(name)));
  const names = [...nodes, "controller"];
  const leases = names.map(leaseOf);
  const virtualips = ["10.0.0.10", "10.0.0.11"].map((address) => vip(address, "web", { holder: "n1" }));
  const lists = { ...HEALTHY_CLUSTER, nodes: nodes.map((name) => node(name)), leases, virtualips };
  const waited = { ms: 0 };
  const sleep = async (ms: number): Promise<void> => {
    waited.ms += ms;
    if (waited.ms !== RENEWAL_INTERVAL_MS) return;
    for (const [index, name] of names.entries()) {
      const renewTime = new Date(Date.now() - agoMs(name) + 1).toISOString();
      const lease = fields(leases[index]);
      if (!stopped.includes(name)) leases[index] = { ...lease, spec: { ...fields(lease["spec"]), renewTime } };
    }
  };
  const session = { api: fakeApiFor(lists), namespace: "default", sleep, dryRun: "client" } as WriteSession;
  return { session, waited };
}

async function doctorProblems(session: WriteSession): Promise<readonly string[]> {
  const environment = { version: "v1.36.0", proxy: undefined, daemonSets: [], isInstalled: true };
  const findings = runChecks(await observeCluster(session), environment);
  return findings.filter(({ isGood, isWarning }) => !isGood || isWarning).map(({ message }) => message);
}

const everywhere = (seconds: number): Skews => ({ n1: seconds, n2: seconds, n3: seconds, controller: seconds });

test.each<readonly [string, Skews]>([
  ["node n2 is about 30 s ahead", { n2: 30 }],
  ["node n2 is about 30 s behind", { n2: -30 }],
  ["node n1 is about 3600 s behind", { n1: -3_600, controller: -3_600 }],
  ["node n1 is about 60 s ahead, node n3 is about 20 s behind", { n1: 60, n3: -20 }],
  ["node n2 is about 30 s ahead, this machine is about 30 s ahead", { n1: -30, n3: -30 }],
  ["this machine is about 300 s ahead", everywhere(-300)],
  ["this machine is about 300 s behind", everywhere(300)],
])("if %s, everything counts as running and doctor names the clock", async (skew, skews) => {
  const session = () => simulate(skews).session;
  expect(buildStatus(await observeCluster(session())).problems).toEqual([]);
  expect((await explainSubject(session(), "svc/web")).conclusion).toMatch(/^No problems found/);
  const lines: string[] = [];
  for (const target of ["n2", "n3"]) await moveAddresses(session(), "10.0.0.10", target, (line) => lines.push(line));
  await rebalance(session(), (line) => lines.push(line));
  expect(lines.join("\n")).toMatch(/n1 → n2.*n1 → n3.*Addresses per node: n1 1, n2 \d, n3 \d/s);
  expect(await doctorProblems(session())).toEqual([expect.stringContaining(`Clock skew: ${skew}. `)]);
});

test("with one node, doctor names the node's clock", async () => {
  const { session } = simulate({ n1: -30 }, [], ["n1"]);
  expect(await doctorProblems(session)).toEqual([expect.stringContaining("skew: node n1 is about 30 s behind. ")]);
});

test.each([-300, -5, 300])("stopped processes are reported if their last renewal reads %i s from now", async (at) => {
  const { session, waited } = simulate({ n2: at, controller: at }, ["n2", "controller"]);
  expect(await doctorProblems(session)).toEqual([
    expect.stringContaining("No controller is active"),
    expect.stringContaining("The speaker on n2 is not renewing its Lease"),
  ]);
  expect(waited.ms).toBe(6_000);
});

test("a late renewal is neither a stopped speaker nor clock skew", async () => {
  const leases = [speaker("n1"), speaker("n2", 30_000), controller()];
  const sleep = async (): Promise<void> => void leases.splice(1, 1, speaker("n2"));
  const session = { ...simulate({}).session, api: fakeApiFor({ ...HEALTHY_CLUSTER, leases }), sleep };
  expect(await doctorProblems(session)).toEqual([]);
});

test.each<readonly [Skews, number]>([
  [{}, 0],
  [{ n2: 30 }, RENEWAL_INTERVAL_MS],
])("with the skews %j, a command waits for %i ms", async (skews, expectedMs) => {
  const { session, waited } = simulate(skews);
  await observeCluster(session);
  expect(waited.ms).toBe(expectedMs);
});

test.each([
  [15_000, 0, []],
  [17_000, 24_000, ["No controller is active", "The speaker on n2 is not renewing its Lease"]],
])("with leaseSeconds 40, Leases that stopped %i ms ago are observed for %i ms", async (agoMs, waitMs, problems) => {
  const leases = [
    speaker("n1"),
    withSpec(speaker("n2", agoMs), { leaseDurationSeconds: 40 }),
    withSpec(controller(agoMs), { leaseDurationSeconds: 32 }),
  ];
  const { session, waited } = simulate({});
  const found = await doctorProblems({ ...session, api: fakeApiFor({ ...HEALTHY_CLUSTER, leases }) });
  expect(found).toEqual(problems.map((problem) => expect.stringContaining(problem)));
  expect(waited.ms).toBe(waitMs);
});

test.each([
  [3_600, 3_650, 0],
  [10, 60, 6_000],
  [3_600, 300, 6_000],
])(
  "if a Node has been NotReady for %i s, a Lease that is %i s old is observed for %i ms",
  async (nodeS, leaseS, waitMs) => {
    const nodes = [node("n1"), unreachableNode("n2", nodeS * 1_000)];
    const leases = [speaker("n1"), speaker("n2", leaseS * 1_000), controller()];
    const { session, waited } = simulate({});
    const cluster = await observeCluster({ ...session, api: fakeApiFor({ ...HEALTHY_CLUSTER, nodes, leases }) });
    expect(buildStatus(cluster).nodes).toMatchObject([{ speaker: "runs" }, { speaker: "silent" }]);
    expect(waited.ms).toBe(waitMs);
  },
);
