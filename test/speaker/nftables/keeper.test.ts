/** The keeper of Berth's tables, with a scripted `nft`. */
import { expect, test } from "@jest/globals";
import type { NftablesReport } from "../../../lib/model/nftables-report.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { fail, ok } from "../../../lib/runtime/result.ts";
import type { HeartbeatEvent } from "../../../speaker/lease/heartbeat-types.ts";
import { type HostState, NftablesKeeper } from "../../../speaker/nftables/io/keeper.ts";
import type { NftFailure } from "../../../speaker/nftables/io/kernel.ts";
import { FakeApi, FakeTime } from "../../lib/kube/fakes.ts";
import { LINKS, link, viewOf, vip } from "./fixtures.ts";

const ACTING = { type: "acting" } as HeartbeatEvent;
const rejected = (message: string): NftFailure => ({ kind: "rejected", message });
const aborted = (message: string): NftFailure => ({ kind: "aborted", message });
const NO_TABLE = rejected("Error: No such file or directory");
const NO_MODULE = rejected(
  "/dev/stdin:8:5-29: Error: Could not process rule: No such file or directory\n    dup to 127.0.0.1\n",
);
const BOTH = ["keepConnections", "answerPing"] as const;

function setUp(host: Partial<HostState> = {}, view = viewOf("n2")) {
  const [api, time] = [new FakeApi(), new FakeTime()];
  const kernel = { table: "", writes: 0, reject: (_script: string): NftFailure | undefined => undefined };
  const reports: NftablesReport[] = [];
  const crdProblems: string[] = [];
  const keeper = new NftablesKeeper({
    ...{ features: BOTH, node: "n2", instance: "pod/1", podName: "pod", api, clock: time, log: silentLogger },
    runNft: async (script) => {
      if (script.startsWith("list")) return kernel.table === "" ? fail(NO_TABLE) : ok("");
      kernel.writes += 1;
      const error = kernel.reject(script);
      if (error === undefined) kernel.table = script;
      return error === undefined ? ok("") : fail(error);
    },
    checkCrd: async () => [...crdProblems],
    readLayer2: () => view,
    readHost: () => ({ links: LINKS, proxy: "present", isTcpLoose: true, ...host }),
    onReport: (report) => reports.push(JSON.parse(report)),
  });
  keeper.onWatchEvent({ type: "virtual-ip", name: "vip", vip: vip("10.0.0.200") });
  const start = (): Promise<void> => {
    keeper.onHeartbeatEvent(ACTING);
    return keeper.poll();
  };
  const after = async (ms: number): Promise<void> => {
    await time.advance(ms);
    await keeper.poll();
  };
  return { keeper, kernel, crdProblems, reports, api, start, after };
}

test("only the process that holds the Lease writes, and it leaves its rules in place", async () => {
  const { keeper, kernel, reports, start, after } = setUp();
  await after(0);
  expect(kernel.writes).toBe(0);
  await start();
  expect(reports).toEqual([{ instance: "pod/1", working: BOTH, problems: [] }]);
  keeper.onHeartbeatEvent({ type: "handed-over" } as HeartbeatEvent);
  await after(600_000);
  expect([kernel.writes, kernel.table]).toEqual([1, expect.stringContaining("dup to 10.0.0.1 device 7")]);
});

test("unchanged rules are written again only to renew them, or if the table was deleted", async () => {
  const { kernel, start, after } = setUp();
  await start();
  await after(119_000);
  expect(kernel.writes).toBe(1);
  await after(1_000);
  expect(kernel.writes).toBe(2);
  kernel.table = "";
  await after(0);
  expect(kernel.table).toContain("dup to 10.0.0.1");
});

test("a kernel without dup still replies to ping, gets one event, and is tried again after 30 s", async () => {
  const { kernel, reports, api, start, after } = setUp();
  kernel.reject = (script) => (script.includes("dup") ? NO_MODULE : undefined);
  await start();
  const note = expect.stringMatching(/^keepConnections does not work: .*No such file.*nft_dup_ipv4/);
  expect([kernel.table, reports]).toEqual([
    expect.stringContaining("dnat to 10.0.0.9"),
    [{ instance: "pod/1", working: ["answerPing"], problems: [note] }],
  ]);
  await after(30_000);
  expect(api.calls.map(({ body }) => body)).toMatchObject([
    { reason: "NftablesUnavailable", regarding: { kind: "Node", name: "n2" }, note },
  ]);
  const writes = kernel.writes;
  kernel.reject = () => undefined;
  await after(29_000);
  expect(kernel.writes).toBe(writes);
  await after(1_000);
  expect(reports.slice(1)).toEqual([{ instance: "pod/1", working: BOTH, problems: [] }]);
});

