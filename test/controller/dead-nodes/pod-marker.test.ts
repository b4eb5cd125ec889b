import { describe, expect, test } from "@jest/globals";
import { KubeError } from "../../../lib/kube/errors.ts";
import { formatPodMark } from "../../../lib/model/messages.ts";
import { MarkerCluster } from "./marker-cluster.ts";

/** Its timers are simulated, so a cluster does nothing once its test has ended. */
let cluster: MarkerCluster;

/** The Service `web` has a pod on n1 and one on n2. */
async function start({ nodes = 3, replicas = 1 } = {}): Promise<void> {
  cluster = new MarkerCluster(nodes);
  cluster.service("web", ["web-n1", "web-n2"]);
  await cluster.start(replicas);
  await cluster.run(30);
}

async function killAndReport(node = "n2"): Promise<void> {
  cluster.kill(node);
  await cluster.report("n3", node);
}

describe("a node that a speaker reports gone", () => {
  test("has its pods behind Berth's Services marked at once, and no others", async () => {
    await start();
    cluster.service("internal", ["db-n1", "db-n2"], { spec: { type: "ClusterIP" } });
    cluster.service("foreign", ["lb-n1", "lb-n2"], { spec: { loadBalancerClass: "example.com/other" } });
    await killAndReport();
    expect(cluster.notReady()).toEqual(["web-n2"]);
    expect(cluster.conditions("web-n2")).toMatchObject([
      { type: "ContainersReady", status: "True" },
      { type: "Ready", status: "False", reason: "BerthNodeUnreachable" },
    ]);
    expect(cluster.warnings).toMatchObject([{ kind: "Pod", meta: { name: "web-n2" }, reason: "MarkedNotReady" }]);
    await cluster.run(120);
    expect([cluster.notReady(), cluster.warnings.length]).toEqual([["web-n2"], 1]);
  });

  test("has each pod marked once if two replicas race", async () => {
    await start({ replicas: 2 });
    await killAndReport();
    await cluster.run(5);
    expect([cluster.notReady(), cluster.warnings.length]).toEqual([["web-n2"], 1]);
  });

  const setReady = (status: string) => cluster.setCondition("web-n2", { type: "Ready", status });

  test("has no pod marked again that its kubelet restores after the other replica's write came first", async () => {
    await start();
    cluster.beforeWrite = () => {
      cluster.beforeWrite = () => {};
      setReady("False");
    };
    await killAndReport();
    setReady("True");
    await cluster.run(2);
    expect([cluster.notReady(), cluster.warnings]).toEqual([[], []]);
  });

  test("has no pod marked again that the other replica marked while this one confirmed the report", async () => {
    await start();
    const { slices } = cluster;
    cluster.slices = () => {
      const before = slices();
      cluster.slices = slices;
      setReady("False");
      return before;
    };
    await killAndReport();
    setReady("True");
    await cluster.run(2);
    expect([cluster.notReady(), cluster.warnings]).toEqual([[], []]);
  });

  test("has all other pods marked if the write to one is refused, and that one later", async () => {
    await start();
    const many = Array.from({ length: 20 }, (_, index) => `many${index}-n2`);
    cluster.service("many", ["many-n1", ...many]);
    cluster.beforeWrite = (pod) => {
      if (pod === "web-n2") throw new KubeError("api-refused", "denied by a webhook", { status: 400 });
    };
    await killAndReport();
    expect(cluster.notReady()).toEqual(many.toSorted());
    cluster.beforeWrite = () => {};
    await cluster.run(1);
    expect(cluster.notReady()).toContain("web-n2");
  });

  test("has no further batch of pods marked once it renews its Lease", async () => {
    await start();
    cluster.service("many", ["many-n1", ...Array.from({ length: 20 }, (_, index) => `many${index}-n2`)]);
    cluster.beforeWrite = () => cluster.renew("n2");
    await killAndReport();
    expect(cluster.warnings).toHaveLength(8);
  });

  test("keeps its pods ready if its Lease has a renewal that the watch has missed", async () => {
    await start();
    cluster.renew("n2", false);
    await cluster.report("n3", "n2");
    expect(cluster.notReady()).toEqual([]);
  });

  test.each(["before the read", "before the write"])("does not affect a pod that is replaced %s", async (when) => {
    await start();
    const stale = cluster.slices();
    cluster.slices = () => stale;
    const replace = () => {
      cluster.deletePod("web-n2");
      cluster.createPod("web-n2", "n3");
    };
    if (when === "before the read") replace();
    else cluster.beforeWrite = replace;
    await killAndReport();
    await cluster.run(5);
    expect(cluster.notReady()).toEqual([]);
  });
});

