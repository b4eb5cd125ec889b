/** Drives the speaker's BGP side with cluster events, and checks what it asks of the engine and what it reports. */
import { describe, expect, test } from "@jest/globals";
import { errorFromStatus, KubeError } from "../../../lib/kube/errors.ts";
import { BGP_ANNOTATION, parseBgpReport } from "../../../lib/model/bgp/report.ts";
import { fields, type Json } from "../../../lib/model/decode.ts";
import { parseSpeakerLease } from "../../../lib/model/speaker-lease.ts";
import { mergeServiceSlices } from "../../../speaker/eligibility/endpoints.ts";
import type { NodeObjectInfo } from "../../../speaker/eligibility/node.ts";
import { listDefaultGateways } from "../../../speaker/host/gateways.ts";
import { routeTable } from "../host/proc-routes.ts";
import { ADDRESS, Harness, HEALTHY, nextUpdate, peer } from "./speaker-harness.ts";

interface RouteCase {
  readonly when: string;
  readonly announces: boolean;
  readonly node?: Partial<NodeObjectInfo>;
  readonly ranks?: Readonly<Record<string, number>>;
  readonly policy?: "Local";
  readonly ready?: readonly string[];
  readonly terminating?: readonly string[];
  readonly isProxyReady?: false;
  readonly isStrict?: true;
}

const ROUTE_CASES: readonly RouteCase[] = [
  { when: "a pod is ready on another node", announces: true },
  { when: "no pod is ready", announces: false, ready: [] },
  { when: "the Node is NotReady", announces: true, node: { ready: false } },
  { when: "the Node is out of service", announces: false, node: { outOfService: true }, ranks: {} },
  { when: "drained", announces: false, node: { drained: true } },
  { when: "drained, and no other node has a session", announces: true, node: { drained: true }, ranks: { n1: 0 } },
  { when: "all nodes are drained", announces: true, node: { drained: true }, ranks: { n2: 2 } },
  {
    when: "drained, and the others have the exclude label",
    announces: false,
    node: { drained: true },
    ranks: { n2: 1 },
  },
  { when: "drained, and the others cannot forward", announces: true, node: { drained: true }, ranks: { n2: 3 } },
  { when: "excluded by label", announces: false, node: { excluded: true } },
  { when: "strictly excluded, even if alone", announces: false, node: { excluded: true }, ranks: {}, isStrict: true },
  { when: "kube-proxy has not started", announces: false, isProxyReady: false },
  { when: "the pod network is unavailable", announces: false, node: { networkUnavailable: true } },
  { when: "the network agent is not ready", announces: false, node: { agentNotReady: true } },
  { when: "no node's network agent is ready", announces: true, node: { agentNotReady: true }, ranks: { n2: 3 } },
  { when: "Local, with a pod here", announces: true, policy: "Local", ready: ["n1", "n2"] },
  { when: "Local, without a pod here", announces: false, policy: "Local" },
  {
    when: "Local, drained, with the only pod",
    announces: true,
    policy: "Local",
    ready: ["n1"],
    node: { drained: true },
  },
  { when: "Local, terminating, with a pod ready elsewhere", announces: false, policy: "Local", terminating: ["n1"] },
  { when: "Local, terminating, with no pod ready", announces: true, policy: "Local", ready: [], terminating: ["n1"] },
  {
    when: "Local, terminating, and the ready node has no session",
    announces: true,
    policy: "Local",
    terminating: ["n1"],
    ranks: {},
  },
];

