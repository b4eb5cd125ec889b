import { beforeEach, describe, expect, test } from "@jest/globals";
import type { Informer } from "../../../lib/kube/api.ts";
import { errorFromStatus, KubeError } from "../../../lib/kube/errors.ts";
import { createInformer } from "../../../lib/kube/informer.ts";
import { asText, fields, type Json } from "../../../lib/model/decode.ts";
import { type Logger, silentLogger } from "../../../lib/runtime/log.ts";
import { renderMetrics } from "../../../lib/runtime/metrics.ts";
import { seededRandom } from "../../seeded-random.ts";
import { FakeApi, FakeTime } from "./fakes.ts";

let api: FakeApi;
let time: FakeTime;
let notified: string[];
let informer: Informer<string>;

beforeEach(() => {
  api = new FakeApi();
  time = new FakeTime();
  notified = [];
  informer = createInformer<string>(
    api,
    {
      path: "/api/v1/widgets",
      query: { labelSelector: "a=b" },
      parse: (raw) => asText(fields(raw)["colour"]),
      onChange: (key) => notified.push(key),
      onSynced: () => notified.push(`synced ${informer.synced}`),
    },
    { clock: time, random: seededRandom(1), log: silentLogger, scheduler: time },
  );
});

const widget = (name: string, resourceVersion: string, colour: Json, namespace = "ns"): Json => ({
  metadata: { namespace, name, uid: `uid-${name}`, resourceVersion },
  colour,
});
const listOf = (resourceVersion: string, ...items: Json[]): Json => ({ metadata: { resourceVersion }, items });
const watch = () => {
  const last = api.watches.at(-1);
  if (last === undefined) throw new Error("no watch was opened");
  return last;
};

async function synced(...items: Json[]): Promise<void> {
  informer.start();
  await api.last.answer(listOf("10", ...items));
  notified.length = 0;
}

async function relistAs(resourceVersion: string, ...items: Json[]): Promise<void> {
  informer.relist();
  await api.last.answer(listOf(resourceVersion, ...items));
}