describe("a pod stays ready", () => {
  test.each([
    { name: "is the last one of its Service", pods: ["web-n2"], options: {} },
    {
      name: "is the last one of a Service that is not Berth's",
      pods: ["web-n2"],
      options: { spec: { type: "ClusterIP" } },
    },
    ...["false", "False", "no"].map((value) => ({
      name: `is selected by a Service that opts out with "${value}"`,
      pods: ["web-n1", "web-n2"],
      options: { spec: { type: "ClusterIP" }, annotations: { "berth.dev/mark-pods-not-ready": value } },
    })),
  ])("if it $name", async ({ pods, options }) => {
    await start();
    cluster.service("second", pods, options);
    cluster.service("shop", ["shop-n1", "shop-n2"]);
    await killAndReport();
    await cluster.run(30);
    expect(cluster.notReady()).toEqual(["shop-n2"]);
  });

  test("if its Service's other pod is not ready, until that changes", async () => {
    await start();
    cluster.setCondition("web-n1", { type: "Ready", status: "False" });
    await killAndReport();
    expect(cluster.notReady()).toEqual(["web-n1"]);
    cluster.setCondition("web-n1", { type: "Ready", status: "True" });
    await cluster.run(1);
    expect(cluster.notReady()).toEqual(["web-n2"]);
  });

  test("if its Service's other pod is on a node that seems dead too", async () => {
    await start({ nodes: 5 });
    await cluster.report("n3", "n1", "n2");
    expect(cluster.notReady()).toEqual([]);
  });

  test("if its Service's other endpoints are of the other IP family", async () => {
    await start();
    const slices = cluster.slices();
    const onlyOnN2 = JSON.parse(JSON.stringify(slices[0]).replace("IPv4", "IPv6"));
    onlyOnN2.endpoints.shift();
    cluster.slices = () => [...slices, onlyOnN2];
    await killAndReport();
    expect(cluster.notReady()).toEqual([]);
  });

  test("if more than half of the nodes seem dead", async () => {
    await start({ nodes: 5 });
    await cluster.report("n1", "n2", "n3", "n4");
    expect(cluster.notReady()).toEqual([]);
    await cluster.report("n1", "n2", "n3");
    await cluster.run(1);
    expect(cluster.notReady()).toEqual(["web-n2"]);
  });
});

describe("a reported node that renews a Lease", () => {
  test("has its marks undone, and gets no new ones until the report has ended", async () => {
    await start();
    await cluster.report("n3", "n2");
    expect(cluster.notReady()).toEqual(["web-n2"]);
    await cluster.run(3);
    expect(cluster.notReady()).toEqual([]);
    await cluster.report("n1", "n2");
    await cluster.run(60);
    expect(cluster.warnings).toHaveLength(1);
    await cluster.report("n1");
    await cluster.report("n3");
    await killAndReport();
    expect(cluster.notReady()).toEqual(["web-n2"]);
  });

  test("has its marks undone by its kubelet's renewal if its speaker is dead", async () => {
    await start();
    cluster.speakers.delete("n2");
    await cluster.report("n3", "n2");
    await cluster.run(14);
    expect([cluster.notReady(), cluster.warnings.length]).toEqual([[], 1]);
  });

  test("has its marks undone before the EndpointSlices show them", async () => {
    await start();
    const stale = cluster.slices();
    cluster.slices = () => stale;
    await cluster.report("n3", "n2");
    await cluster.run(3);
    expect([cluster.notReady(), cluster.warnings.length]).toEqual([[], 1]);
  });

  test("is not marked again after a controller restart", async () => {
    await start();
    await cluster.report("n3", "n2");
    await cluster.run(3);
    await cluster.start();
    await cluster.run(30);
    expect(cluster.warnings).toHaveLength(1);
  });

  test("can be marked again once the reporter's Lease has expired", async () => {
    await start();
    await cluster.report("n1", "n2");
    cluster.speakers.delete("n1");
    await cluster.run(12);
    await killAndReport();
    expect([cluster.notReady(), cluster.warnings.length]).toEqual([["web-n2"], 2]);
  });
});