describe("routes", () => {
  test.each(ROUTE_CASES)("$when: announces is $announces", async (row) => {
    const harness = new Harness({ strictExcludeLabel: row.isStrict === true });
    await harness.start([peer("tor", {}, row.ranks ?? { n2: 0 })], row.node, row.isProxyReady);
    await harness.serve(row.policy ?? "Cluster", row.ready ?? ["n2"], row.terminating);
    expect(harness.sessions).toEqual([row.announces ? `tor 10.0.0.1 ${ADDRESS}` : "tor 10.0.0.1"]);
  });

  test("stay while the network agent restarts, and leave once it has been not ready for two minutes", async () => {
    const harness = new Harness();
    await harness.start([peer("tor", {}, { n2: 0 })]);
    const sessionsAfter = async (agentNotReady: boolean, forMs: number) => {
      harness.speaker.onWatchEvent({ type: "node", name: "n1", node: { ...HEALTHY, agentNotReady } });
      await nextUpdate();
      await harness.time.advance(forMs);
      await harness.serve("Cluster", ["n2"]);
      return harness.sessions;
    };
    const announced = [`tor 10.0.0.1 ${ADDRESS}`];
    for (const forMs of [100_000, 119_000]) {
      expect(await sessionsAfter(false, 0)).toEqual(announced);
      expect(await sessionsAfter(true, forMs)).toEqual(announced);
    }
    await harness.time.advance(1_000);
    await nextUpdate();
    expect(harness.sessions).toEqual(["tor 10.0.0.1"]);
    expect(await sessionsAfter(false, 0)).toEqual(announced);
  });

  test("go only to the pool's peers, and leave with the Service or the bgp block", async () => {
    const harness = new Harness();
    await harness.start([peer("a"), peer("b", { addresses: ["10.0.0.2"] })]);
    await harness.serve("Cluster", ["n2"], [], { bgp: { peers: ["b"] } });
    expect(harness.sessions).toEqual(["a 10.0.0.1", `b 10.0.0.2 ${ADDRESS}`]);
    for (const spec of [{ bgp: { peers: [] } }, { services: [] }, { bgp: null }]) {
      await harness.serve("Cluster", ["n2"]);
      await harness.serve("Cluster", ["n2"], [], spec);
      expect(harness.sessions).toEqual(["a 10.0.0.1", "b 10.0.0.2"]);
    }
  });

  test("of a drained node stay with the routers of an AS that no better node reaches", async () => {
    const harness = new Harness();
    const otherAs = peer("dmz", { asn: 64501, addresses: ["10.0.0.3"] });
    await harness.start([peer("a", {}, { n2: 0 }), peer("b", { addresses: ["10.0.0.2"] }), otherAs], { drained: true });
    await harness.serve("Cluster", ["n2"]);
    expect(harness.sessions).toEqual(["a 10.0.0.1", "b 10.0.0.2", `dmz 10.0.0.3 ${ADDRESS}`]);
  });

  test.each([
    { when: "moves here", from: ["n2"], ready: ["n1"], terminating: ["n2"], announces: [false, true, true] },
    { when: "moves away", from: ["n1"], ready: ["n2"], terminating: ["n1"], announces: [true, true, false] },
    { when: "replaces a dead one", from: ["n2"], ready: ["n1"], terminating: [], announces: [true, true, true] },
    { when: "is the first", from: [], ready: ["n1"], terminating: [], announces: [true, true, true] },
  ])("wait for kube-proxy only while another node serves, when a Local pod $when", async (row) => {
    const harness = new Harness();
    await harness.start([peer("tor", {}, { n1: 0, n2: 0 })]);
    await harness.serve("Local", row.from);
    await harness.serve("Local", row.ready, row.terminating);
    const announces: boolean[] = [];
    for (const elapsedMs of [0, 2_500, 1_000]) {
      await harness.time.advance(elapsedMs);
      await nextUpdate();
      announces.push(harness.desired?.[0]?.routes.has(ADDRESS) === true);
    }
    expect(announces).toEqual(row.announces);
  });

  test("are not given to the engine again after a change that does not affect them", async () => {
    const harness = new Harness();
    await harness.start([peer("tor")]);
    await harness.serve("Cluster", ["n2"]);
    const [{ desired }, timers] = [harness, harness.time.pending];
    harness.speaker.onWatchEvent({ type: "node", name: "n1", node: { ...HEALTHY, labels: { build: "2" } } });
    const edited = { ...fields(peer("tor", {}, { n2: 0 })), metadata: { name: "tor", resourceVersion: "2" } };
    harness.api.watches[0]?.handlers.onEvent("MODIFIED", edited);
    for (const ready of [["n2"], ["n1", "n2"]]) {
      const slice = { service: "ns/other", addressType: "IPv4", hasAny: true, ready, serving: ready } as const;
      harness.speaker.onWatchEvent({ type: "endpoints", service: "ns/other", endpoints: mergeServiceSlices([slice]) });
      await harness.serve("Cluster", ready);
    }
    expect(harness.desired).toBe(desired);
    expect(harness.time.pending).toBe(timers);
  });

  test("stay while kube-proxy restarts", async () => {
    const harness = new Harness();
    await harness.start([peer("tor", {}, { n2: 0 })]);
    harness.speaker.onProxyReady(false);
    await harness.serve("Cluster", ["n2"]);
    expect(harness.sessions).toEqual([`tor 10.0.0.1 ${ADDRESS}`]);
  });
});

