/** Tests which replica watches the speakers' Leases. The test plays the other replica. */
import { expect, test } from "@jest/globals";
import { App } from "../../controller/app.ts";
import { createWatches } from "../../controller/watches.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import { KubeError } from "../../lib/kube/errors.ts";
import { MARK_PODS_CONFIG_MAP } from "../../lib/model/dead-nodes.ts";
import { fields, type Json } from "../../lib/model/decode.ts";
import { type Logger, silentLogger } from "../../lib/runtime/log.ts";
import { FakeApi, FakeTime, settle } from "../lib/kube/fakes.ts";
import { clientOf, MemoryApi } from "../lib/kube/memory-api.ts";
import { seededRandom } from "../seeded-random.ts";

const NAMESPACE = "berth-system";
const LEASES = `/apis/coordination.k8s.io/v1/namespaces/${NAMESPACE}/leases`;
const LEADER = `${LEASES}/berth-controller`;
const SETTING = { metadata: { namespace: NAMESPACE, name: MARK_PODS_CONFIG_MAP, uid: "c", resourceVersion: "2" } };

function speakerLease(version: number, node = "n1"): Json {
  const metadata = { namespace: NAMESPACE, name: `berth-speaker-${node}`, uid: node, resourceVersion: `${version}` };
  return { metadata, spec: { holderIdentity: "speaker/1", renewTime: `2026-01-01T00:00:0${version}.000000Z` } };
}

class Cluster {
  readonly time = new FakeTime();
  readonly store = new MemoryApi();
  readonly watcher = new FakeApi();
  /** Responds to a list of the speakers' Leases. */
  listLeases = async (): Promise<readonly Json[]> => [speakerLease(1)];
  pools: readonly Json[] = [];
  vips: readonly Json[] = [];
  refusesWrites = false;
  /** The paths of all requests. */
  readonly paths: string[] = [];
  readonly api: KubeApi = {
    ...clientOf(async (verb, path, body, patch) => {
      this.paths.push(path);
      if (this.refusesWrites && verb === "patch") throw new KubeError("api-refused", "database space exceeded");
      if (path.endsWith("/virtualips")) return { metadata: { resourceVersion: "1" }, items: this.vips };
      if (path === LEADER) return this.store.call({ verb, path, body, patch });
      if (path.endsWith("/selfsubjectaccessreviews")) return { status: { allowed: true } };
      if (path === "/api/v1/nodes/n2") return { metadata: { name: "n2" } };
      if (path === `${LEASES}/berth-speaker-n1` && verb === "get") return speakerLease(1);
      if (path === `${LEASES}/berth-speaker-n2` && verb === "get") return speakerLease(1, "n2");
      if (path.endsWith("/ippools")) return { metadata: { resourceVersion: "1" }, items: this.pools };
      return { metadata: { resourceVersion: "1" }, items: path === LEASES ? await this.listLeases() : [] };
    }),
    watch: (path, query, handlers) => this.watcher.watch(path, query, handlers),
  };

  constructor() {
    const metadata = { namespace: NAMESPACE, name: "berth-controller" };
    this.store.call({ verb: "create", path: LEASES, body: { metadata, spec: { holderIdentity: "other/1" } } });
  }

  get leaseLists(): number {
    return this.paths.filter((path) => path === LEASES).length;
  }

  get watchesLeases(): boolean {
    return this.openWatch(LEASES) !== undefined;
  }

  openWatch(suffix: string) {
    return this.watcher.watches.find(({ path, closed }) => path.endsWith(suffix) && !closed);
  }

  /** Lets the other replica lead for this long, renewing at its slowest rate. */
  async follow(ms: number): Promise<void> {
    for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += 2_400) {
      const renewTime = new Date(this.time.wallMs()).toISOString();
      this.store.patch(LEADER, "merge", { spec: { holderIdentity: "other/1", renewTime } });
      await this.time.advance(2_400);
    }
  }

  start(hasWebUi = false) {
    const messages: string[] = [];
    const record = (_: object, message: string) => void messages.push(message);
    const log: Logger = { ...silentLogger, info: record, warn: record };
    const webUi = () => ({ onWatchEvent: () => {}, onSynced: () => {}, close: () => {} });
    const app = new App({
      leaseSeconds: 10,
      ...{ api: this.api, clock: this.time, scheduler: this.time, random: seededRandom(1), log },
      ...{ namespace: NAMESPACE, identity: "pod/1", podName: "", classLess: true, probeFreeAddresses: true },
      ...{ concurrency: 1, onLogLevel: () => {}, startWebUi: hasWebUi ? webUi : undefined },
    });
    app.start();
    return { app, messages, hasWorked: () => messages.includes("Started reconciling as leader") };
  }
}

