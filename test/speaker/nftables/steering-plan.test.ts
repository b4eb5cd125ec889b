import { describe, expect, test } from "@jest/globals";
import { parseSliceBackends } from "../../../lib/model/endpoint-slice.ts";
import { matchDeletions, planDeletions } from "../../../speaker/nftables/steering/deletions.ts";
import { findAffectedPorts, planRuleLifetimes } from "../../../speaker/nftables/steering/plan.ts";
import { summariseService } from "../../../speaker/nftables/steering/services.ts";
import { service, slice, VIP, VIP6 } from "./steering-fixtures.ts";

const deadNodes = (isConfirmed = false) =>
  new Map([["n3", { renewTime: "", state: isConfirmed ? "confirmed" : "dead" } as const]]);
const PODS = ["10.1.0.1 n1", "10.3.0.1 n3"];
const DUAL_STACK = [slice(PODS), slice(["fd01:0::1 n1", "fd03::1 n3"])];
const BOTH_ADDRESSES = [{ ip: VIP }, { ip: VIP6 }];

function plan(services = [service()], slices = [slice(PODS)]) {
  const summaries = services.flatMap((raw) => summariseService(raw) ?? []);
  return findAffectedPorts({
    held: new Set([VIP, VIP6]),
    deadNodes: deadNodes(),
    ruleLifetimes: new Map(),
    services: summaries,
    slicesOf: () => slices,
  });
}

const targets = (ports: ReturnType<typeof plan>) =>
  ports.map(({ live }) => live.map(({ ip, port }) => `${ip} ${port}`));

describe("findAffectedPorts", () => {
  test("each family is steered to its own ready pods on other nodes", () => {
    const slices = [...DUAL_STACK, slice(["10.2.0.1 n2 unready", "pod.example n2"])];
    expect(plan([service({}, {}, BOTH_ADDRESSES)], slices)).toMatchObject([
      {
        family: 4,
        address: VIP,
        protocol: "tcp",
        port: 80,
        sources: undefined,
        live: [{ ip: "10.1.0.1", port: 8080 }],
      },
      { family: 6, address: VIP6, live: [{ ip: "fd01::1" }], dead: [{ ip: "fd03::1" }] },
    ]);
  });

  test.each([
    ["the policy Local", service({ externalTrafficPolicy: "Local" })],
    ["session affinity", service({ sessionAffinity: "ClientIP" })],
    ["another type", service({ type: "NodePort" })],
    ["marking turned off", service({}, { annotations: { "berth.dev/mark-pods-not-ready": "false" } })],
    ["another proxy", service({}, { labels: { "service.kubernetes.io/service-proxy-name": "other" } })],
    ["the ipMode Proxy", service({}, {}, [{ ip: VIP, ipMode: "Proxy" }])],
    ["an address that another node holds", service({}, {}, [{ ip: "10.0.0.201" }])],
    ["source ranges of only the other family", service({ loadBalancerSourceRanges: ["fd00::/64"] })],
    ["source ranges that cannot be parsed", service({ loadBalancerSourceRanges: ["10.0.0.0/33"] })],
  ])("a Service with %s is left to kube-proxy", (_, raw) => {
    expect(plan([raw])).toEqual([]);
  });

  test.each([
    ["no pod on the dead node", [slice(["10.1.0.1 n1"])]],
    ["a dead pod only behind another port", [slice(["10.1.0.1 n1"]), slice(["10.3.0.1 n3"], { name: "other" })]],
    ["no ready pod elsewhere", [slice(["10.1.0.1 n1 unready", "10.3.0.1 n3"])]],
  ])("a port with %s is left to kube-proxy", (_, slices) => {
    expect(plan([service()], slices)).toEqual([]);
  });

  test("SCTP is left to kube-proxy", () => {
    const ports = [{ name: "http", port: 80, protocol: "SCTP" }];
    expect(plan([service({ ports })], [slice(PODS, { protocol: "SCTP" })])).toEqual([]);
  });

  test("the sources are all of the Service's ranges of the family, however many", () => {
    const many = Array.from({ length: 300 }, (_, index) => `fd00:${index + 1}::/32`);
    const loadBalancerSourceRanges = [" 10.0.0.9/24 ", "10.0.0.0/25", ...many];
    const [v4, v6] = plan([service({ loadBalancerSourceRanges }, {}, BOTH_ADDRESSES)], DUAL_STACK);
    expect([v4?.sources, v6?.sources?.length]).toEqual([["10.0.0.0-10.0.0.255"], 300]);
  });

  test("Services that share an address keep their own source ranges", () => {
    const spec = { ports: [{ name: "http", port: 81 }], loadBalancerSourceRanges: ["10.0.0.0/24"] };
    expect(plan([service(), service(spec, { name: "admin" })])).toMatchObject([
      { port: 80, sources: undefined },
      { port: 81, sources: ["10.0.0.0-10.0.0.255"] },
    ]);
  });

  test("a port that two Services claim is left to kube-proxy, even if only one can be steered", () => {
    expect(plan([service(), service({ externalTrafficPolicy: "Local" }, { name: "other" })])).toEqual([]);
  });

  test("a named port has each slice's number, for its own protocol", () => {
    const ports = [
      { name: "http", port: 80 },
      { name: "dns", port: 80, protocol: "UDP" },
    ];
    const slices = [
      slice(PODS),
      slice(["10.2.0.1 n2"], { port: 9090 }),
      slice(["10.2.0.2 n2"], { protocol: "UDP" }),
      slice(PODS, { name: "dns", protocol: "UDP", port: 53 }),
    ];
    const affected = plan([service({ ports })], slices);
    expect(affected.map(({ protocol }) => protocol)).toEqual(["tcp", "udp"]);
    expect(targets(affected)).toEqual([["10.1.0.1 8080", "10.2.0.1 9090"], ["10.1.0.1 53"]]);
  });

  test("an endpoint in several slices counts once, and as ready if any says so", () => {
    const slices = [slice(PODS), slice(PODS), slice(["10.1.0.1 n1 unready"])];
    expect(targets(plan([service()], slices))).toEqual([["10.1.0.1 8080"]]);
  });

  test.each([
    ["is ready", slice(["10.3.0.1 n2"])],
    ["is not ready", slice(["10.3.0.1 n2 unready"])],
    ["listens on another port", slice(["10.3.0.1 n2"], { port: 9090 })],
  ])("a dead pod's IP does not count as dead if it now belongs to a pod that %s", (_, reused) => {
    expect(plan([service()], [slice([...PODS, "10.3.0.2 n3"]), reused])).toMatchObject([
      { dead: [{ ip: "10.3.0.2" }] },
    ]);
  });

  test("an endpoint without a node is live, and only an endpoint's first address is used", () => {
    const endpoints = [
      { addresses: ["192.168.0.5", "192.168.0.6"] },
      { addresses: ["10.0.0.2"], nodeName: "n2", conditions: { ready: true, serving: false } },
      { addresses: ["10.2.0.1"], nodeName: "n2", conditions: { ready: false, serving: true } },
      { addresses: ["10.0.0.3"], nodeName: "n3" },
    ];
    const backends = parseSliceBackends({ ports: [{ name: "http", port: 8080 }], endpoints });
    expect(targets(plan([service()], [backends]))).toEqual([["192.168.0.5 8080", "10.0.0.2 8080"]]);
  });
});

