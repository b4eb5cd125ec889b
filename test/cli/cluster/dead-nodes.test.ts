/** Tests what `status`, `explain` and `doctor` report about a node that seems dead, and its ready endpoints. */

import { describe, expect, test } from "@jest/globals";
import { withEndpointsOnDeadNodes } from "../../../cli/cluster/dead-nodes.ts";
import { readCluster } from "../../../cli/cluster/read.ts";
import type { Session } from "../../../cli/connect/session.ts";
import { runChecks } from "../../../cli/doctor/checks.ts";
import { addConnections, chooseTargets, describeConnections } from "../../../cli/doctor/connections.ts";
import { explainSubject } from "../../../cli/explain/read.ts";
import { buildStatus } from "../../../controller/view/status.ts";
import type { KubeApi } from "../../../lib/kube/api.ts";
import { errorFromStatus } from "../../../lib/kube/errors.ts";
import { fields, type Json } from "../../../lib/model/decode.ts";
import { notAnnounced } from "../../controller/view/fixtures.ts";
import {
  controller,
  node,
  type ServiceParts,
  service,
  slice,
  speaker,
  unreachableNode,
  vip,
  withSpec,
} from "../../objects.ts";
import { fakeApiFor, HEALTHY_CLUSTER, type Lists, noSleep, observe } from "../fixtures.ts";
import { expectConsistent } from "../reports.ts";

const ago = (ms: number): string => new Date(Date.now() - ms).toISOString();
const gone = (reporter: string, ...nodes: readonly string[]) => ({
  "berth.dev/gone-peers": JSON.stringify({ instance: `${reporter}/1`, nodes }),
});
const segment = (name: string) => ({ "berth.dev/segments": JSON.stringify({ eth0: name }) });
const web = (parts: ServiceParts = {}, name = "web"): Json =>
  service(name, { ip: "10.0.0.10", condition: ["Assigned", "10.0.0.10 from IPPool lan"], ...parts });

interface Situation {
  /** The time since n2's speaker renewed its Lease. */
  readonly silentMs?: number;
  /** The same for its kubelet. Absent if the user may not read that Lease. */
  readonly kubeletSilentMs?: number;
  /** The annotations of n1's Lease. */
  readonly n1?: Readonly<Record<string, string>>;
  /** The time since n1 took the address over from a failed node. */
  readonly failoverAgoMs?: number;
  readonly markPods?: string;
  readonly scope?: string;
  readonly lists?: Lists;
}

/** The Service web has a pod on each of n1 and n2. */
function apiFor({ silentMs = 5_000, kubeletSilentMs, n1, failoverAgoMs, markPods, scope, lists }: Situation): KubeApi {
  const annotations = {
    ...(markPods === undefined ? {} : { "berth.dev/mark-pods-not-ready": markPods }),
    ...(scope === undefined ? {} : { "berth.dev/mark-pods-scope": scope }),
  };
  const leader = { ...fields(controller()), metadata: { name: "berth-controller", annotations } };
  const holder = { node: "n1", epoch: 2, since: ago(failoverAgoMs ?? 0), reason: "holder-unreachable" };
  const api = fakeApiFor({
    ...HEALTHY_CLUSTER,
    ...(failoverAgoMs === undefined
      ? {}
      : { virtualips: [{ ...fields(vip("10.0.0.10", "web")), status: { holder } }] }),
    endpointslices: [slice("web", "n1"), slice("web", "n2")],
    leases: [speaker("n1", 0, n1), speaker("n2", silentMs, segment("n1")), leader],
    ...lists,
  });
  const get: KubeApi["get"] = async (path, options) => {
    if (!path.includes("/kube-node-lease/")) return api.get(path, options);
    if (kubeletSilentMs === undefined) throw errorFromStatus(403, undefined);
    return { items: [{ metadata: { name: "n2" }, spec: { renewTime: ago(kubeletSilentMs) } }] };
  };
  return { ...api, get };
}

const read = async (api: KubeApi) => withEndpointsOnDeadNodes(api, await observe(api));
const status = async (situation: Situation, namespace?: string) =>
  buildStatus(await read(apiFor(situation)), namespace);
