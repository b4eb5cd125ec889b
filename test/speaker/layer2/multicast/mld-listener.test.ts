/** The MLD listener state machine in simulated time. */
import { describe, expect, test } from "@jest/globals";
import {
  BURST_FRAMES,
  FRAMES_PER_SECOND,
  type ListenerInput,
  MAX_SPECIFIC_QUERIES,
} from "../../../../speaker/layer2/multicast/mld-listener.ts";
import { type MldQuery, RECORDS_PER_REPORT } from "../../../../speaker/layer2/packet/mld.ts";
import { ListenerHarness, range, SOURCE, settled, UP, V1_QUERY } from "./listener-harness.ts";

describe("changes", () => {
  test("reports a join at once and again within a second", () => {
    const listener = new ListenerHarness();
    listener.join(1, 2);
    expect(listener.times).toEqual([0]);
    listener.until(60_000);
    expect(listener.records).toEqual(["joined 1", "joined 2", "joined 1", "joined 2"]);
    expect(listener.sent.map(({ effect }) => [effect.version, effect.source])).toEqual([
      [2, SOURCE],
      [2, SOURCE],
    ]);
    expect(listener.times[1]).toBeGreaterThan(0);
    expect(listener.times[1]).toBeLessThanOrEqual(1000);
    expect(listener.wakeAt).toBe(Number.POSITIVE_INFINITY);
  });
  test("randomises the time of the repeat", () => {
    const second = (seed: number) => {
      const listener = new ListenerHarness(seed);
      listener.join(1);
      listener.until(60_000);
      return listener.times[1];
    };
    expect(new Set(range(20).map(second)).size).toBe(20);
  });
  test("batches leaves for 100 ms and reports them twice", () => {
    const listener = settled([1, 2, 3]);
    listener.leave(1);
    listener.until(60_050);
    listener.leave(2);
    listener.until(60_099);
    expect(listener.sent).toEqual([]);
    listener.until(120_000);
    expect(listener.records).toEqual(["left 1", "left 2", "left 1", "left 2"]);
    expect(listener.times[0]).toBe(60_100);
    expect((listener.times[1] ?? 0) - 60_100).toBeLessThan(1000);
  });
  test("at shutdown, leaves at once as many groups as fit into one step", () => {
    const listener = settled(range(3));
    listener.give({ type: "end" });
    expect([listener.records, listener.wakeAt]).toEqual([["left 0", "left 1", "left 2"], Number.POSITIVE_INFINITY]);
    const many = settled(range(10_000));
    many.give({ type: "end" });
    expect(many.sent).toHaveLength(BURST_FRAMES);
  });
  test("repeats only the later of two changes to a group", () => {
    const listener = new ListenerHarness();
    listener.join(1);
    listener.leave(1);
    listener.until(60_000);
    expect(listener.records.slice(-2)).toEqual(["left 1", "left 1"]);
    listener.forget();
    listener.join(1);
    listener.until(120_000);
    expect(listener.records).toEqual(["joined 1", "joined 1"]);
  });
  test("repeats as often as the querier's robustness requires, and at least twice", () => {
    for (const [robustness, times] of [
      [undefined, 2],
      [1, 2],
      [3, 3],
      [7, 7],
    ] as const) {
      const listener = new ListenerHarness();
      listener.ask({ robustness });
      listener.join(1);
      listener.until(60_000);
      expect([robustness, listener.records]).toEqual([robustness, range(times).map(() => "joined 1")]);
      for (const [i, at] of listener.times.entries())
        if (i > 0) expect(at - (listener.times[i - 1] ?? 0)).toBeLessThan(1000);
    }
  });
});

