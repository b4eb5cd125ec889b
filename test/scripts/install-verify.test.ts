/** Tests when `make install` reports that Berth is ready. */
import { expect, test } from "@jest/globals";
import { fields, type Json } from "../../lib/model/decode.ts";
import { NFTABLES_ANNOTATION } from "../../lib/model/nftables-report.ts";
import { STEERING_ANNOTATION } from "../../lib/model/steering.ts";
import { verify } from "../../scripts/install/verify.ts";
import { fakeApiFor, HEALTHY_CLUSTER, type Lists } from "../cli/fixtures.ts";
import { controller, node, pool, service, speaker, unreachableNode, vip } from "../objects.ts";

const NO_NFT = "avoidDeadNodes does not work: the image has no nft program";
const UNCONFIRMED = expect.stringMatching(/^No speaker has confirmed its settings on n2\. Read the logs/);

const podWith = (name: string, uid = "n2"): Lists => ({
  pods: [{ metadata: { uid }, spec: { nodeName: "n2", containers: [{ env: [{ name, value: "true" }] }] } }],
});
const reporting = (report: object, annotation = STEERING_ANNOTATION): Lists => ({
  leases: [
    speaker("n1"),
    speaker("n2", 0, { [annotation]: JSON.stringify({ instance: "n2/1", ...report }) }),
    controller(),
  ],
});

/** The cluster changes to `later` after `delayMs` of simulated time. */
async function problemsOf(first: Lists, later: Lists = {}, delayMs = 0): Promise<readonly string[]> {
  const lists = {
    ...HEALTHY_CLUSTER,
    ...podWith("BERTH_AVOID_DEAD_NODES"),
    ...reporting({ isWorking: true }),
    ...first,
  };
  let nowMs = 0;
  const sleep = async (ms: number): Promise<void> => {
    nowMs += ms;
    if (nowMs >= delayMs) Object.assign(lists, later);
  };
  const environment = { version: "v1.36.0", proxy: undefined, daemonSets: [], isInstalled: false };
  return (await verify({ api: fakeApiFor(lists), sleep }, environment)).problems;
}

test("waits for a speaker that has not reported yet", async () => {
  expect(await problemsOf(reporting({}), reporting({ problem: NO_NFT }), 65_000)).toEqual([`Node n2: ${NO_NFT}`]);
  expect(await problemsOf(reporting({}), reporting({ isWorking: true }), 65_000)).toEqual([]);
  expect(await problemsOf(reporting({}))).toEqual([UNCONFIRMED]);
});

test("does not trust the previous pod's report", async () => {
  expect(await problemsOf(podWith("BERTH_AVOID_DEAD_NODES", "new"))).toEqual([UNCONFIRMED]);
});

test.each([
  ["BERTH_ANSWER_PING", "answerPing"],
  ["BERTH_KEEP_CONNECTIONS", "keepConnections"],
])("with only %s, needs only the report of %s", async (variable, feature) => {
  expect(await problemsOf(podWith(variable))).toEqual([UNCONFIRMED]);
  expect(await problemsOf(podWith(variable), reporting({ working: [feature] }, NFTABLES_ANNOTATION))).toEqual([]);
});

test.each([{}, { problem: NO_NFT }])("ignores a switched-off node that last reported %j", async (report) => {
  expect(await problemsOf({ ...reporting(report), nodes: [node("n1"), unreachableNode("n2")] })).toEqual([]);
});

test("reports an unready pool, unless it recovers soon", async () => {
  const lan = pool("lan", ["10.0.0.10-10.0.0.11"]);
  const conditions = [{ type: "Ready", status: "False", reason: "NoIPv6Prefix", message: "no prefix" }];
  const ippools: Json[] = [{ ...fields(lan), status: { conditions } }];
  expect(await problemsOf({ ippools })).toEqual(["IPPool lan: no prefix"]);
  expect(await problemsOf({ ippools }, { ippools: [lan] }, 10_000)).toEqual([]);
});

test("reports a pool in the wrong subnet that a Service already uses", async () => {
  const conditions = [{ type: "Announced", status: "False", reason: "NoInterface", message: "no interface" }];
  const lists = { ippools: [pool("lan", ["10.7.0.0/28"])], virtualips: [vip("10.7.0.1", "web", { conditions })] };
  expect(await problemsOf(lists)).toEqual([expect.stringContaining("IPPool lan: no node has an interface")]);
});

test("reports the lack of any pool, but not one Service's mistake", async () => {
  expect(await problemsOf({ ippools: [] })).toEqual([expect.stringContaining("No IPPool found")]);
  const services = [service("web", { condition: ["PoolNotFound", 'IPPool "typo" does not exist'] })];
  expect(await problemsOf({ services, virtualips: [] })).toEqual([]);
});
