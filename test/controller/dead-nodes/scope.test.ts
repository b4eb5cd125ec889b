/** Tests which pods markPodsNotReady covers with the scope "all". */
import { expect, test } from "@jest/globals";
import { MarkerCluster } from "./marker-cluster.ts";

const CLUSTER_IP = { spec: { type: "ClusterIP" } };
const HEADLESS = { spec: { type: "ClusterIP", clusterIPs: ["None"] } };
const OPTED_OUT = { ...CLUSTER_IP, annotations: { "berth.dev/mark-pods-not-ready": "false" } };

/** The ClusterIP Service `shop` has a pod on n1 and one on n2. */
async function start(): Promise<MarkerCluster> {
  const cluster = new MarkerCluster();
  cluster.scope = "all";
  cluster.service("shop", ["shop-n1", "shop-n2"], CLUSTER_IP);
  await cluster.start();
  await cluster.run(30);
  return cluster;
}

async function killAndReport(cluster: MarkerCluster): Promise<void> {
  cluster.kill("n2");
  await cluster.report("n3", "n2");
}

test.each([
  { selectors: "a NodePort Service", services: [{ spec: { type: "NodePort" } }], isMarked: true },
  { selectors: "another load balancer", services: [{ spec: { loadBalancerClass: "example.com/lb" } }], isMarked: true },
  { selectors: "Berth's and a ClusterIP Service", services: [{}, CLUSTER_IP], isMarked: true },
  { selectors: "Berth's and a headless Service", services: [{}, HEADLESS], isMarked: true },
  { selectors: "a headless Service", services: [HEADLESS], isMarked: false },
  { selectors: "a ClusterIP and a headless Service", services: [CLUSTER_IP, HEADLESS], isMarked: false },
  { selectors: "a Service that opts out and one that does not", services: [OPTED_OUT, CLUSTER_IP], isMarked: false },
])("a pod behind $selectors is marked: $isMarked", async ({ services, isMarked }) => {
  const cluster = await start();
  for (const [index, options] of services.entries()) cluster.service(`app${index}`, ["app-n1", "app-n2"], options);
  await killAndReport(cluster);
  expect(cluster.notReady()).toEqual(isMarked ? ["app-n2", "shop-n2"] : ["shop-n2"]);
  expect(cluster.warnings).toHaveLength(isMarked ? 2 : 1);
});

test("a Service's last ready pod stays ready", async () => {
  const cluster = await start();
  cluster.service("single", ["single-n2"], CLUSTER_IP);
  await killAndReport(cluster);
  expect(cluster.notReady()).toEqual(["shop-n2"]);
});

test("a pod stays ready if one of its Services is not in the cache", async () => {
  const cluster = await start();
  cluster.service("unknown", ["shop-n1", "shop-n2"], HEADLESS);
  cluster.api.call({ verb: "delete", path: "/api/v1/namespaces/default/services/unknown" });
  await killAndReport(cluster);
  expect(cluster.notReady()).toEqual([]);
});

test("widening the scope takes effect while a node is dead", async () => {
  const cluster = await start();
  cluster.scope = "berth";
  await killAndReport(cluster);
  expect(cluster.notReady()).toEqual([]);
  cluster.scope = "all";
  await cluster.run(1);
  expect(cluster.notReady()).toEqual(["shop-n2"]);
});

test.each([
  { scope: "all", restarts: true },
  { scope: "berth", restarts: false },
  { scope: "berth", restarts: true },
] as const)("a mark is undone if the scope is then $scope (restart: $restarts)", async ({ scope, restarts }) => {
  const cluster = await start();
  await killAndReport(cluster);
  cluster.scope = scope;
  if (restarts) await cluster.start();
  await cluster.run(20);
  expect(cluster.notReady()).toEqual(["shop-n2"]);
  cluster.revive("n2");
  await cluster.run(4);
  expect(cluster.notReady()).toEqual([]);
});
