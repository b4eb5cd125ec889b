/**
 * With avoidDeadNodes=all, the only server dies while it holds the addresses and runs one of the pods. It needs a lab with
 * one server. kube-proxy is in iptables mode, where the NAT rules that steering skips enforce the source ranges.
 *
 * All tests examine the same outage. The pod of "web" on n2 also acts as the client and the ingress, because another pod
 * on n2 could not reach it through a Service without br_netfilter.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, describe, expect, test } from "@jest/globals";
import { STEER_BACKENDS_ANNOTATION } from "../../lib/model/steering.ts";
import { SHORT_OUTAGE_MS } from "../bench/dead-node/outage.ts";
import { countFailures, type Failures, type FaultTimes } from "../bench/dead-node/requests.ts";
import type { ConnectClient } from "../lab/network/spawned.ts";
import { nodesWithRules, untilRulesAreGone } from "./avoid-dead-nodes.ts";
import { target } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { SteeringFixture } from "./steering-fixture.ts";

const fixture = useTenant("only-server");
const { lab, berth, tenant } = fixture;
const steering = new SteeringFixture(fixture);
const { clients } = steering;
let families: Record<"IPv4" | "IPv6", Awaited<ReturnType<typeof startClients>>>;
let times: FaultTimes;
let outsideFailures: readonly Failures[];

/** `family` is the index in the dual-stack lists of IPs. */
async function startClients(family: 0 | 1) {
  const [web, other, dead] = await Promise.all([
    tenant.podOn("n2", "web"),
    tenant.podOn("n2", "other"),
    tenant.podOn("n1", "web"),
  ]);
  const clusterIp = (await berth.service("web", tenant.ns)).spec.clusterIPs[family] ?? "";
  const deadPod = target(dead.ips[family] ?? "", 8080);
  await berth.waitUntilReachable("n2", target(clusterIp), { paths: 3 });
  const requests = {
    fromPod: clients.connect("n2", target(clusterIp), "http", { pod: web.process }),
    fromNode: clients.connect("n2", target(clusterIp)),
    fromIngress: clients.connect("n2", deadPod, "http", { pod: web.process, everyMs: 50 }),
    fromOther: clients.connect("n2", deadPod, "http", { pod: other.process, everyMs: 50, timeoutMs: 1_000 }),
  };
  return {
    podIp: web.ips[family],
    requests,
    excluded: clients.connect("c2", target(steering.addresses[family] ?? "")),
    stream: await clients.connectToPodOn("n1", clusterIp, "stream", "n2", { pod: web.process, timeoutMs: 60_000 }),
  };
}

beforeAll(async () => {
  const { ipv4, ipv6 } = lab.host("c1");
  await Promise.all([
    steering.build({ loadBalancerSourceRanges: [`${ipv4}/32`, `${ipv6}/128`] }, "all"),
    tenant.deploy("other", ["n2"]),
    berth.apply(
      tenant.serviceManifest("other", undefined, { app: "other", type: "ClusterIP", families: "RequireDualStack" }),
    ),
  ]);
  await tenant.annotate("web", `${STEER_BACKENDS_ANNOTATION}=true`);
  await steering.moveTo("n1");
  const [IPv4, IPv6] = await Promise.all([startClients(0), startClients(1)]);
  families = { IPv4, IPv6 };
}, 300_000);

test("the live nodes have rules only while the server is dead", async () => {
  expect(lab.servers.map(({ name }) => name)).toEqual(["n1"]);
  expect(await nodesWithRules(lab)).toEqual([]);
  const both = Object.values(families);
  // The streams send again only at the end of the outage. Otherwise TCP's back-off would outlast it by ten seconds.
  for (const { stream } of both) stream.process.signal("SIGSTOP");
  const finishRequests = await steering.sendRequests();
  const fault = await steering.pull("n1");
  await sleep(SHORT_OUTAGE_MS);
  await expect(lab.get("/version")).rejects.toThrow("does not respond");
  for (const { stream } of both) stream.process.signal("SIGCONT");
  expect(await nodesWithRules(lab)).toEqual(["n2", "n3"]);
  times = { ...fault, returnMs: Date.now() };
  await lab.plugCable("n1");
  await untilRulesAreGone(lab);
  await sleep(1_000);
  outsideFailures = await finishRequests(times);
  await clients.stop(both.flatMap(({ requests }) => Object.values(requests)));
});

function expectNoNewFailure({ failed, failedInFlight, failedAfterReturn }: Failures): void {
  expect({ failed, failedAfterReturn }).toEqual({ failed: failedInFlight, failedAfterReturn: 0 });
}

/** Expects that both live pods served the requests of the outage, and returns the client IPs that the one on n3 saw. */
function expectSteered({ results }: ConnectClient) {
  expectNoNewFailure(countFailures(results, times));
  expect(results.some(({ node, startMs }) => node === "n1" && startMs < times.beforeMs)).toBe(true);
  const during = results.filter(({ startMs }) => startMs > times.afterMs && startMs < times.returnMs);
  expect(new Set(during.map(({ node }) => node))).toEqual(new Set(["n2", "n3"]));
  return [...new Set(during.filter(({ node }) => node === "n3").map(({ seenClient }) => seenClient))];
}

test("no new request to the addresses fails", () => {
  for (const failures of outsideFailures) {
    expectNoNewFailure(failures);
    expect(failures.slow).toBeGreaterThan(0);
  }
});

describe.each(["IPv4", "IPv6"] as const)("%s", (family) => {
  test("no client outside the source ranges is served", () => {
    const { results } = families[family].excluded;
    expect(results.filter(({ ok }) => ok)).toEqual([]);
    expect(results.filter(({ startMs }) => startMs > times.afterMs).length).toBeGreaterThan(100);
  });

  test("through the ClusterIP, a pod reaches itself, and another pod with its own source address", () => {
    const { requests, podIp } = families[family];
    expect(expectSteered(requests.fromPod)).toEqual([podIp]);
  });

  test("a node's own process reaches the live pods through the ClusterIP", () => {
    const { ipv4, ipv6 } = lab.host("n2");
    expect(expectSteered(families[family].requests.fromNode)).toEqual([family === "IPv4" ? ipv4 : ipv6]);
  });

  test("a pod of an annotated Service reaches replicas by the dead pod's IP, until that pod returns", () => {
    const { requests, podIp } = families[family];
    expect(expectSteered(requests.fromIngress)).toEqual([podIp]);
    expect(requests.fromIngress.results.at(-1)?.node).toBe("n1");
  });

  test("another pod on the same node never reaches a replica by that IP", () => {
    const { results } = families[family].requests.fromOther;
    expect(new Set(results.filter(({ ok }) => ok).map(({ node }) => node))).toEqual(new Set(["n1"]));
    expect(countFailures(results, times).failed).toBeGreaterThan(100);
  });

  test("an open connection to the dead pod through the ClusterIP survives", async () => {
    const { stream } = families[family];
    await stream.untilOk(1);
    expect(await stream.finish()).toMatchObject({ failed: 0, connections: 1 });
  });
});

test("the event is written once the server is back", async () => {
  const check = async () => {
    const events = await Promise.all(["n2", "n3"].map((node) => berth.events(node, "AvoidingDeadNode")));
    const messages = events.flat().map(({ message }) => message);
    for (const address of steering.addresses)
      expect(messages).toContainEqual(expect.stringMatching(`^Node n1 seems dead.* ${address}\\b`));
  };
  await lab.eventually("an event for each address", check);
});