test("a standby lists the speakers' Leases once, and stays ready without watching them", async () => {
  const cluster = new Cluster();
  const { app } = cluster.start();
  await cluster.follow(60_000);
  expect([cluster.leaseLists, cluster.watchesLeases, app.notReady()]).toEqual([1, false, undefined]);
});

test("a standby is not ready until it has listed the Leases", async () => {
  const cluster = new Cluster();
  const list = Promise.withResolvers<readonly Json[]>();
  cluster.listLeases = () => list.promise;
  const { app } = cluster.start();
  await cluster.follow(10_000);
  expect(app.notReady()).toBe("waiting for caches to sync: leases");
  list.resolve([]);
  await settle();
  expect(app.notReady()).toBeUndefined();
});

test("when the leader dies, the standby watches the Leases before it takes over", async () => {
  const cluster = new Cluster();
  const { hasWorked } = cluster.start();
  await cluster.follow(10_000);
  for (let step = 0; step < 100 && !cluster.watchesLeases; step++) await cluster.time.advance(100);
  await cluster.time.advance(3_000);
  expect(hasWorked()).toBe(false);
  await cluster.time.advance(2_000);
  expect([hasWorked(), cluster.watchesLeases]).toEqual([true, true]);
});

test("a new leader does not work until it has listed the Leases again", async () => {
  const cluster = new Cluster();
  const { hasWorked } = cluster.start();
  await cluster.follow(10_000);
  const list = Promise.withResolvers<readonly Json[]>();
  cluster.listLeases = () => list.promise;
  cluster.store.patch(LEADER, "merge", { spec: { holderIdentity: null } });
  await cluster.time.advance(3_000);
  expect(cluster.store.read(LEADER)).toMatchObject({ spec: { holderIdentity: "pod/1" } });
  expect(hasWorked()).toBe(false);
  list.resolve([]);
  await settle();
  expect(hasWorked()).toBe(true);
});

test("a leader that was replaced stops watching the Leases", async () => {
  const cluster = new Cluster();
  const { hasWorked } = cluster.start();
  await cluster.time.advance(20_000);
  expect([hasWorked(), cluster.watchesLeases]).toEqual([true, true]);
  await cluster.follow(10_000);
  expect(cluster.watchesLeases).toBe(false);
});

test("a standby with the web UI keeps watching the Leases", async () => {
  const cluster = new Cluster();
  cluster.start(true);
  await cluster.follow(10_000);
  expect([cluster.leaseLists, cluster.watchesLeases]).toEqual([1, true]);
});

test("a new leader lets no speaker leave the layer 2 group because its watch has missed renewals", async () => {
  const cluster = new Cluster();
  const spec = { addresses: ["10.0.0.0/28"], l2: { nodeSelector: { matchLabels: { edge: "true" } } } };
  cluster.pools = [{ metadata: { name: "lan", uid: "p", resourceVersion: "1" }, spec }];
  // These speakers are from before the group, so none may leave while one of them is running.
  cluster.listLeases = async () => [speakerLease(1), speakerLease(1, "n2")];
  const { hasWorked } = cluster.start(true);
  await cluster.follow(30_000);
  cluster.store.patch(LEADER, "merge", { spec: { holderIdentity: null } });
  const annotated = () => new Set(cluster.paths.filter((path) => path.includes("berth-speaker-")));
  await cluster.time.advance(9_000);
  expect([hasWorked(), annotated()]).toEqual([true, new Set()]);
  await cluster.time.advance(15_000);
  expect(annotated()).toEqual(new Set([`${LEASES}/berth-speaker-n2`]));
});

test("after the API server has refused writes, a new leader gives a holder time to renew its Lease", async () => {
  const cluster = new Cluster();
  const announced = { type: "Announced", status: "True", reason: "Announced", message: "" };
  cluster.vips = [
    {
      metadata: { name: "10.0.0.1", uid: "v", resourceVersion: "1" },
      spec: { address: "10.0.0.1", pool: "lan", services: [{ namespace: "default", name: "web", uid: "s" }] },
      status: { holder: { node: "n1", epoch: 1 }, conditions: [announced] },
    },
  ];
  // Only the correction of the condition reads the holder's Lease.
  const hasCheckedHolder = () => cluster.paths.includes(`${LEASES}/berth-speaker-n1`);
  cluster.refusesWrites = true;
  const { hasWorked } = cluster.start();
  await cluster.time.advance(60_000);
  cluster.refusesWrites = false;
  await cluster.time.advance(9_000);
  expect([hasWorked(), hasCheckedHolder()]).toEqual([true, false]);
  await cluster.time.advance(6_000);
  expect(hasCheckedHolder()).toBe(true);
});

