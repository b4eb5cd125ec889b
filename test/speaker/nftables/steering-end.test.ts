/** How long the rules outlast a dead pod, and a node that has rebooted. */
import { describe, expect, test } from "@jest/globals";
import { slice, withRenewal, withVerdict } from "./steering-fixtures.ts";
import { GONE, HEALTHY, OPEN, RULE, started, UNANSWERED } from "./steering-harness.ts";

test.each([
  ["marked", ["10.3.0.1 n3 unready"]],
  ["removed", []],
])("the rule outlasts a dead pod that is %s by a minute, since kube-proxy may lag", async (_, deadPod) => {
  const { kernel, cluster, pollAfter } = await started();
  await pollAfter(1_000, GONE);
  cluster.slices = [slice(["10.1.0.1 n1", ...deadPod])];
  await pollAfter(0);
  await pollAfter(59_000);
  expect(kernel.table).toContain(RULE);
  await pollAfter(1_000);
  expect(kernel.table).toBe("");
});

describe("when a dead node returns with a new speaker", () => {
  const REBOOTED = withRenewal(HEALTHY, "n3", 21_000, "new/1");

  async function rebooted(pods: readonly string[]) {
    const all = await started();
    all.cluster.slices = [slice(pods)];
    await all.pollAfter(1_000, GONE);
    await all.pollAfter(20_000, REBOOTED);
    return all;
  }

  test("the rule avoids its pods for a minute, but the node no longer counts as dead", async () => {
    const { kernel, cluster, seen, pollAfter } = await rebooted(["10.1.0.1 n1", "10.3.0.1 n3"]);
    kernel.entries = [OPEN, UNANSWERED];
    for (const pod of [["10.3.0.1 n3"], [], ["10.3.0.2 n3"]]) {
      cluster.slices = [slice(["10.1.0.1 n1", ...pod])];
      await pollAfter(19_000);
      expect([kernel.table.includes(RULE), kernel.table.includes("10.3.0.")]).toEqual([true, false]);
    }
    expect([kernel.entries.length, seen.events.length, seen.reports.at(-1)?.deadNodes]).toEqual([2, 1, []]);
    await pollAfter(3_000);
    expect(kernel.table).toBe("");
  });

  test("a rule that had ended does not come back", async () => {
    const { kernel, cluster, pollAfter } = await rebooted(["10.1.0.1 n1", "10.3.0.1 n3 unready"]);
    cluster.slices = [slice(["10.1.0.1 n1", "10.3.0.2 n3"])];
    await pollAfter(1_000);
    expect(kernel.calls).not.toContain("write");
  });

  test("its pods serve if the node with the other pods dies", async () => {
    const { kernel, pollAfter } = await rebooted(["10.2.0.1 n2", "10.3.0.1 n3"]);
    await pollAfter(1_000, withVerdict(REBOOTED, "n2", { sinceMs: 22_000, reportedMs: 22_000, lastReplyMs: 21_700 }));
    expect([kernel.table.includes("dnat to 10.3.0.1"), kernel.table.includes("10.2.0.1")]).toEqual([true, false]);
  });

  test("it is dead for as long as it takes if it dies again", async () => {
    const { kernel, seen, pollAfter } = await rebooted(["10.1.0.1 n1", "10.3.0.1 n3"]);
    await pollAfter(1_000, withVerdict(REBOOTED, "n3", { sinceMs: 22_000, reportedMs: 22_000, lastReplyMs: 21_700 }));
    await pollAfter(600_000);
    expect([kernel.table.includes(RULE), seen.reports.at(-1)?.deadNodes]).toMatchObject([true, [{ node: "n3" }]]);
  });
});
