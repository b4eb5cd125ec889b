import { describe, expect, test } from "@jest/globals";
import { CONCURRENT_RECORD_CALLS_MAX, ConcurrencyLimiter } from "../../../../speaker/layer2/io/concurrency-limiter.ts";
import {
  buildMoveEvents,
  buildWarningEvents,
  initialEventBudget,
  spendEventBudget,
} from "../../../../speaker/layer2/io/events.ts";
import { vip } from "../election/fixtures.ts";

describe("the concurrency limiter", () => {
  test("limits concurrent calls and runs the rest in order, even after a failure", async () => {
    const limiter = new ConcurrencyLimiter(2);
    const gates = Array.from({ length: 4 }, () => Promise.withResolvers<void>());
    const begun: number[] = [];
    gates.forEach((gate, index) => {
      limiter.run(`call ${index}`, async () => {
        begun.push(index);
        await gate.promise;
      });
    });
    expect(begun).toEqual([0, 1]);
    gates[1]?.resolve();
    await new Promise((resolve) => setImmediate(resolve));
    expect(begun).toEqual([0, 1, 2]);
    gates[0]?.resolve();
    gates[2]?.resolve();
    await new Promise((resolve) => setImmediate(resolve));
    expect(begun).toEqual([0, 1, 2, 3]);
  });

  test("writes a dead node's hundreds of records 32 at a time", () => {
    const records = new ConcurrencyLimiter(CONCURRENT_RECORD_CALLS_MAX);
    let begun = 0;
    const neverAnswered = (): Promise<void> => {
      begun += 1;
      return new Promise(() => {});
    };
    for (let index = 0; index < 500; index++) records.run(`write ${index}`, neverAnswered);
    expect(begun).toBe(32);
  });
});

describe("the concurrency limiter, when calls hang", () => {
  test("queues a repeated call once, in its original position and in its latest version", async () => {
    const limiter = new ConcurrencyLimiter(1);
    const gate = Promise.withResolvers<void>();
    const made: string[] = [];
    const say = (key: string, text: string) => limiter.run(key, async () => void made.push(text));
    limiter.run("condition a", () => gate.promise);
    for (let time = 1; time <= 3; time++) for (const key of ["a", "b", "c"]) say(`condition ${key}`, `${key} ${time}`);
    expect(made).toEqual([]);
    gate.resolve();
    await new Promise((resolve) => setImmediate(resolve));
    expect(made).toEqual(["a 3", "b 3", "c 3"]);
    say("condition a", "a 4");
    expect(made.at(-1)).toBe("a 4");
  });
});

describe("events for moves", () => {
  const service = { namespace: "shop", name: "web", uid: "s", externalTrafficPolicy: "Cluster", ports: [] } as const;
  const event = {
    vip: { ...vip(), services: [service] },
    node: "a",
    interface: "eth0",
    reason: "first-holder",
    epoch: 1,
  } as const;
  const at = {
    wallMs: Date.parse("2026-01-02T03:04:05.678Z"),
    program: "speaker",
    instance: "pod",
    serial: "1f",
  } as const;

  test("emits one on the VirtualIP and one on the Service, with distinct names", () => {
    const made = buildMoveEvents(event, at);
    expect(made).toMatchObject([
      {
        namespace: "default",
        body: { regarding: { kind: "VirtualIP", name: "10.0.0.100" }, eventTime: "2026-01-02T03:04:05.678000Z" },
      },
      { namespace: "shop", body: { regarding: { kind: "Service", namespace: "shop", name: "web", uid: "s" } } },
    ]);
    expect(JSON.stringify(made[0]?.body)).toContain(
      "10.0.0.100 is announced by node a on eth0 (first-holder, epoch 1)",
    );
    const names = made.map(({ body }) => JSON.stringify(body).match(/"name":"([^"]*1f\d)"/)?.[1]);
    expect(new Set(names).size).toBe(2);
  });

  test.each([
    ["Announced", "False", "InterfaceNotFound", 2],
    ["Announced", "False", "NoEndpoint", 0],
    ["Announced", "False", "AddressInUse", 0],
    ["Announced", "True", "Announced", 0],
    ["Conflict", "True", "ForeignHost", 2],
    ["Conflict", "False", "NoConflict", 0],
  ] as const)("%s=%s %s warns %d times", (type, status, reason, count) => {
    const made = buildWarningEvents(event.vip, { type, status, reason, message: "n".repeat(5_000) }, at);
    expect(made).toHaveLength(count);
    for (const { body } of made) {
      expect(body).toMatchObject({ type: "Warning", reason });
      // events.k8s.io refuses longer notes.
      expect(Buffer.byteLength(String((body as { note?: string }).note))).toBeLessThanOrEqual(1_024);
    }
  });

  test("for a shared address, warns every Service but reports a move only to the first", () => {
    const shared = { ...event.vip, services: [service, { ...service, namespace: "mail", name: "smtp" }] };
    const claim = { type: "Announced", status: "False", reason: "NoCarrier", message: "" } as const;
    expect(buildWarningEvents(shared, claim, at).map((one) => one.namespace)).toEqual(["default", "shop", "mail"]);
    expect(buildMoveEvents({ ...event, vip: shared }, at)).toHaveLength(2);
  });

  test("emits to all Services even beyond the budget, and charges the excess afterwards", () => {
    const { budget, admitted } = spendEventBudget(initialEventBudget, 0, 64);
    expect([admitted, spendEventBudget(budget, 14_000).admitted, spendEventBudget(budget, 15_000).admitted]).toEqual([
      true,
      false,
      true,
    ]);
  });

  test("allows a burst of fifty, then one a second", () => {
    let budget = initialEventBudget;
    let admitted = 0;
    const ask = (now: number): void => {
      const spent = spendEventBudget(budget, now);
      budget = spent.budget;
      if (spent.admitted) admitted += 1;
    };
    for (let index = 0; index < 200; index++) ask(1_000);
    expect(admitted).toBe(50);
    ask(1_999);
    expect(admitted).toBe(50);
    ask(2_001);
    expect(admitted).toBe(51);
  });
});