test("a standby watches the Leases while markPodsNotReady is on, and checks nodes only once it has them", async () => {
  const cluster = new Cluster();
  cluster.start();
  await cluster.follow(10_000);
  const list = Promise.withResolvers<readonly Json[]>();
  cluster.listLeases = () => list.promise;
  // The pod marker reads every Node to find its kubelet's port.
  const node = { metadata: { name: "n1", uid: "n", resourceVersion: "2" } };
  cluster.openWatch("/nodes")?.handlers.onEvent("ADDED", node);
  cluster.openWatch("/configmaps")?.handlers.onEvent("ADDED", SETTING);
  await cluster.follow(10_000);
  expect(cluster.paths).not.toContain("/api/v1/nodes/n1");
  list.resolve([]);
  await cluster.follow(10_000);
  expect(cluster.paths).toContain("/api/v1/nodes/n1");
  expect(cluster.watchesLeases).toBe(true);
  cluster.openWatch("/configmaps")?.handlers.onEvent("DELETED", SETTING);
  await cluster.follow(10_000);
  expect(cluster.watchesLeases).toBe(false);
});

test.each([
  { data: {}, published: undefined, warnings: 0 },
  { data: { scope: "all\n" }, published: "all", warnings: 0 },
  { data: { scope: "everything" }, published: "everything", warnings: 1 },
  { data: { scope: "x".repeat(300_000) }, published: `${"x".repeat(60)}…`, warnings: 1 },
])("the leader publishes the scope $published beside the status true", async ({ data, published, warnings }) => {
  const cluster = new Cluster();
  const { messages } = cluster.start();
  await cluster.time.advance(20_000);
  cluster.openWatch("/configmaps")?.handlers.onEvent("ADDED", { ...SETTING, data });
  await cluster.time.advance(70_000);
  const annotations = fields(fields(fields(cluster.store.read(LEADER))["metadata"])["annotations"]);
  expect(annotations["berth.dev/mark-pods-not-ready"]).toBe("true");
  expect(annotations["berth.dev/mark-pods-scope"]).toBe(published);
  expect(messages.filter((message) => message.includes("invalid scope"))).toHaveLength(warnings);
});

test.each([
  { scope: "All", isRead: true },
  { scope: "berth", isRead: false },
  { scope: "everything", isRead: false },
])("with the scope $scope, a ClusterIP Service's pod is read for marking: $isRead", async ({ scope, isRead }) => {
  const cluster = new Cluster();
  cluster.listLeases = async () => [speakerLease(1), speakerLease(1, "n2")];
  cluster.start(true);
  await cluster.follow(5_000);
  const add = (resource: string, object: Json) => cluster.openWatch(resource)?.handlers.onEvent("ADDED", object);
  const meta = (name: string) => ({ name, uid: name, resourceVersion: "2" });
  for (const name of ["n1", "n2"]) add("/nodes", { metadata: meta(name) });
  add("/services", { metadata: { ...meta("shop"), namespace: "default" } });
  add("/configmaps", { ...SETTING, data: { scope } });
  await cluster.follow(2_400);
  add("/endpointslices", {
    metadata: { ...meta("shop"), namespace: "default", labels: { "kubernetes.io/service-name": "shop" } },
    endpoints: ["n1", "n2"].map((nodeName) => ({ nodeName, targetRef: { kind: "Pod", ...meta(`shop-${nodeName}`) } })),
  });
  const lease = fields(speakerLease(3));
  const annotations = { "berth.dev/gone-peers": JSON.stringify({ instance: "speaker/1", nodes: ["n2"] }) };
  add(LEASES, { ...lease, metadata: { ...fields(lease["metadata"]), annotations } });
  await cluster.follow(2_400);
  expect(cluster.paths.includes("/api/v1/namespaces/default/pods/shop-n2")).toBe(isRead);
});

test("a Lease that changed while no watch was running does not count as a renewal that was seen", async () => {
  const cluster = new Cluster();
  const deps = { clock: cluster.time, scheduler: cluster.time, random: seededRandom(1), log: silentLogger };
  const { leases, renewals } = createWatches(cluster.api, NAMESPACE, { onWatchEvent() {}, onSynced() {} }, deps);
  leases.start();
  await settle();
  leases.stop();
  expect([leases.synced, leases.list()]).toEqual([false, []]);
  cluster.listLeases = async () => [speakerLease(2)];
  leases.start();
  await settle();
  expect(renewals.state("n1", cluster.time.monotonicMs())).toBe("unconfirmed");
  cluster.openWatch(LEASES)?.handlers.onEvent("MODIFIED", speakerLease(3));
  expect(renewals.state("n1", cluster.time.monotonicMs())).toBe("fresh");
});