describe("when a dead node returns", () => {
  async function killAndReturn(meanwhile: () => unknown): Promise<void> {
    await start();
    await killAndReport();
    await cluster.run(60);
    await cluster.report("n3");
    await meanwhile();
    await cluster.run(5);
    expect(cluster.notReady()).toEqual(["web-n2"]);
    cluster.revive("n2");
    await cluster.run(4);
  }

  test("the marks are undone, also by a new controller process", async () => {
    await killAndReturn(() => cluster.start());
    expect(cluster.notReady()).toEqual([]);
  });

  test.each([
    ["is no longer Berth's", { type: "ClusterIP" }],
    ["publishes addresses that are not ready", { publishNotReadyAddresses: true }],
  ])("a new controller process undoes the marks if the Service %s", async (_, spec) => {
    await killAndReturn(() => {
      cluster.api.patch("/api/v1/namespaces/default/services/web", "merge", { spec });
      return cluster.start();
    });
    expect(cluster.notReady()).toEqual([]);
  });

  test("the marks are undone only once the Node is Ready", async () => {
    await killAndReturn(() => cluster.setNode("n2", { ready: "Unknown" }));
    expect(cluster.notReady()).toEqual(["web-n2"]);
    cluster.setNode("n2");
    await cluster.run(4);
    expect(cluster.notReady()).toEqual([]);
  });

  test.each([
    ["the node has rebooted", () => cluster.setNode("n2", { bootID: "boot-2" })],
    ["a container is not ready", () => cluster.setCondition("web-n2", { type: "ContainersReady", status: "False" })],
    [
      "a readiness gate is not true",
      () => cluster.editPod("web-n2", { readinessGates: [{ conditionType: "a.io/b" }] }),
    ],
    ["the mark is not Berth's", () => cluster.setCondition("web-n2", { type: "Ready", status: "False", reason: "X" })],
  ])("a pod stays not ready if %s", async (_, change) => {
    await killAndReturn(change);
    await cluster.run(30);
    expect(cluster.notReady()).toEqual(["web-n2"]);
  });
});

describe("a node that no speaker reports", () => {
  test("has its pods marked once both Leases have expired and the kubelet's port has stopped replying", async () => {
    await start();
    cluster.kill("n2");
    await cluster.run(10);
    expect(cluster.notReady()).toEqual([]);
    await cluster.run(1);
    expect(cluster.notReady()).toEqual(["web-n2"]);
    cluster.revive("n2");
    await cluster.run(3);
    expect(cluster.notReady()).toEqual([]);
  });

  test.each([
    ["its speaker has died", ["speakers", "ports"]],
    ["its kubelet has died", ["kubelets", "ports"]],
    ["it has lost only the API server", ["speakers", "kubelets"]],
  ] as const)("keeps its pods ready if %s", async (_, stopped) => {
    await start();
    for (const name of stopped) cluster[name].delete("n2");
    await cluster.run(60);
    expect(cluster.warnings).toEqual([]);
  });

  test("keeps its pods ready if a firewall has long blocked the kubelet's port", async () => {
    await start();
    cluster.ports.delete("n2");
    await cluster.run(700);
    cluster.kill("n2");
    await cluster.run(30);
    expect(cluster.warnings).toEqual([]);
  });

  test("keeps its pods ready if the other nodes' Leases have stopped too", async () => {
    await start();
    for (const node of ["n2", "n3"]) cluster.kill(node);
    await cluster.run(60);
    expect(cluster.warnings).toEqual([]);
  });
});

describe("while more than half of the nodes seem dead", () => {
  test("the controller does not read the EndpointSlices", async () => {
    await start({ nodes: 10 });
    for (const node of [...cluster.speakers]) cluster.kill(node);
    await cluster.run(15);
    const { slices } = cluster;
    let reads = 0;
    cluster.slices = () => {
      reads++;
      return slices();
    };
    await cluster.run(10);
    expect(reads).toBe(0);
  });

  test("a node that returns has the marks undone that the other replica made", async () => {
    await start();
    for (const node of ["n2", "n3"]) cluster.kill(node);
    const message = formatPodMark({ name: "n2", bootId: "boot-1" });
    cluster.setCondition("web-n2", { type: "Ready", status: "False", reason: "BerthNodeUnreachable", message });
    await cluster.run(30);
    cluster.revive("n2");
    await cluster.run(4);
    expect(cluster.notReady()).toEqual([]);
  });
});

test.each([
  { nodes: 4, off: ["n4"], ready: "True", seconds: 310, marked: ["web-n2"] },
  { nodes: 5, off: ["n4", "n5"], ready: "True", seconds: 310, marked: [] },
  { nodes: 5, off: ["n4", "n5"], ready: "Unknown", seconds: 290, marked: [] },
  { nodes: 5, off: ["n4", "n5"], ready: "Unknown", seconds: 310, marked: ["web-n2"] },
  { nodes: 3, off: ["n3"], ready: "Unknown", seconds: 310, marked: ["web-n2"] },
])(
  "if $off of $nodes nodes are off with Ready=$ready for $seconds s, another node's death marks $marked",
  async ({ nodes, off, ready, seconds, marked }) => {
    await start({ nodes });
    for (const node of off) {
      cluster.kill(node);
      cluster.setNode(node, { ready });
    }
    await cluster.run(seconds);
    cluster.kill("n2");
    await cluster.report("n1", "n2");
    expect(cluster.notReady()).toEqual(marked);
  },
);

test("nodes that have long been NotReady do not count as live either", async () => {
  await start({ nodes: 5 });
  for (const node of ["n4", "n5"]) cluster.setNode(node, { ready: "False" });
  await cluster.run(310);
  await cluster.report("n1", "n2", "n3");
  expect(cluster.notReady()).toEqual([]);
});
