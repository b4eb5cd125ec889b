/** What `explain` and `doctor` advise for a pool outside the nodes' subnets. */

import { expect, test } from "@jest/globals";
import { runChecks } from "../../cli/doctor/checks.ts";
import { explainAddress } from "../../cli/explain/address.ts";
import type { Json } from "../../lib/model/decode.ts";
import { pool, vip } from "../objects.ts";
import { HEALTHY_CLUSTER, loadSubject } from "./fixtures.ts";

const ADDRESS = "192.168.1.200";
const RANGES = [`${ADDRESS}/30`];
const OLD_ADVICE = "select one with spec.l2.interfaces in the IPPool";

async function diagnose(ippool: Json) {
  const conditions = [{ type: "Announced", status: "False", reason: "NoInterface", message: OLD_ADVICE }];
  const lists = { ...HEALTHY_CLUSTER, ippools: [ippool], virtualips: [vip(ADDRESS, "web", { conditions })] };
  const { snapshot, subject } = await loadSubject(lists, ADDRESS);
  if (!("ip" in subject)) throw new Error("not an address");
  const findings = runChecks(snapshot, { version: "v1.36.0", proxy: undefined, daemonSets: [], isInstalled: true });
  const problems = findings.filter(({ isGood }) => !isGood).map(({ message }) => message);
  return { explanation: explainAddress(snapshot, subject.ip), problems };
}

test.each([
  ["made with kubectl", {}, "`kubectl edit ippool lan`", "helm"],
  ["of the chart", { "berth.dev/helm-pool": "lan" }, "`helm upgrade berth", "`kubectl edit"],
  ["copied from one of the chart", { "berth.dev/helm-pool": "other" }, "`kubectl edit ippool lan`", "helm"],
])("a pool %s gets the subnet and only the commands that apply", async (_, annotations, command, otherCommand) => {
  const { explanation, problems } = await diagnose(pool("lan", RANGES, {}, { annotations }));
  expect(problems).toHaveLength(1);
  for (const text of [explanation.conclusion, ...problems]) {
    for (const part of ["The nodes are in 10.0.0.0/24,", command, "`kubectl berth renumber lan`", "`kubectl annotate"])
      expect(text).toContain(part);
    expect(text).not.toContain(otherCommand);
  }
  expect(JSON.stringify(explanation)).not.toContain(OLD_ADVICE);
});

test("once the pool is corrected, only renumbering is left", async () => {
  const result = await diagnose(pool("lan", ["10.0.0.80"]));
  expect(result.explanation.conclusion).toContain("`kubectl berth renumber lan`");
  expect(JSON.stringify(result)).not.toMatch(/kubectl edit|l2\.interfaces/);
});

test("doctor advises on each IP family separately", async () => {
  expect((await diagnose(pool("lan", [...RANGES, "fd00::1"]))).problems).toEqual([
    expect.stringMatching(/^192.168.1.200 .* are in 10.0.0.0\/24, .*only-IPv4:/),
    expect.stringMatching(/^IPPool lan: no node has an interface for fd00::1.* no IPv6 subnet .*only-IPv6:/),
  ]);
});

test("doctor blames spec.l2.interfaces if that matches no interface", async () => {
  expect((await diagnose(pool("lan", RANGES, { l2: { interfaces: ["eth9"] } }))).problems).toEqual([
    expect.stringMatching(/\d\. Set spec.l2.interfaces to an interface that exists/),
  ]);
});