const explain = (situation: Situation, subject = "svc/web") =>
  explainSubject(
    { api: apiFor(situation), namespace: "default", sleep: noSleep as Session["sleep"] } as Session,
    subject,
  ).then(expectConsistent);

const UNREACHABLE = expect.stringContaining("Node n2 is unreachable");
const REPORTED: Situation = { n1: gone("n1", "n2") };
const EXPIRED: Situation = { silentMs: 20_000, kubeletSilentMs: 20_000 };
const HELD_BY_N2: Lists = { virtualips: [vip("10.0.0.10", "web", { holder: "n2" })] };

test.each<readonly [string, Situation, string]>([
  ["a speaker reports it gone", REPORTED, "probes"],
  ["the report has ended, but an address failed over after its last renewal", { failoverAgoMs: 3_000 }, "probes"],
  ["its speaker's and its kubelet's Lease have expired", EXPIRED, "leases"],
  ["both have expired, by a clock that is ahead", { silentMs: -60_000, kubeletSilentMs: -60_000 }, "leases"],
  ["it is a holder that no speaker can probe", { ...EXPIRED, n1: segment("n0"), lists: HELD_BY_N2 }, "leases"],
  ["its speaker's Lease has expired and its kubelet's is not readable", { silentMs: 20_000 }, "speaker-lease"],
  ["its kubelet's Lease is not due yet", { silentMs: 10_000, kubeletSilentMs: 9_000 }, "speaker-lease"],
])("a node seems dead if %s", async (_, situation, evidence) => {
  expect((await status(situation)).endpointsOnDeadNodes).toMatchObject([
    { service: "default/web", nodes: ["n2"], evidence },
  ]);
  expect((await explain(situation)).links.find(({ what }) => what === "Endpoints")?.wayOut).toMatch(
    evidence === "probes" ? /^n2 seems dead/ : /^n2 may be dead.*If so,/,
  );
});

test.each<readonly [string, Situation]>([
  ["the node is reported gone but renews its Lease", { ...REPORTED, silentMs: 3_000 }],
  ["the kubelet outlived the speaker, by a clock that is behind", { silentMs: 90_000, kubeletSilentMs: 60_000 }],
  ["an earlier speaker process wrote the report", { n1: gone("old", "n2"), kubeletSilentMs: 0 }],
  [
    "the reporter's own Lease has expired",
    {
      lists: { leases: [speaker("n3", 60_000, gone("n3", "n2")), speaker("n2", 5_000), controller()] },
      kubeletSilentMs: 0,
    },
  ],
  ["the node renewed after the failover", { failoverAgoMs: 8_000, kubeletSilentMs: 0 }],
  ["the failover came long after the speaker stopped", { silentMs: 60_000, kubeletSilentMs: 0, failoverAgoMs: 0 }],
  ["the kubelet renews its Lease", { silentMs: 20_000, kubeletSilentMs: 9_000 }],
  ["the Node is still Ready minutes after its speaker stopped", { silentMs: 180_000 }],
  ["a holder has lost the API server but replies to probes", { ...EXPIRED, n1: segment("n1"), lists: HELD_BY_N2 }],
  [
    "all Leases stopped together",
    { ...EXPIRED, lists: { leases: [speaker("n1", 90_000), speaker("n2", 92_000), controller(90_000)] } },
  ],
  ["the Node is NotReady", { ...REPORTED, lists: { nodes: [node("n1"), { metadata: { name: "n2" } }] } }],
  ["the pod is not ready", { ...REPORTED, lists: { endpointslices: [slice("web", "n1"), slice("web", "n2", false)] } }],
  ["the Service has no address from Berth", { ...REPORTED, lists: { virtualips: [] } }],
])("nothing is reported if %s", async (_, situation) => {
  expect((await status(situation)).endpointsOnDeadNodes).toEqual([]);
  expect(JSON.stringify(await explain(situation))).not.toContain("dead");
});