describe("the informer", () => {
  test("is empty and unsynced until the first list, then reports all keys sorted and syncs once", async () => {
    informer.start();
    expect([informer.synced, informer.list()]).toEqual([false, []]);
    expect(api.last).toMatchObject({
      path: "/api/v1/widgets",
      options: { query: { labelSelector: "a=b", limit: "500" } },
    });
    await api.last.answer(
      listOf("10", widget("b", "2", "blue"), widget("a", "1", "red"), widget("c", "3", "green", "")),
    );
    expect(notified).toEqual(["c", "ns/a", "ns/b", "synced true"]);
    expect(informer.list()).toEqual(["green", "red", "blue"]);
    expect(informer.get("ns/a")).toBe("red");
    expect(watch().query).toMatchObject({ labelSelector: "a=b", resourceVersion: "10", allowWatchBookmarks: "true" });
  });

  test("abandons a hanging staleness relist after 10 s and retries with the normal timeout", async () => {
    await synced(widget("a", "1", "red"));
    informer.relistIfStale();
    const doubted = api.last;
    expect(doubted.options).toMatchObject({ timeoutMs: 10_000 });
    await doubted.refuse(new KubeError("api-timeout", "no data received for 10000 ms"));
    await time.advance(100);
    expect(api.last).not.toBe(doubted);
    expect(api.last.options).toMatchObject({ timeoutMs: 30_000 });
  });

  test("applies events to the cache and reports them", async () => {
    await synced(widget("a", "1", "red"));
    const { onEvent } = watch().handlers;
    onEvent("ADDED", widget("b", "11", "blue"));
    onEvent("MODIFIED", widget("a", "12", "grey"));
    expect(informer.list()).toEqual(["grey", "blue"]);
    onEvent("DELETED", widget("b", "13", "blue"));
    expect([informer.list(), notified]).toEqual([["grey"], ["ns/b", "ns/a", "ns/b"]]);
  });

  test("does not report unchanged objects, deletions of unknown objects or bookmarks", async () => {
    await synced(widget("a", "1", "red"));
    const { onEvent } = watch().handlers;
    onEvent("ADDED", widget("b", "11", "blue"));
    onEvent("ADDED", widget("b", "11", "blue"));
    onEvent("DELETED", widget("x", "12", "blue"));
    onEvent("BOOKMARK", { metadata: { resourceVersion: "20" } });
    expect(notified).toEqual(["ns/b"]);
  });

  test("list() is the same array until something changes", async () => {
    await synced(widget("a", "1", "red"));
    const before = informer.list();
    expect(informer.list()).toBe(before);
    watch().handlers.onEvent("MODIFIED", widget("a", "11", "grey"));
    expect(informer.list()).not.toBe(before);
  });

  test("reports only added, changed and deleted objects after a relist", async () => {
    await synced(widget("gone", "1", "red"), widget("kept", "2", "red"), widget("new", "3", "red"));
    await relistAs("30", widget("kept", "2", "red"), widget("new", "25", "blue"), widget("more", "26", "pink"));
    expect(notified).toEqual(["ns/gone", "ns/more", "ns/new"]);
    expect([informer.get("ns/gone"), informer.get("ns/new")]).toEqual([undefined, "blue"]);
  });

  test("reports an object that was deleted and recreated with the same name", async () => {
    await synced(widget("a", "1", "red"));
    await relistAs("30", {
      ...fields(widget("a", "1", "blue")),
      metadata: { namespace: "ns", name: "a", uid: "other", resourceVersion: "1" },
    });
    expect([notified, informer.get("ns/a")]).toEqual([["ns/a"], "blue"]);
  });

  test("accepts the older state after a rollback", async () => {
    await synced(widget("a", "9", "red"), widget("b", "8", "red"));
    await relistAs("5", widget("a", "4", "blue"));
    expect([notified, informer.list()]).toEqual([["ns/a", "ns/b"], ["blue"]]);
    expect(watch().query["resourceVersion"]).toBe("5");
  });

  test("counts an unparsable object and keeps its last valid state", async () => {
    const name = 'berth_informer_unreadable_total{resource="widgets"}';
    const count = async () => {
      const line = (await renderMetrics()).split("\n").find((one) => one.startsWith(name));
      return Number(line?.split(" ")[1] ?? 0);
    };
    const before = await count();
    await synced(widget("a", "1", "red"), widget("bad", "2", 7));
    watch().handlers.onEvent("MODIFIED", widget("a", "11", null));
    expect([informer.list(), notified]).toEqual([["red"], []]);
    await relistAs("30", widget("a", "11", null), {});
    expect([informer.list(), notified]).toEqual([["red"], []]);
    expect((await count()) - before).toBe(4);
    watch().handlers.onEvent("MODIFIED", widget("a", "31", "green"));
    expect([informer.list(), notified]).toEqual([["green"], ["ns/a"]]);
  });

  test("combines the pages of a list", async () => {
    informer.start();
    await api.last.answer({ metadata: { resourceVersion: "10", continue: "t" }, items: [widget("a", "1", "red")] });
    expect([informer.synced, api.last.options?.query?.["continue"]]).toEqual([false, "t"]);
    await api.last.answer(listOf("10", widget("b", "2", "blue")));
    expect([informer.synced, informer.list()]).toEqual([true, ["red", "blue"]]);
  });

  test("relists on a 410 in the watch and ignores that watch's later events", async () => {
    await synced(widget("a", "1", "red"));
    const first = watch();
    first.handlers.onEvent("ERROR", { kind: "Status", code: 410, reason: "Expired" });
    expect([first.closed, api.calls.length]).toEqual([true, 2]);
    first.handlers.onEvent("ADDED", widget("late", "11", "red"));
    expect(informer.get("ns/late")).toBeUndefined();
  });

  test("an event without a version ends the watch", async () => {
    await synced();
    watch().handlers.onEvent("ADDED", { metadata: { name: "a" } });
    expect([watch().closed, notified]).toEqual([true, []]);
  });

  test("a reset watch is opened again from the last version after its back-off", async () => {
    await synced();
    watch().handlers.onEvent("ADDED", widget("a", "15", "red"));
    watch().handlers.onEnd(new KubeError("api-unreachable", "reset"));
    expect(api.watches).toHaveLength(1);
    await time.advance(100);
    expect([api.watches.length, watch().query["resourceVersion"], api.calls.length]).toEqual([2, "15", 1]);
  });

  test("retryNow ends a back-off and repeats a failed list", async () => {
    informer.start();
    await api.last.refuse(new KubeError("api-unreachable", "refused"));
    expect(api.calls).toHaveLength(1);
    informer.retryNow();
    expect(api.calls).toHaveLength(2);
  });

  test("abandons a watch after 90 s without data", async () => {
    await synced();
    await time.advance(60_000);
    watch().handlers.onEvent("BOOKMARK", { metadata: { resourceVersion: "20" } });
    await time.advance(89_999);
    expect([watch().closed, api.calls.length]).toEqual([false, 1]);
    await time.advance(1);
    expect([watch().closed, api.calls.length]).toEqual([true, 2]);
  });

  test("stop closes the watch and leaves no timer", async () => {
    await synced(widget("a", "1", "red"));
    informer.stop();
    expect([watch().closed, time.pending]).toEqual([true, 0]);
    watch().handlers.onEvent("ADDED", widget("late", "11", "red"));
    expect(informer.list()).toEqual(["red"]);
  });

  test("queues re-entrant calls from handlers, and loses no event when a handler throws", async () => {
    await synced();
    const broken = createInformer<string>(
      api,
      {
        path: "/api/v1/widgets",
        parse: () => "x",
        onChange: (key) => {
          notified.push(key);
          broken.relist();
          throw new Error("broken");
        },
        onSynced: () => notified.push("synced"),
      },
      { clock: time, random: seededRandom(1), log: silentLogger, scheduler: time },
    );
    broken.start();
    await api.last.answer(listOf("10", widget("a", "1", "x"), widget("b", "2", "x")));
    expect(notified).toEqual(["ns/a", "ns/b", "synced"]);
    expect([api.last.verb, watch().closed]).toEqual(["get", true]);
  });
});

describe.each([403, 404])("a list that is refused with %i", (status) => {
  const refusal = errorFromStatus(status, undefined);

  test("leaves a required resource unsynced", async () => {
    informer.start();
    await api.last.refuse(refusal);
    expect(informer.synced).toBe(false);
  });

  test("blocks nothing if the resource is optional, is logged once, and is retried once a minute", async () => {
    const record = () => void notified.push("logged");
    const log: Logger = { ...silentLogger, info: record, warn: record, child: () => log };
    const optional = createInformer(
      api,
      {
        path: "/api/v1/widgets",
        isOptional: true,
        parse: (raw) => raw,
        onChange: (key) => notified.push(key),
        onSynced: () => notified.push("synced"),
      },
      { clock: time, random: seededRandom(1), log, scheduler: time },
    );
    optional.start();
    for (let lists = 1; lists <= 3; lists++) {
      await api.last.refuse(refusal);
      optional.retryNow();
      await time.advance(59_000);
      expect([optional.synced, api.calls.length]).toEqual([true, lists]);
      await time.advance(1_000);
    }
    await api.last.answer(listOf("10", widget("a", "1", "red")));
    expect(notified).toEqual(["logged", "synced", "ns/a"]);
  });
});