describe("queries", () => {
  test("answers a general query with all groups, at a random time within the maximum response delay", () => {
    const answeredAt = (seed: number) => {
      const listener = settled([1, 2, 3], seed);
      listener.ask();
      listener.until(200_000);
      expect(listener.records).toEqual(["listening 1", "listening 2", "listening 3"]);
      return (listener.times[0] ?? 0) - 60_000;
    };
    const times = range(50).map(answeredAt);
    expect(Math.min(...times)).toBeGreaterThanOrEqual(0);
    expect(Math.max(...times)).toBeLessThan(10_000);
    expect(Math.max(...times) - Math.min(...times)).toBeGreaterThan(5000);
  });
  test("answers a query without a delay at once", () => {
    const listener = settled([1]);
    listener.ask({ maxResponseMs: 0 });
    expect([listener.records, listener.times]).toEqual([["listening 1"], [60_000]]);
  });
  test("a second query can bring a pending report forward but not postpone it", () => {
    const listener = settled([1]);
    listener.ask({ maxResponseMs: 1_000_000 });
    const first = listener.wakeAt;
    listener.ask({ maxResponseMs: 1 });
    expect(listener.wakeAt).toBeLessThan(first);
    const earlierWakeAt = listener.wakeAt;
    listener.ask({ maxResponseMs: 1_000_000 });
    expect(listener.wakeAt).toBe(earlierWakeAt);
    listener.until(2_000_000);
    expect(listener.records).toEqual(["listening 1"]);
  });
  test.each<[string, Partial<MldQuery>, string[]]>([
    ["one group", { group: 2 }, ["listening 2"]],
    ["a group that it has not joined", { group: 9 }, []],
    ["a group that is not a solicited-node group", { group: "other" }, []],
  ])("handles a query for %s", (_what, query, records) => {
    const listener = settled([1, 2, 3]);
    listener.ask(query);
    listener.until(200_000);
    expect(listener.records).toEqual(records);
  });
  test("sends one report for several group queries followed by a general query", () => {
    const listener = settled([1, 2, 3]);
    listener.ask({ group: 1, maxResponseMs: 1_000_000 });
    listener.ask({ group: 2, maxResponseMs: 1_000_000 });
    listener.ask({ maxResponseMs: 10 });
    listener.ask({ group: 3, maxResponseMs: 1_000_000 });
    listener.until(2_000_000);
    expect(listener.records).toEqual(["listening 1", "listening 2", "listening 3"]);
  });
  test("omits groups that were left meanwhile", () => {
    const listener = settled([1, 2]);
    listener.ask();
    listener.leave(1);
    listener.until(200_000);
    expect(listener.records.filter((one) => one.startsWith("listening"))).toEqual(["listening 2"]);
  });
  test("does not respond when it has no groups", () => {
    const listener = new ListenerHarness();
    listener.ask();
    expect(listener.wakeAt).toBe(Number.POSITIVE_INFINITY);
  });
  test("reports all groups within ten seconds after lost frames, which may have included a query", () => {
    const listener = settled([1, 2]);
    for (const _ of range(20)) listener.give({ type: "missed" });
    listener.until(70_000);
    expect(listener.records).toEqual(["listening 1", "listening 2"]);
  });
});

describe("the link", () => {
  const link = (change: Partial<Extract<ListenerInput, { type: "link" }>>): ListenerInput =>
    ({ ...UP, ...change }) as ListenerInput;
  test("sends nothing while the link is down, and reports all groups when it returns", () => {
    const listener = settled([1, 2]);
    listener.leave(2);
    listener.give(link({ up: false }));
    listener.forget();
    listener.join(3);
    listener.ask();
    listener.give({ type: "missed" });
    expect([listener.sent, listener.wakeAt]).toEqual([[], Number.POSITIVE_INFINITY]);
    listener.give(UP);
    listener.until(120_000);
    expect(listener.records).toEqual(["joined 1", "joined 3", "joined 1", "joined 3"]);
  });
  test.each<[string, ListenerInput, string]>([
    ["the link-local address changes", link({ source: "fe80::2" }), "fe80::2"],
    ["the link-local address is removed", link({ source: "::" }), "::"],
    ["the link flapped unnoticed or moved to another port", link({ rejoins: 1 }), SOURCE],
  ])("%s: reports all groups again, twice", (_what, input, source) => {
    const listener = settled([1]);
    listener.give(input);
    listener.until(120_000);
    expect(listener.sent.map(({ effect }) => [effect.source, effect.records])).toEqual([
      [source, [{ kind: "joined", group: 1 }]],
      [source, [{ kind: "joined", group: 1 }]],
    ]);
  });
  test("sends nothing for an unchanged link", () => {
    const listener = settled([1]);
    listener.give(UP);
    listener.until(120_000);
    expect(listener.sent).toEqual([]);
  });
});