describe("sessions", () => {
  test("follow the node selector and the default gateway, and one router gets one session", async () => {
    const harness = new Harness();
    const elsewhere = peer("rack-b", { nodeSelector: { matchLabels: { rack: "b" } } });
    await harness.start([peer("a"), peer("copy"), peer("gateway", { addresses: [] }), elsewhere]);
    expect(harness.sessions).toEqual(["a 10.0.0.1"]);
    expect(harness.report).toBe("");
    harness.setSessions([]);
    const reasons = parseBgpReport(harness.report, "i1")?.sessions.map(({ peer, reason }) => `${peer} ${reason}`);
    expect(reasons).toEqual(["copy DuplicatePeer", "gateway NoGateway"]);
    harness.gateways = ["10.0.0.254"];
    harness.speaker.poll();
    await nextUpdate();
    expect(harness.sessions).toEqual(["a 10.0.0.1", "gateway 10.0.0.254"]);
  });

  test("of an unnumbered peer name a missing interface, and do not fall back to the gateway", async () => {
    const harness = new Harness();
    harness.gateways = ["10.0.0.254"];
    await harness.start([peer("tor", { addresses: [], interface: "no-such-link" })]);
    expect(harness.sessions).toEqual([]);
    expect(parseBgpReport(harness.report, "i1")?.sessions).toMatchObject([{ reason: "NoInterface" }]);
  });

  test("use the IPv6 gateway only if there is no IPv4 one", () => {
    const ipv6 = "eth0 ::/0 via fe80::1";
    expect(listDefaultGateways(routeTable(["eth0 0.0.0.0/0 via 10.0.0.1", ipv6]))).toEqual(["10.0.0.1"]);
    expect(listDefaultGateways(routeTable([ipv6]))).toEqual(["fe80::1%eth0"]);
  });

  test("open only once this process holds the Lease and has all routes", async () => {
    const harness = new Harness();
    await harness.listPeers([peer("tor")]);
    harness.speaker.onWatchEvent({ type: "node", name: "n1", node: HEALTHY });
    harness.speaker.onWatchEvent({ type: "synced" });
    await harness.serve("Cluster", ["n2"]);
    expect(harness.sessions).toBeUndefined();
    harness.speaker.onHeartbeatEvent({ type: "acting", adopt: "i0" });
    await nextUpdate();
    expect(harness.sessions).toEqual([`tor 10.0.0.1 ${ADDRESS}`]);
  });

  test.each([
    { event: { type: "handed-over", to: "i2" }, mode: "restart" },
    { event: { type: "leaving" }, mode: "withdraw" },
  ] as const)("close with $mode after $event.type", async ({ event, mode }) => {
    const harness = new Harness();
    await harness.start([peer("tor")]);
    harness.speaker.onHeartbeatEvent(event);
    await harness.speaker.stop("withdraw");
    await harness.serve("Cluster", ["n2"]);
    expect(harness.stops).toEqual([mode]);
    expect(harness.sessions).toEqual(["tor 10.0.0.1"]);
  });
});

test("without a BGPPeer or a BGP address, there is no engine and no report", async () => {
  const harness = new Harness();
  await harness.start([]);
  await harness.serve("Cluster", ["n2"], [], { bgp: null });
  expect({ sessions: harness.sessions, report: harness.report }).toEqual({ sessions: undefined, report: "" });
});