describe("status, doctor and explain", () => {
  const steers = (renewTime = "") => ({
    "berth.dev/steering": JSON.stringify({
      instance: "n1/1",
      deadNodes: [{ node: "n2", renewTime, addresses: ["10.0.0.10"] }],
    }),
  });
  const notReady = { nodes: [node("n1"), unreachableNode("n2")], endpointslices: [slice("web", "n1")] };
  const heldByN2 = (reason: string) => [
    vip("10.0.0.10", "web", { holder: "n2", conditions: [notAnnounced(reason, reason)] }),
  ];
  const released = () => withSpec(speaker("n2"), { holderIdentity: "" });
  const MOVED = "10.0.0.10 moved to n1";
  const STEERED = "New connections to 10.0.0.10 are steered around its pods";

  async function reports(situation: Situation): Promise<readonly string[]> {
    const snapshot = await read(apiFor(situation));
    const findings = runChecks(snapshot, { version: "v1.36.0", proxy: undefined, daemonSets: [], isInstalled: true });
    const explanations = [await explain(situation), await explain(situation, "10.0.0.10")];
    return [buildStatus(snapshot), findings, ...explanations].map((report) => JSON.stringify(report));
  }

  test.each<readonly [string, Situation, string]>([
    ["seconds after a failover", { failoverAgoMs: 3_000 }, `is unreachable.*${MOVED}`],
    ["with steering", { failoverAgoMs: 3_000, n1: steers() }, `is unreachable.*${MOVED}.*${STEERED}`],
    ["an hour later", { silentMs: 3_602_000, failoverAgoMs: 3_600_000, lists: notReady }, `is unreachable.*${MOVED}`],
    ["if it never replied after a power cut", { silentMs: 600_000, n1: steers() }, `is unreachable.*${STEERED}`],
    ["if it held nothing and was not probed", EXPIRED, "may be unreachable"],
    [
      "if no node can take over",
      { n1: segment("n1"), lists: { virtualips: heldByN2("HolderUnreachable") } },
      "is unreachable",
    ],
    [
      "if its address has no endpoint",
      { n1: segment("n1"), lists: { ...notReady, virtualips: heldByN2("NoEndpoint") } },
      "is unreachable",
    ],
    [
      "if it ran the controller",
      { lists: { ...notReady, leases: [speaker("n1"), released(), controller(60_000)] } },
      "is unreachable",
    ],
  ])("name the node, and not its speaker, %s", async (_, situation, pattern) => {
    for (const report of await reports(situation)) {
      expect(report).toMatch(new RegExp(`Node n2 ${pattern}`));
      expect(report).not.toMatch(/credentials|restart kube-proxy|No speaker is running|No problems found/);
    }
  });

  test("name a rebooting node that has handed its address over and released its Lease", async () => {
    const holder = { node: "n1", epoch: 2, since: ago(2_000), reason: "hand-over-shutdown" };
    const virtualips = [{ ...fields(vip("10.0.0.10", "web")), status: { holder } }];
    const leases = [speaker("n1", 0, steers()), released(), controller()];
    for (const report of await reports({ lists: { virtualips, leases } }))
      expect(report).toMatch(new RegExp(`Node n2 is unreachable [^"]*${MOVED}. ${STEERED}`));
  });

  test("believe a steering report at once, but only until the node renews its Lease", async () => {
    const renewTime = ago(0);
    const notesIf = async (reportedTime: string) => {
      const leases = [speaker("n1", 0, steers(reportedTime)), withSpec(speaker("n2"), { renewTime }), controller()];
      return (await status({ lists: { leases } })).nodes[1]?.notes;
    };
    expect([await notesIf(renewTime), await notesIf(ago(30_000))]).toEqual([["unreachable"], []]);
  });

  test.each<readonly [string, Situation]>([
    ["its kubelet renews its Lease", { silentMs: 20_000, kubeletSilentMs: 0 }],
    ["it replies to probes", { ...EXPIRED, n1: segment("n1"), lists: HELD_BY_N2 }],
    ["it is Ready long after a failover", { silentMs: 602_000, failoverAgoMs: 600_000 }],
    ["all speakers have stopped", { lists: { leases: [speaker("n1", 20_000), speaker("n2", 20_000), controller()] } }],
  ])("blame the speaker, and not the node, if %s", async (_, situation) => {
    expect((await status(situation)).problems).toEqual([expect.stringMatching(/credentials.*restart kube-proxy/)]);
    expect((await reports(situation)).join()).not.toContain(" unreachable");
  });

  test("do not call a NotReady node unreachable while its speaker runs", async () => {
    expect((await reports({ silentMs: 0, lists: notReady })).join()).not.toContain(" unreachable");
  });
});

