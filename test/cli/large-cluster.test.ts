/** Tests that the plugin's output stays short and correct in a cluster in which most nodes are outside layer 2. */

import { expect, test } from "@jest/globals";
import { runChecks } from "../../cli/doctor/checks.ts";
import { checkHolder } from "../../cli/explain/holder.ts";
import { renderStatus } from "../../cli/output/status.ts";
import { buildStatus } from "../../controller/view/status.ts";
import type { Json } from "../../lib/model/decode.ts";
import { LAYER2_KEY, LAYER2_NODES_MAX } from "../../lib/model/layer2-group.ts";
import { controller, node, pool, speaker, vip, withMetadata, withSpec } from "../objects.ts";
import { fakeApiFor, HEALTHY_CLUSTER, type Lists, loadSubject, observe } from "./fixtures.ts";

const NAMES = Array.from({ length: 1_000 }, (_, index) => `n${index + 1}`);
const EDGE = { role: "edge" };
const ISOLATED = { "berth.dev/hearing": '{"eth0":false}' };

/** `leaseOf` can replace a node's Lease. */
function largeCluster(layer2Nodes: number, leaseOf: (name: string) => Json | undefined = () => undefined): Lists {
  const l2 = { nodeSelector: { matchLabels: EDGE } };
  const leases = NAMES.map((name, index) => {
    const labels = { [LAYER2_KEY]: String(index < layer2Nodes) };
    return withMetadata(leaseOf(name) ?? speaker(name), { labels });
  });
  return {
    ...HEALTHY_CLUSTER,
    ippools: [pool("lan", ["10.0.0.10-10.0.0.11"], { l2 })],
    virtualips: [withSpec(vip("10.0.0.10", "web", { holder: "n1" }), { l2 })],
    nodes: NAMES.map((name, index) => node(name, index < layer2Nodes ? EDGE : {})),
    leases: [...leases, controller()],
  };
}

async function doctor(lists: Lists) {
  const proxy = { mode: "nftables", strictARP: false };
  const environment = { version: "v1.36.0", proxy, daemonSets: [], isInstalled: true };
  const findings = runChecks(await observe(fakeApiFor(lists)), environment);
  return {
    messages: findings.map(({ message }) => message),
    problems: findings.filter(({ isGood }) => !isGood).map(({ message }) => message),
    warnings: findings.filter(({ isWarning }) => isWarning).map(({ message }) => message),
  };
}

test("doctor accepts the largest measured layer 2 group, and prints one line for the healthy speakers", async () => {
  const { messages, problems, warnings } = await doctor(largeCluster(LAYER2_NODES_MAX));
  expect([...problems, ...warnings]).toEqual([]);
  expect(messages.filter((message) => message.startsWith("Node"))).toEqual([
    "Nodes n1, n2, n3, n4, n5, n6, n7, n8 and 992 more: the speakers report no problems",
  ]);
});

test("doctor warns about a larger layer 2 group, which is not a failure", async () => {
  const { problems, warnings } = await doctor(largeCluster(LAYER2_NODES_MAX + 1));
  expect(problems).toEqual([]);
  expect(warnings).toEqual([
    expect.stringMatching(
      /^101 speakers take part in layer 2.*at most 100.*spec\.l2\.nodeSelector.*\(lan\), or use BGP$/,
    ),
  ]);
});

test("doctor counts older speakers, whose Leases have no label, and does not blame BGP pools for them", async () => {
  const ippools = [pool("lan", ["192.0.2.10-192.0.2.20"], { bgp: { peers: [] } })];
  const leases = [...NAMES.map((name) => speaker(name)), controller()];
  const { warnings } = await doctor({ ...largeCluster(0), ippools, virtualips: [], leases });
  expect(warnings).toEqual([expect.stringMatching(/^1000 speakers.*No IPPool uses layer 2.*up to date$/)]);
});

test("doctor does not count expired Leases, and names only the first nodes without a speaker", async () => {
  const expired = (name: string) => (NAMES.indexOf(name) < 32 ? undefined : speaker(name, 120_000));
  const { messages, problems, warnings } = await doctor(largeCluster(NAMES.length, expired));
  expect(warnings).toEqual([]);
  expect(problems).toEqual([expect.stringMatching(/^The speakers on n33, .*n40 and 960 more are not renewing/)]);
  expect(messages).toContainEqual(expect.stringMatching(/^Nodes n33, .* and 960 more were not checked/));
});

test("doctor reports lost connectivity only in layer 2, and other problems on every node", async () => {
  const leases: Readonly<Record<string, Json>> = {
    n2: speaker("n2", 0, ISOLATED),
    n500: speaker("n500", 0, ISOLATED),
    n600: speaker("n600", 0, { "berth.dev/proxy-ready": "false" }),
  };
  expect((await doctor(largeCluster(32, (name) => leases[name]))).problems).toEqual([
    expect.stringMatching(/^Node n2: no traffic received on eth0/),
    expect.stringMatching(/^Node n600: kube-proxy is not ready/),
  ]);
});

test("status merges the rows of nodes in the same state, except with -o wide", async () => {
  const lists = largeCluster(32, (name) => (name === "n700" ? speaker(name, 120_000) : undefined));
  const status = buildStatus(await observe(fakeApiFor(lists)));
  const nodeRows = (isWide: boolean) =>
    renderStatus(status, isWide, 0, (_, text) => text)
      .split("\n")
      .filter((line) => /^n\d/.test(line))
      .map((line) => line.trim().split(/ {2,}/));
  expect(nodeRows(false)).toEqual([
    ["n1", "runs", "1"],
    ["n2, n3 and 996 more", "runs", "0"],
    ["n700", "silent", "0"],
  ]);
  expect(nodeRows(true)).toHaveLength(NAMES.length);
});

test("explain gives the pool's selector as the reason why the other nodes are not eligible", async () => {
  const { snapshot } = await loadSubject(largeCluster(32), "10.0.0.10");
  expect(snapshot.vips.map((address) => checkHolder(snapshot, address))).toMatchObject([
    {
      state: "ok",
      lines: [
        expect.stringContaining("n1"),
        expect.stringMatching(/^standby nodes: .* and 23 more$/),
        expect.stringMatching(/ and 960 more not eligible: .*nodeSelector/),
      ],
    },
  ]);
});