describe("the report", () => {
  async function establish(): Promise<string> {
    const harness = new Harness();
    await harness.start([peer("tor")], { excluded: true });
    const announced = new Set(["2001:db8::1", "203.0.113.2", "203.0.113.9", "203.0.113.1"]);
    harness.setSessions([
      { peer: "tor", address: "10.0.0.1", isEstablished: true, reason: "", message: "", announced },
    ]);
    return harness.report;
  }

  test("has the rank and the announced ranges, and is void for another process", async () => {
    const text = await establish();
    const report = parseBgpReport(text, "i1");
    expect(report).toMatchObject({ rank: 1, sessions: [{ peer: "tor", isEstablished: true }] });
    expect(JSON.parse(text).announced).toEqual(["203.0.113.1-203.0.113.2", "203.0.113.9", "2001:db8::1"]);
    expect(parseBgpReport(text, "i2")).toBeUndefined();
  });

  test("follows the addresses of an aggregate, and the withdrawal of routes", async () => {
    const harness = new Harness();
    await harness.start([peer("tor")]);
    const announce = (...prefixes: string[]) => {
      const session = { peer: "tor", address: "10.0.0.1", isEstablished: true, reason: "", message: "" };
      harness.setSessions([{ ...session, announced: new Set(prefixes) }]);
    };
    announce("203.0.113.0/24", "198.51.100.1");
    await harness.serve("Cluster", ["n2"], [], { bgp: { routes: [{ prefixLength: { ipv4: 24 } }] } });
    expect(JSON.parse(harness.report).announced).toEqual(["198.51.100.1", ADDRESS]);
    announce("203.0.113.0/24");
    expect(JSON.parse(harness.report).announced).toEqual([ADDRESS]);
  });

  test("tells a successor which sessions the hand-over closes", async () => {
    const successor = new Harness();
    successor.lease = parseSpeakerLease({
      metadata: { name: "berth-speaker-n1", annotations: { [BGP_ANNOTATION]: await establish() } },
    });
    await successor.listPeers([peer("tor", { addresses: ["10.0.0.1", "10.0.0.2"] })]);
    successor.speaker.onWatchEvent({ type: "node", name: "n1", node: HEALTHY });
    successor.speaker.onWatchEvent({ type: "synced" });
    successor.speaker.onHeartbeatEvent({ type: "acting", adopt: "i1" });
    await nextUpdate();
    expect(successor.desired?.map(({ isHandedOver }) => isHandedOver)).toEqual([true, false]);
  });

  test("keeps a successor that may not list BGPPeers from taking over", async () => {
    const metadata = { name: "berth-speaker-n1", annotations: { [BGP_ANNOTATION]: await establish() } };
    const lease = parseSpeakerLease({ metadata, spec: { holderIdentity: "i1" } });
    const [forbidden, allowed] = [new Harness(), new Harness()];
    await forbidden.api.last.refuse(errorFromStatus(403, undefined));
    await allowed.listPeers([peer("tor")]);
    expect(forbidden.speaker.takeOverProblem(lease)).toContain("list and watch bgppeers");
    expect(forbidden.speaker.takeOverProblem(undefined)).toBeUndefined();
    expect(allowed.speaker.takeOverProblem(lease)).toBeUndefined();
  });
});