test.each([
  [rejected("Error: Could not process rule: Operation not permitted"), "lacks the NET_ADMIN capability"],
  [aborted("spawn nft ENOENT"), "the image has no nft program"],
  [aborted("ended by SIGKILL"), "nft failed (ended by SIGKILL)"],
])("%j is reported for both features", async (error, cause) => {
  const { kernel, reports, start, after } = setUp();
  kernel.reject = () => error;
  await start();
  await after(5_000);
  expect(reports).toMatchObject([{ working: [], problems: BOTH.map(() => expect.stringContaining(cause)) }]);
});

test.each([
  [{ proxy: "absent" }, "If Cilium or another plugin replaces kube-proxy"],
  [{ links: [...LINKS, link(9, "kube-ipvs0")] }, "this node uses IPVS"],
] as const)("an unsuitable data plane gets only the rules for ping: %#", async (host, cause) => {
  const { kernel, reports, start } = setUp(host);
  await start();
  expect(kernel.table).not.toMatch(/dup|hook forward/);
  expect(reports).toMatchObject([{ working: ["answerPing"], problems: [expect.stringContaining(cause)] }]);
});

test.each([
  ["cilium_host", "present", "runs Cilium"],
  ["cilium_host", "unknown", "runs Cilium"],
  ["bpfin.cali", "present", "runs Calico with eBPF"],
  ["ovn-k8s-mp0", "present", "runs OVN-Kubernetes"],
] as const)(
  "with %s and kube-proxy %s, keepConnections has rules but is not reported as working",
  async (name, proxy, cause) => {
    const { kernel, reports, start } = setUp({ proxy, links: [...LINKS, link(9, name)] });
    await start();
    expect(kernel.table).toContain("dup to 10.0.0.1");
    expect(reports).toMatchObject([{ working: ["answerPing"], problems: [expect.stringContaining(cause)] }]);
  },
);

test("the rules stay while kube-proxy restarts", async () => {
  const { kernel, reports, start } = setUp({ proxy: "unknown" });
  await start();
  expect([kernel.table, reports[0]?.problems]).toEqual([expect.stringContaining("dup to 10.0.0.1"), []]);
});

test("if nft cannot start, the rules stay in place and the next update tries again", async () => {
  const { kernel, reports, start, after } = setUp();
  await start();
  const rules = kernel.table;
  kernel.reject = (script) => (script === rules ? aborted("Error: spawn ENOMEM") : undefined);
  await after(120_000);
  expect(kernel.table).toBe(rules);
  kernel.reject = () => undefined;
  await after(0);
  expect(reports.map(({ working }) => working)).toEqual([BOTH, [], BOTH]);
});

test("a node without an address of its own reports that neither feature works", async () => {
  const interfaces = [{ name: "eth0", subnets: [], address4: "", linkLocal: "fe80::9" }];
  const { reports, start } = setUp({ links: [link(7, "eth0", "fe80::9")] }, { ...viewOf("n2"), interfaces });
  await start();
  const problems = ["the interface eth0 has no IPv4 address", "the node has no IPv4 address"].map((text) =>
    expect.stringContaining(text),
  );
  expect(reports).toMatchObject([{ working: [], problems }]);
});

test("neither feature is used while the CRD would drop its field", async () => {
  const { kernel, crdProblems, reports, start, after } = setUp();
  crdProblems.push("the CRD is out of date");
  await start();
  expect(kernel.table).not.toMatch(/hook/);
  crdProblems.pop();
  await after(5_000);
  const problems = BOTH.map((feature) => `${feature} does not work: the CRD is out of date`);
  expect(reports).toMatchObject([
    { working: [], problems },
    { working: BOTH, problems: [] },
  ]);
});