const OPTED_OUT = { services: [web({ annotations: { "berth.dev/mark-pods-not-ready": "false" } })] };

test.each<readonly [string, Situation, RegExp]>([
  ["is off", {}, /share of new connections fails.*Local, or turn on markPodsNotReady.*mark-pods-not-ready.yaml$/],
  ["lacks permissions", { markPods: "forbidden" }, /lacks its permissions. Run: kubectl apply -f deploy\/optional/],
  ["is on", { markPods: "true" }, /has not marked these pods.*logs/],
  ["is on but the Service opts out", { markPods: "true", lists: OPTED_OUT }, /opts out.*remove its annotation/],
  ["cannot help", { lists: { endpointslices: [slice("web", "n2")] } }, /all connections fail.*on several nodes$/],
])("the remedy fits if the setting %s", async (_, situation, remedy) => {
  expect((await status({ ...REPORTED, ...situation })).problems).toEqual([expect.stringMatching(remedy), UNREACHABLE]);
  expect((await explain({ ...REPORTED, ...situation })).conclusion).toMatch(remedy);
});

test.each(["svc/web", "10.0.0.10"])("explain %s fails the check of the endpoints", async (subject) => {
  expect((await explain(REPORTED, subject)).links.find(({ what }) => what === "Endpoints")).toMatchObject({
    state: "broken",
    lines: ["IPv4: ready on n1, n2", "but n2 seems dead (no reply to probes)"],
  });
});

test("with externalTrafficPolicy Local, the endpoints are named but are no problem", async () => {
  const situation = { ...REPORTED, lists: { services: [web({ spec: { externalTrafficPolicy: "Local" } })] } };
  expect(await status(situation)).toMatchObject({
    problems: [UNREACHABLE],
    endpointsOnDeadNodes: [{ nodes: ["n2"] }],
  });
  const { links, conclusion } = await explain(situation);
  expect(links.flatMap(({ lines }) => lines)).toContain("but n2 seems dead (no reply to probes)");
  expect(conclusion).toMatch(/^No problems found/);
});

describe("explain, for an ingress whose backend has a pod on the dead node", () => {
  const behindIngress = (spec: object = {}, isReady = true): Lists => ({
    services: [web(), service("shop", { spec: { type: "ClusterIP", ...spec } })],
    endpointslices: [slice("web", "n1"), slice("shop", "n1"), slice("shop", "n2", isReady)],
  });
  const situation = { ...REPORTED, lists: behindIngress() };

  test.each(["svc/web", "10.0.0.10"])("%s names the node and the Service in a warning", async (subject) => {
    const { links, conclusion } = await explain(situation, subject);
    expect(links.find(({ what }) => what === "Other Services")).toMatchObject({
      state: "open",
      lines: ["n2 seems dead (no reply to probes), but still has ready endpoints of default/shop"],
    });
    expect(conclusion).toMatch(/^n2 seems dead.* If this address leads to those/);
  });

  test.each([
    [{}, /markPodsNotReady=all/],
    [{ markPods: "true" }, /markPodsNotReady=all/],
    [{ markPods: "true", scope: "all" }, /has not marked these pods/],
    [{ markPods: "forbidden" }, /lacks its permissions/],
  ])("gives the remedy for %j", async (setting, remedy) => {
    expect((await explain({ ...situation, ...setting })).conclusion).toMatch(remedy);
  });

  test.each<readonly [string, Situation]>([
    ["the node is alive", { ...situation, silentMs: 0 }],
    ["the pod is not ready", { ...REPORTED, lists: behindIngress({}, false) }],
    ["the backend is headless", { ...REPORTED, lists: behindIngress({ clusterIPs: ["None"] }) }],
  ])("reports nothing if %s", async (_, other) => {
    expect((await explain(other)).conclusion).toMatch(/^No problems found/);
  });

  test("still checks the Service's own endpoints if the user may not list all EndpointSlices", async () => {
    const api = apiFor(situation);
    const get: KubeApi["get"] = (path, options) =>
      path.endsWith("/v1/endpointslices") ? Promise.reject(errorFromStatus(403, undefined)) : api.get(path, options);
    const session = { api: { ...api, get }, namespace: "default", sleep: noSleep as Session["sleep"] } as Session;
    const { links } = await explainSubject(session, "svc/web");
    expect(links.find(({ what }) => what === "Endpoints")?.state).toBe("ok");
  });
});