describe("passwords", () => {
  const signed = peer("tor", { passwordSecret: "md5" });
  const plain = peer("plain", { addresses: ["10.0.0.2"] });
  const forbidden = errorFromStatus(403, undefined);
  const secret = (password: string | undefined, resourceVersion = "1") => ({
    metadata: { name: "md5", namespace: "berth-system", resourceVersion },
    data: password === undefined ? {} : { password: Buffer.from(password).toString("base64") },
  });
  const list = (...items: Json[]) => ({ metadata: { resourceVersion: "1" }, items });
  const passwordsOf = ({ desired }: Harness) => desired?.map(({ config }) => config.password);
  const reportOf = ({ report }: Harness) => parseBgpReport(report, "i1")?.sessions.find(({ peer }) => peer === "tor");

  async function start(...peers: Json[]): Promise<Harness> {
    const harness = new Harness();
    await harness.start(peers);
    return harness;
  }

  /** Answers the latest list request, and waits for the update that follows. */
  async function respond({ api }: Harness, response: Json | KubeError): Promise<void> {
    await (response instanceof KubeError ? api.last.refuse(response) : api.last.answer(response));
    await nextUpdate();
  }

  async function establish(): Promise<Harness> {
    const harness = await start(signed);
    await respond(harness, list(secret("s3cret")));
    const session = { peer: "tor", address: "10.0.0.1", isEstablished: true, reason: "", message: "" };
    harness.setSessions([{ ...session, announced: new Set() }]);
    return harness;
  }

  test("only this node's Secrets are read, before any session opens, and without the line break", async () => {
    const elsewhere = peer("rack-b", { passwordSecret: "other", nodeSelector: { matchLabels: { rack: "b" } } });
    const harness = await start(plain, signed, elsewhere);
    expect(harness.api.calls.slice(1)).toMatchObject([
      { path: "/api/v1/namespaces/berth-system/secrets", options: { query: { fieldSelector: "metadata.name=md5" } } },
    ]);
    expect(harness.desired).toBeUndefined();
    await respond(harness, list(secret(`${"x".repeat(80)}\n`)));
    expect(passwordsOf(harness)).toEqual([undefined, "x".repeat(80)]);
    harness.api.watches[0]?.handlers.onEvent("DELETED", signed);
    await nextUpdate();
    expect(harness.api.watches[1]).toMatchObject({ query: { fieldSelector: "metadata.name=md5" }, closed: true });
  });

  test("a slow Secret delays the other peers by two seconds", async () => {
    const harness = await start(plain, signed);
    await harness.time.advance(2_000);
    harness.setSessions([]);
    expect([harness.sessions, reportOf(harness)?.reason]).toEqual([["plain 10.0.0.2"], "Connecting"]);
  });

  test.each([
    ["SecretForbidden", forbidden, "--resource-name=md5"],
    ["SecretUnavailable", errorFromStatus(500, undefined), "berth-system/md5"],
    ["SecretNotFound", list(), "create secret generic md5"],
    ["SecretInvalid", list(secret(undefined)), 'no key "password"'],
    ["SecretInvalid", list(secret("\n")), "empty"],
    ["SecretInvalid", list(secret("ä".repeat(41))), "longer than 80 bytes"],
  ])("%s opens no session (case %#)", async (reason, response, text) => {
    const harness = await start(plain, signed);
    await respond(harness, response);
    harness.setSessions([]);
    expect(harness.sessions).toEqual(["plain 10.0.0.2"]);
    expect(reportOf(harness)).toMatchObject({ reason, message: expect.stringContaining(text) });
  });

  test("a new permission takes effect at the next retry", async () => {
    const harness = await start(signed);
    await respond(harness, forbidden);
    await harness.time.advance(100);
    await respond(harness, list(secret("s3cret")));
    expect(passwordsOf(harness)).toEqual(["s3cret"]);
  });

  test.each([
    ["a deleted Secret", list(), /last known password.*does not exist/],
    ["a lost permission", forbidden, /last known password.*may not read/],
    ["an API outage", errorFromStatus(503, undefined), /^$/],
  ])("the session keeps its password after %s, and follows a later change", async (_, response, warning) => {
    const harness = await establish();
    harness.speaker.relistIfStale();
    await respond(harness, response);
    expect(passwordsOf(harness)).toEqual(["s3cret"]);
    expect(reportOf(harness)).toMatchObject({ isEstablished: true, message: expect.stringMatching(warning) });
    expect(harness.report).not.toContain("s3cret");
    harness.speaker.relistIfStale();
    await respond(harness, list(secret("changed", "2")));
    expect(reportOf(harness)?.message).toBe("the node is waiting for its turn to apply an edit");
    harness.setSessions([]);
    await nextUpdate();
    expect(passwordsOf(harness)).toEqual(["changed"]);
  });

  test("a successor takes over an established session only once it has the password", async () => {
    const metadata = { name: "berth-speaker-n1", annotations: { [BGP_ANNOTATION]: (await establish()).report } };
    const lease = parseSpeakerLease({ metadata, spec: { holderIdentity: "i1" } });
    const successor = new Harness();
    await successor.listPeers([signed]);
    successor.speaker.onWatchEvent({ type: "node", name: "n1", node: HEALTHY });
    successor.speaker.onWatchEvent({ type: "synced" });
    await nextUpdate();
    await respond(successor, forbidden);
    expect(successor.speaker.takeOverProblem(lease)).toContain("may not read Secret berth-system/md5");
    await successor.time.advance(100);
    await respond(successor, list(secret("s3cret")));
    expect([successor.speaker.takeOverProblem(lease), successor.desired]).toEqual([undefined, undefined]);
  });
});