describe("an MLDv1 querier", () => {
  test("gets MLDv1 reports with one group each", () => {
    const listener = settled([1, 2]);
    listener.ask({}, V1_QUERY);
    listener.until(75_000);
    expect(listener.records).toEqual(["listening 1", "listening 2"]);
    expect(listener.sent.map(({ effect }) => effect.version)).toEqual([1, 1]);
  });
  test("gets joins and leaves as MLDv1", () => {
    const listener = settled([1]);
    listener.ask({ group: 9 }, V1_QUERY);
    listener.join(2);
    listener.leave(1);
    listener.until(60_100);
    expect([listener.records[0], listener.records.includes("left 1")]).toEqual(["joined 2", true]);
    expect(new Set(listener.sent.map(({ effect }) => `${effect.version} ${effect.records.length}`))).toEqual(
      new Set(["1 1"]),
    );
  });
  test("is assumed present for two query intervals plus the response time, even after an MLDv2 query", () => {
    const versionAt = (ms: number, queries: (listener: ListenerHarness) => void) => {
      const listener = settled([1]);
      queries(listener);
      listener.until(60_000 + ms);
      listener.forget();
      listener.join(2);
      return listener.sent[0]?.effect.version;
    };
    const once = (listener: ListenerHarness) => listener.ask({}, V1_QUERY);
    expect([versionAt(259_999, once), versionAt(260_000, once)]).toEqual([1, 2]);
    const both = (listener: ListenerHarness) => {
      once(listener);
      listener.ask();
    };
    expect(versionAt(100_000, both)).toBe(1);
    const quick = (listener: ListenerHarness) => {
      listener.ask({ robustness: 3, queryIntervalMs: 10_000 });
      once(listener);
    };
    expect([versionAt(39_999, quick), versionAt(40_000, quick)]).toEqual([1, 2]);
  });
});

describe("many groups", () => {
  const MANY = 10_000;
  /** The most frames within any second. */
  const mostInASecond = (times: readonly number[]) =>
    Math.max(...times.map((at) => times.filter((other) => other >= at && other < at + 1000).length));

  test("are packed into as few reports as possible, at no more than 1,000 frames a second", () => {
    const listener = new ListenerHarness();
    listener.join(...range(MANY));
    listener.until(60_000);
    const frames = Math.ceil(MANY / RECORDS_PER_REPORT);
    expect(listener.sent).toHaveLength(2 * frames);
    expect(new Set(listener.records).size).toBe(MANY);
    expect(listener.times[frames - 1]).toBeLessThan(200);
  });
  test("are reported to an MLDv1 querier at the same rate, changes first", () => {
    const listener = settled(range(MANY));
    listener.ask({ maxResponseMs: 0 }, V1_QUERY);
    listener.until(61_000);
    listener.join(77_777);
    listener.until(90_000);
    const reportIndex = listener.records.indexOf("joined 77777");
    expect([reportIndex >= 900, reportIndex < 1100]).toEqual([true, true]);
    expect(listener.records.filter((one) => one.startsWith("listening"))).toHaveLength(MANY);
    expect(mostInASecond(listener.times.slice(0, 3000))).toBeLessThanOrEqual(FRAMES_PER_SECOND + BURST_FRAMES);
  });
  test("are all reported when group queries exceed the limit", () => {
    const listener = settled(range(MANY));
    for (const group of range(MAX_SPECIFIC_QUERIES + 50)) listener.ask({ group, maxResponseMs: 5000 });
    expect(listener.state.specificResponseAt.size).toBeLessThanOrEqual(MAX_SPECIFIC_QUERIES);
    expect(Number.isFinite(listener.state.generalResponseAt)).toBe(true);
    listener.until(120_000);
    expect(new Set(listener.records).size).toBe(MANY);
  });
  test("a flood of forged queries cannot exceed the rate limit", () => {
    const listener = settled(range(MANY));
    for (let ms = 0; ms < 3000; ms++) {
      listener.ask({ maxResponseMs: 0 });
      listener.until(60_001 + ms);
    }
    expect(listener.sent.length).toBeLessThanOrEqual(3 * FRAMES_PER_SECOND + BURST_FRAMES);
  });
});