describe("planRuleLifetimes", () => {
  const marked = plan([service()], [slice(["10.1.0.1 n1", "10.3.0.1 n3 unready"])]);

  test("a rule lasts while the dead pod is ready, and a minute longer", () => {
    const ready = planRuleLifetimes(plan(), new Map(), 0);
    const unready = planRuleLifetimes(marked, ready, 100_000);
    const later = [159_999, 160_000].map((now) => planRuleLifetimes(marked, unready, now));
    expect([ready, unready, ...later].map((one) => [...one.values()])).toEqual([[Infinity], [160_000], [160_000], []]);
  });

  test("a pod that was never seen ready gets no rule", () => {
    expect(planRuleLifetimes(marked, new Map(), 0).size).toBe(0);
  });
});

test.each([
  ["an unanswered entry", { hasSeenReply: false }, true, true],
  ["a UDP entry", { protocol: "udp" }, true, true],
  ["an open connection", {}, false, true],
  ["an entry to a live pod", { translatedTo: "10.1.0.1", hasSeenReply: false }, false, false],
  [
    "an unanswered entry to a pod that is no longer listed",
    { translatedTo: "10.1.0.9", hasSeenReply: false },
    true,
    true,
  ],
  ["an open connection to such a pod", { translatedTo: "10.1.0.9" }, false, false],
  ["an entry that predates kube-proxy's rules", { translatedTo: VIP, hasSeenReply: false }, true, true],
  ["an unanswered entry for another port", { port: 81, hasSeenReply: false }, false, false],
  ["an entry for another port", { port: 81 }, false, false],
  ["an entry for another address", { address: "10.96.0.1" }, false, false],
] as const)("%s (%j) is deleted at once: %s, and once confirmed: %s", (_, parts, atOnce, onceConfirmed) => {
  const ports = plan().flatMap((port) => [port, { ...port, protocol: "udp" as const }]);
  const entry = {
    protocol: "tcp",
    address: VIP,
    port: 80,
    translatedTo: "10.3.0.1",
    source: "10.0.0.9",
    hasSeenReply: true,
    ...parts,
  } as const;
  const isDeleted = (isConfirmed: boolean) => matchDeletions(planDeletions(ports, deadNodes(isConfirmed)))(entry);
  expect([isDeleted(false), isDeleted(true)]).toEqual([atOnce, onceConfirmed]);
});
