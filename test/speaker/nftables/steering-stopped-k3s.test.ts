/** Steering while the kubelet of another node, or this node's kube-proxy, has stopped. */
import { describe, expect, test } from "@jest/globals";
import { STEERING_ANNOTATION } from "../../../lib/model/steering.ts";
import type { ProxyPresence } from "../../../speaker/eligibility/proxy-health.ts";
import { initialSpeakerState } from "../../../speaker/layer2/node/initial-state.ts";
import { inheritDeadNodes } from "../../../speaker/layer2/peers/dead-nodes.ts";
import { SUSPICION_MS } from "../../../speaker/layer2/peers/suspects.ts";
import { LINKS } from "./fixtures.ts";
import { lease, service, slice, VIP, withVerdict } from "./steering-fixtures.ts";
import { GONE, HEALTHY, OPEN, RULE, setUp, started, UNANSWERED } from "./steering-harness.ts";

describe("a node whose kubelet has stopped", () => {
  const STOPPED = { ...HEALTHY, closedKubelets: new Map([["n3", { stoppedMs: 0 }]]) };

  test("gets no new connections for a bounded time, and is reported as a suspect", async () => {
    const { kernel, seen, pollAfter } = await started();
    await pollAfter(SUSPICION_MS - 1, STOPPED);
    const report = seen.reports.at(-1);
    expect([kernel.table.includes(RULE), kernel.table.includes("10.3.0.1")]).toEqual([true, false]);
    expect(report?.deadNodes).toEqual([{ node: "n3", renewTime: "", addresses: [VIP], isSuspected: true }]);
    expect(seen.events).toMatchObject([{ note: expect.stringContaining("n3 may be rebooting") }]);
    await pollAfter(1);
    expect(kernel.table).toBe("");
    const ownLease = lease("n1", "t0", { [STEERING_ANNOTATION]: JSON.stringify(report) }, "pod/1");
    expect(inheritDeadNodes(initialSpeakerState("n1", "pod/2", 0), ownLease).size).toBe(0);
  });

  test("keeps its answered entries, even for UDP, until a verdict", async () => {
    const { kernel, cluster, start, pollAfter } = setUp();
    const flow = { ...OPEN, protocol: "udp" } as const;
    const dns = { name: "dns", protocol: "UDP" } as const;
    cluster.services = [
      service({
        ports: [
          { name: "http", port: 80 },
          { ...dns, port: 80 },
        ],
      }),
    ];
    cluster.slices = [...cluster.slices, slice(["10.1.0.1 n1", "10.3.0.1 n3"], dns)];
    kernel.entries = [OPEN, flow, UNANSWERED, { ...flow, hasSeenReply: false }];
    await start();
    await pollAfter(0, STOPPED);
    expect(kernel.entries).toEqual([OPEN, flow]);
    await pollAfter(1_000, withVerdict(STOPPED, "n3"));
    expect(kernel.entries).toEqual([OPEN]);
  });

  test("serves a Service whose other pods are on a dead node", async () => {
    const { kernel, cluster, judgement, steering } = await started();
    cluster.slices = [slice(["10.2.0.1 n2", "10.3.0.1 n3"])];
    const avoidedNodes = new Map(Object.entries({ n2: { state: "dead" }, n3: { state: "suspected" } }));
    Object.assign(judgement, { avoidedNodes });
    await steering.poll();
    expect([kernel.table.includes("dnat to 10.3.0.1"), kernel.table.includes("10.2.0.1")]).toEqual([true, false]);
    expect(kernel.entries).toContain(UNANSWERED);
  });
});

describe("after kube-proxy has stopped", () => {
  async function withProxy() {
    const host = { links: LINKS, proxy: "present" as ProxyPresence };
    return { host, ...(await started({ readHost: () => host, hasProxyStopped: () => host.proxy !== "present" })) };
  }

  test("steering starts, and lasts as long as the node is dead", async () => {
    const { host, kernel, seen, pollAfter } = await withProxy();
    host.proxy = "unknown";
    await pollAfter(0);
    await pollAfter(1_000, GONE);
    host.proxy = "absent";
    await pollAfter(86_400_000);
    expect([kernel.table, seen.working]).toEqual([expect.stringContaining(RULE), [true]]);
  });

  test("it counts as uninstalled in the end, but not while the API server is down", async () => {
    const { host, seen, pollAfter } = await withProxy();
    host.proxy = "absent";
    await pollAfter(600_000);
    expect(seen.reports.at(-1)?.problem).toContain("nothing listens");
    await pollAfter(0, { ...HEALTHY, apiUp: false });
    expect(seen.working).toEqual([true, false, true]);
  });
});
