/** The heartbeat's shell against a scripted API: the requests that it sends and the updates that it reports. */
import { beforeEach, describe, expect, test } from "@jest/globals";
import { errorFromStatus, KubeError } from "../../../lib/kube/errors.ts";
import type { Json } from "../../../lib/model/decode.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { Heartbeat } from "../../../speaker/lease/heartbeat-loop.ts";
import type { HeartbeatEvent } from "../../../speaker/lease/heartbeat-types.ts";
import { FakeApi, FakeTime } from "../../lib/kube/fakes.ts";
import { seededRandom } from "../../seeded-random.ts";

let api: FakeApi;
let time: FakeTime;

beforeEach(() => {
  api = new FakeApi();
  time = new FakeTime();
});

const LEASES = "/apis/coordination.k8s.io/v1/namespaces/berth-system/leases";
const notFound = () => new KubeError("not-found", "no", { status: 404 });
const lease = (name: string, resourceVersion: string, holderIdentity: string): Json => ({
  metadata: { name, namespace: "berth-system", resourceVersion, annotations: { "berth.dev/interfaces": "[]" } },
  spec: { holderIdentity, leaseTransitions: 4 },
});

describe("the heartbeat's shell", () => {
  function setUp() {
    const events: HeartbeatEvent["type"][] = [];
    const heartbeat = new Heartbeat({
      api,
      namespace: "berth-system",
      leaseSeconds: 10,
      node: "n1",
      instance: "pod/1",
      onEvent: (one) => events.push(one.type),
      clock: time,
      random: seededRandom(1),
      log: silentLogger,
      scheduler: time,
    });
    heartbeat.setNodeInfo({
      interfaces: [],
      proxyReady: true,
      kernelOwnedAddresses: [],
      uplinkLost: [],
      segments: {},
      connectivity: {},
      announcesDespiteExcludeLabel: true,
    });
    heartbeat.start();
    return { heartbeat, events };
  }

  test("reads, creates and renews the Lease, each with its timeout", async () => {
    const { heartbeat, events } = setUp();
    expect(api.last).toMatchObject({ verb: "get", path: `${LEASES}/berth-speaker-n1`, options: { timeoutMs: 2_000 } });
    await api.last.refuse(notFound());
    expect(api.last).toMatchObject({ verb: "get", path: "/api/v1/nodes/n1", options: { timeoutMs: 500 } });
    await api.last.answer({ metadata: { name: "n1", uid: "u1" } });
    expect(api.last.body).toMatchObject({
      metadata: { ownerReferences: [{ apiVersion: "v1", kind: "Node", name: "n1", uid: "u1" }] },
    });
    expect(api.last).toMatchObject({
      verb: "create",
      path: LEASES,
      body: {
        kind: "Lease",
        metadata: { name: "berth-speaker-n1", namespace: "berth-system", labels: { "berth.dev/component": "speaker" } },
        spec: { holderIdentity: "pod/1", renewTime: "2026-01-01T00:00:00.000000Z" },
      },
    });
    await api.last.answer(lease("berth-speaker-n1", "5", "pod/1"));
    expect([heartbeat.role, heartbeat.apiStatus, heartbeat.lease?.instance]).toEqual(["acting", "reachable", "pod/1"]);
    expect(events).toEqual(["api-responded", "api-responded", "renewed", "acting"]);
    await time.advance(4_000);
    expect(api.last).toMatchObject({ verb: "patch", type: "json", path: `${LEASES}/berth-speaker-n1` });
    expect((api.last.body as Json[])[0]).toEqual({ op: "test", path: "/spec/holderIdentity", value: "pod/1" });
  });

  test("creates the Lease without an owner if the Node cannot be read", async () => {
    setUp();
    await api.last.refuse(notFound());
    await api.last.refuse(new KubeError("api-timeout", "slow"));
    expect(api.last).toMatchObject({ verb: "create", body: { metadata: { ownerReferences: [] } } });
  });

  test("closes all connections before reporting a missing response, but not a rejection", async () => {
    const { events } = setUp();
    await api.last.refuse(new KubeError("api-timeout", "slow"));
    expect([api.closings, events]).toEqual([1, ["api-unresponsive"]]);
    await time.advance(1_300);
    await api.last.refuse(new KubeError("api-refused", "no", { status: 403 }));
    expect([api.closings, events]).toEqual([1, ["api-unresponsive", "api-responded"]]);
  });

  test("while writes fail, reports an outage, repeats the write and keeps the connections", async () => {
    const { heartbeat, events } = setUp();
    await api.last.refuse(notFound());
    await api.last.refuse(notFound());
    await api.last.answer(lease("berth-speaker-n1", "5", "pod/1"));
    await time.advance(2_000);
    events.length = 0;
    for (let request = 0; request < 3; request++) {
      expect(api.last.verb).toBe("patch");
      await api.last.refuse(errorFromStatus(500, { message: "etcdserver: mvcc: database space exceeded" }));
      await time.advance(1_200);
    }
    expect([heartbeat.apiStatus, api.closings]).toEqual(["lost", 0]);
    expect(events).toEqual(["api-unavailable", "api-unavailable", "api-unavailable"]);
  });

  test("waits for the Retry-After of a busy server", async () => {
    setUp();
    const first = api.last;
    await first.refuse(errorFromStatus(429, undefined, "5"));
    await time.advance(4_900);
    expect(api.last).toBe(first);
    await time.advance(200);
    expect(api.last).not.toBe(first);
  });

  test("closes the connections only once while the server stays slow", async () => {
    setUp();
    for (let request = 0; request < 40; request++) {
      await api.last.refuse(new KubeError("api-timeout", "slow"));
      await time.advance(1_500);
    }
    expect(api.closings).toBe(1);
    await api.last.refuse(new KubeError("api-unavailable", "no", { status: 429, retryAfterMs: 30_000 }));
    await time.advance(30_000);
    await api.last.refuse(new KubeError("api-timeout", "slow"));
    expect(api.closings).toBe(2);
  });

  test("passes watch events, shutdown and release to the state machine", async () => {
    const { heartbeat, events } = setUp();
    await api.last.refuse(notFound());
    await api.last.answer(lease("berth-speaker-n1", "5", "pod/1"));
    await api.last.answer(lease("berth-speaker-n1", "6", "pod/1"));
    const seen = heartbeat.lease;
    if (seen === undefined) throw new Error("no lease");
    const meta = { ...seen.meta, resourceVersion: "7" };
    heartbeat.observeLease({ ...seen, meta });
    expect(heartbeat.lease?.meta.resourceVersion).toBe("7");
    heartbeat.shutdown();
    expect(api.last.body).toContainEqual({
      op: "add",
      path: "/metadata/annotations/berth.dev~1leaving",
      value: "true",
    });
    await api.last.answer(lease("berth-speaker-n1", "9", "pod/1"));
    heartbeat.release();
    await api.last.answer(lease("berth-speaker-n1", "10", "pod/1"));
    expect(api.last.body).toContainEqual({ op: "remove", path: "/spec/holderIdentity" });
    await api.last.answer(lease("berth-speaker-n1", "11", ""));
    expect([events.at(-1), heartbeat.role, time.pending]).toEqual(["ended", "ended", 0]);
  });

  test("treats a response that is not a Lease as a rejection", async () => {
    const { heartbeat, events } = setUp();
    await api.last.answer({ kind: "Status" });
    expect([heartbeat.role, events]).toEqual(["waiting", ["api-responded"]]);
  });
});