test("status gives Services with the same problem one line, and respects the namespace", async () => {
  const lists = {
    services: [web(), web({ ip: "10.0.0.11" }, "api")],
    virtualips: [vip("10.0.0.10", "web", { holder: "n1" }), vip("10.0.0.11", "api", { holder: "n1" })],
    endpointslices: ["web", "api"].flatMap((name) => [slice(name, "n1"), slice(name, "n2")]),
  };
  expect((await status({ ...REPORTED, lists })).problems).toEqual([
    expect.stringMatching(/^default\/web, default\/api: Ready endpoints still get traffic, but n2 seems dead/),
    UNREACHABLE,
  ]);
  expect((await status({ ...REPORTED, lists }, "shop")).problems).toEqual([UNREACHABLE]);
});

test("in a healthy cluster, status reads neither EndpointSlices nor the kubelets' Leases", async () => {
  const cluster = await readCluster(apiFor({ silentMs: 0 }));
  const get = () => Promise.reject(new Error("unexpected request"));
  expect(await withEndpointsOnDeadNodes({ ...fakeApiFor({}), get }, cluster)).toBe(cluster);
});

describe("doctor", () => {
  const environment = { version: "v1.36.0", proxy: undefined, daemonSets: [], isInstalled: true };
  async function problems(situation: Situation): Promise<readonly string[]> {
    const findings = runChecks(await read(apiFor(situation)), environment);
    return findings.filter(({ isGood, isWarning }) => !isGood || isWarning).map(({ message }) => message);
  }

  test.each([{}, { markPods: "false" }, { markPods: "true" }])("accepts a healthy cluster with %j", async (setting) => {
    expect(await problems({ silentMs: 0, ...setting })).toEqual([]);
  });

  test.each([
    [{}, true, /on for the pods of Berth's Services only/],
    [{ scope: "all" }, true, /on for the pods of all Services/],
    [{ scope: "al" }, false, /invalid scope "al", .* only Berth's Services.* kubectl -n berth-system patch configmap/],
  ])("says which pods are marked with %j", async (setting, isGood, text) => {
    const findings = runChecks(await read(apiFor({ silentMs: 0, markPods: "true", ...setting })), environment);
    expect(findings.filter(({ message }) => message.includes("markPodsNotReady"))).toMatchObject([
      { isGood, message: expect.stringMatching(text) },
    ]);
  });

  test("says what to apply if the controller lacks the permissions", async () => {
    expect(await problems({ silentMs: 0, markPods: "forbidden" })).toEqual([
      expect.stringContaining("Run: kubectl apply -f deploy/optional/mark-pods-not-ready.yaml. With Helm"),
    ]);
  });

  test("reports the endpoints, and gives them as the cause of a failed connection", async () => {
    expect(await problems(REPORTED)).toEqual([expect.stringContaining("n2 seems dead"), UNREACHABLE]);
    const snapshot = await read(apiFor(REPORTED));
    const attempt = { outcome: "timed-out", text: "timed out" } as const;
    const tested = chooseTargets(snapshot).targets.map((target) => ({ ...target, attempt }));
    const findings = addConnections(runChecks(snapshot, environment), describeConnections(snapshot, tested, [], true));
    expect(findings.filter(({ message }) => message.includes("n2 seems dead"))).toMatchObject([
      { affected: [{ services: "default/web", connection: "port 80: timed out" }] },
    ]);
  });
});
