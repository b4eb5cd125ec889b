import { describe, expect, test } from "@jest/globals";
import { admitEvent, type EventLimiter, initialEventLimiter } from "../../../controller/events/limiter.ts";
import { type Warning, warningEvent } from "../../../controller/events/warning.ts";
import { fields } from "../../../lib/model/decode.ts";
import { poolOf, serviceOf } from "../../objects.ts";

describe("warning events", () => {
  const warning = (message: string): Warning => ({
    kind: "Service",
    apiVersion: "v1",
    meta: serviceOf("web").meta,
    reason: "PoolExhausted",
    action: "AssignAddress",
    message,
  });

  function admitted(times: readonly (readonly [message: string, atMs: number])[]): readonly boolean[] {
    let limiter: EventLimiter = initialEventLimiter;
    return times.map(([message, at]) => {
      const decided = admitEvent(limiter, warning(message), at);
      limiter = decided.limiter;
      return decided.admitted;
    });
  }

  test("suppresses a repeat for ten minutes but emits a different warning immediately", () => {
    const sent = admitted([
      ["a", 0],
      ["a", 1000],
      ["b", 1000],
      ["a", 599_999],
      ["a", 600_000],
    ]);
    expect(sent).toEqual([true, false, true, false, true]);
  });

  test("limits a flood to the burst size and the rate", () => {
    const storm = Array.from({ length: 100 }, (_, at) => [`m${at}`, 0] as const);
    expect(admitted(storm).filter(Boolean)).toHaveLength(50);
    expect(admitted([...storm, ["later", 1000], ["x", 1000]]).slice(-2)).toEqual([true, true]);
  });

  test("does not let a flood in one namespace suppress events in others", () => {
    let limiter: EventLimiter = initialEventLimiter;
    const send = (namespace: string, at: number): boolean => {
      const event = { ...warning(`m${at}`), meta: { ...serviceOf("web").meta, namespace } };
      const decided = admitEvent(limiter, event, 0);
      limiter = decided.limiter;
      return decided.admitted;
    };
    const sentIn = (namespace: string) => Array.from({ length: 1_000 }, (_, at) => send(namespace, at)).filter(Boolean);
    expect([sentIn("loud").length, sentIn("quiet").length]).toEqual([50, 50]);
  });

  test("remembers a bounded number of events", () => {
    let limiter: EventLimiter = initialEventLimiter;
    for (let at = 0; at < 3000; at++) limiter = admitEvent(limiter, warning(`m${at}`), at * 200).limiter;
    expect(limiter.sent.size).toBe(1000);
    const [text = ""] = admitEvent(initialEventLimiter, warning("m".repeat(100_000)), 0).limiter.sent.keys();
    expect(text.length).toBeLessThan(1_200);
  });

  test("puts a pool's event in the default namespace and truncates its note", () => {
    const ofPool: Warning = {
      ...warning("x".repeat(5000)),
      kind: "IPPool",
      apiVersion: "berth.dev/v1alpha1",
      meta: poolOf("first", []).meta,
    };
    const { namespace, body } = warningEvent("first.1", ofPool, Date.parse("2026-01-01T00:00:00.123Z"), "pod");
    expect(namespace).toBe("default");
    const event = fields(body);
    expect(event).toMatchObject({
      type: "Warning",
      eventTime: "2026-01-01T00:00:00.123000Z",
      reportingInstance: "pod",
      regarding: { kind: "IPPool", name: "first" },
    });
    expect(Buffer.byteLength(String(event["note"]))).toBe(1024);
  });
});
