import { describe, expect, test } from "@jest/globals";
import {
  buildMoveEvents,
  buildWarningEvents,
  initialEventBudget,
  spendEventBudget,
} from "../../../../speaker/layer2/io/event-writer.ts";
import { vip } from "../election/fixtures.ts";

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
    const events = buildMoveEvents(event, at);
    expect(events).toMatchObject([
      {
        namespace: "default",
        body: { regarding: { kind: "VirtualIP", name: "10.0.0.100" }, eventTime: "2026-01-02T03:04:05.678000Z" },
      },
      { namespace: "shop", body: { regarding: { kind: "Service", namespace: "shop", name: "web", uid: "s" } } },
    ]);
    expect(JSON.stringify(events[0]?.body)).toContain(
      "10.0.0.100 is announced by node a on eth0 (first-holder, epoch 1)",
    );
    const names = events.map(({ body }) => JSON.stringify(body).match(/"name":"([^"]*1f\d)"/)?.[1]);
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
    const events = buildWarningEvents(event.vip, { type, status, reason, message: "n".repeat(5_000) }, at);
    expect(events).toHaveLength(count);
    for (const { body } of events) {
      expect(body).toMatchObject({ type: "Warning", reason });
      // events.k8s.io refuses longer notes.
      expect(Buffer.byteLength(String((body as { note?: string }).note))).toBeLessThanOrEqual(1_024);
    }
  });

  test("for a shared address, warns every Service but reports a move only to the first", () => {
    const shared = { ...event.vip, services: [service, { ...service, namespace: "mail", name: "smtp" }] };
    const condition = { type: "Announced", status: "False", reason: "NoCarrier", message: "" } as const;
    expect(buildWarningEvents(shared, condition, at).map((one) => one.namespace)).toEqual(["default", "shop", "mail"]);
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
    const spend = (now: number): void => {
      const spent = spendEventBudget(budget, now);
      budget = spent.budget;
      if (spent.admitted) admitted += 1;
    };
    for (let index = 0; index < 200; index++) spend(1_000);
    expect(admitted).toBe(50);
    spend(1_999);
    expect(admitted).toBe(50);
    spend(2_001);
    expect(admitted).toBe(51);
  });
});
