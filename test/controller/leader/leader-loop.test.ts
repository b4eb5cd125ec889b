/** Tests the leader election loop against a scripted API: the calls that it makes and the events that it emits. */
import { beforeEach, describe, expect, test } from "@jest/globals";
import type { LeaderEvent } from "../../../controller/leader/leader.ts";
import { Leader, type LeaderOptions } from "../../../controller/leader/leader-loop.ts";
import { errorFromStatus, KubeError } from "../../../lib/kube/errors.ts";
import type { Json } from "../../../lib/model/decode.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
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
  metadata: { name, namespace: "berth-system", resourceVersion },
  spec: { holderIdentity, leaseTransitions: 4 },
});

describe("leader election loop", () => {
  function setUp(more: Partial<LeaderOptions> = {}) {
    const events: LeaderEvent["type"][] = [];
    const leader = new Leader({
      api,
      namespace: "berth-system",
      leaseSeconds: 10,
      name: "berth-controller",
      identity: "pod/1",
      onEvent: (one) => events.push(one.type),
      clock: time,
      random: seededRandom(1),
      log: silentLogger,
      scheduler: time,
      ...more,
    });
    leader.start();
    return { leader, events };
  }

  test("publishes the given annotations with each renewal, and none when there are none", async () => {
    let annotations: Readonly<Record<string, string>> | undefined;
    setUp({ annotations: () => annotations });
    await api.last.refuse(notFound());
    await api.last.answer(lease("berth-controller", "5", "pod/1"));
    const paths = async (): Promise<readonly unknown[]> => {
      await time.advance(2_500);
      const { body } = api.last;
      await api.last.answer(lease("berth-controller", "6", "pod/1"));
      return (body as readonly { readonly path: string; readonly value: Json }[]).slice(3);
    };
    expect(await paths()).toEqual([]);
    annotations = { "berth.dev/next-addresses": "[]" };
    expect(await paths()).toEqual([{ op: "add", path: "/metadata/annotations", value: annotations }]);
  });

  test("creates the Lease, leads, renews, and releases on stop", async () => {
    const { leader, events } = setUp();
    await api.last.refuse(notFound());
    expect(api.last).toMatchObject({
      verb: "create",
      path: LEASES,
      body: { metadata: { name: "berth-controller" }, spec: { holderIdentity: "pod/1", leaseDurationSeconds: 8 } },
    });
    await api.last.answer(lease("berth-controller", "5", "pod/1"));
    expect([leader.isLeading(), leader.holder, events]).toEqual([
      true,
      "pod/1",
      ["api-responded", "api-responded", "leading"],
    ]);
    await time.advance(2_500);
    expect(api.last).toMatchObject({ verb: "patch", type: "json", path: `${LEASES}/berth-controller` });
    await api.last.answer(lease("berth-controller", "6", "pod/1"));
    const stopped = leader.stop();
    expect(leader.isLeading()).toBe(false);
    expect(api.last.body).toContainEqual({ op: "remove", path: "/spec/holderIdentity" });
    await api.last.answer(lease("berth-controller", "7", ""));
    await stopped;
    expect([events.at(-1), time.pending]).toEqual(["ended", 0]);
  });

  test("isLeading turns false at the deadline even if no timer has run", async () => {
    const { leader, events } = setUp();
    await api.last.refuse(notFound());
    await api.last.answer(lease("berth-controller", "5", "pod/1"));
    const frozen = time.monotonicMs() + 60_000;
    expect(leader.isLeading()).toBe(true);
    time.monotonicMs = () => frozen;
    expect([leader.isLeading(), events.includes("not-leading")]).toEqual([false, false]);
  });

  test("sends preconditions with a takeover, and closes the connections when there is no response", async () => {
    const { events } = setUp();
    await api.last.answer(lease("berth-controller", "5", ""));
    expect(api.last.body).toContainEqual({ op: "test", path: "/metadata/resourceVersion", value: "5" });
    expect(api.last.body).toContainEqual({ op: "add", path: "/spec/leaseTransitions", value: 5 });
    await api.last.refuse(new KubeError("api-unreachable", "gone"));
    expect([api.closings, events.at(-1)]).toEqual([1, "api-unresponsive"]);
  });

  test("reports an outage when a write gets a 500, repeats the write and keeps the connections", async () => {
    const { events } = setUp();
    await api.last.answer(lease("berth-controller", "5", ""));
    const first = api.last;
    await first.refuse(errorFromStatus(500, undefined));
    await time.advance(400);
    expect(api.last).not.toBe(first);
    expect([api.last.verb, api.closings, events.at(-1)]).toEqual(["patch", 0, "api-unavailable"]);
  });

  describe("a standby", () => {
    const held = lease("berth-controller", "5", "other/1");
    const released = lease("berth-controller", "6", "");

    test("opens no watch with the default leaseSeconds", async () => {
      setUp();
      await api.last.answer(held);
      expect(api.watches).toEqual([]);
    });

    test("with a long leaseSeconds takes a released Lease at once, and then closes its watch", async () => {
      const { leader } = setUp({ leaseSeconds: 40 });
      await api.last.answer(held);
      const [watch] = api.watches;
      expect(watch).toMatchObject({ path: LEASES, query: { fieldSelector: "metadata.name=berth-controller" } });
      watch?.handlers.onEvent("ADDED", held);
      expect(api.calls).toHaveLength(1);
      watch?.handlers.onEvent("MODIFIED", released);
      await api.last.answer(released);
      await api.last.answer(lease("berth-controller", "7", "pod/1"));
      expect([leader.isLeading(), api.watches.map(({ closed }) => closed)]).toEqual([true, [true]]);
    });

    test("reopens an ended watch after its next read, and closes it on stop", async () => {
      const { leader } = setUp({ leaseSeconds: 40 });
      await api.last.answer(held);
      api.watches[0]?.handlers.onEnd(new KubeError("api-unreachable", "gone"));
      expect(api.watches).toHaveLength(1);
      await time.advance(2_400);
      await api.last.answer(held);
      expect(api.watches[1]?.closed).toBe(false);
      await leader.stop();
      expect(api.watches[1]?.closed).toBe(true);
    });
  });

  test("a standby reads the Lease after an outage, because a takeover from its old copy would be refused", async () => {
    setUp();
    await api.last.answer(lease("berth-controller", "5", "other/1"));
    for (let elapsedMs = 0; elapsedMs < 12_000; elapsedMs += 2_400) {
      await time.advance(2_400);
      expect(api.last.verb).toBe("get");
      await api.last.refuse(new KubeError("api-timeout", "slow"));
    }
    await time.advance(400);
    await api.last.answer(lease("berth-controller", "5", "other/1"));
    expect(api.last.verb).toBe("patch");
  });

  test("ends immediately when stopped before it starts", async () => {
    const idle = new Leader({
      api,
      namespace: "berth-system",
      leaseSeconds: 10,
      name: "berth-controller",
      identity: "pod/2",
      onEvent: () => {},
      clock: time,
      random: seededRandom(1),
      log: silentLogger,
      scheduler: time,
    });
    await idle.stop();
    expect(api.calls).toHaveLength(0);
  });
});
