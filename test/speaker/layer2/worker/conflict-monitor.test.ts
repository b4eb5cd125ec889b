import { describe, expect, test } from "@jest/globals";
import { AddressTable } from "../../../../speaker/layer2/worker/address-table.ts";
import {
  ConflictMonitor,
  MAIN_ACK_TIMEOUT_MS,
  NEW_ADDRESS_GRACE_MS,
} from "../../../../speaker/layer2/worker/conflict-monitor.ts";
import type { FromWorker } from "../../../../speaker/layer2/worker/messages.ts";

const ADDRESS = "10.0.0.100";
const OTHER = "10.0.0.101";
const said = { address: ADDRESS, interface: "eth0", mac: "02:00:00:00:00:02" };

/** A table that has held two addresses for `forMs`, and the messages reported since. */
function holding(forMs: number) {
  const told: FromWorker[] = [];
  const table = new AddressTable();
  const news = new ConflictMonitor(table, (message) => told.push(message));
  const entries = [ADDRESS, OTHER].map((address) => ({ address, interface: "eth0" }));
  table.replace({ type: "table", generation: 1, entries, lossSeen: 0 });
  news.onTableChanged(entries, 0);
  return { now: forMs, news, table, told, held: () => entries.map(({ address }) => table.isHeld(address, "eth0")) };
}

describe("frames that queued up during a stall", () => {
  test("each address is lost to the last peer that announced it, and foreign hosts are ignored", () => {
    const { now, news, told, held } = holding(NEW_ADDRESS_GRACE_MS);
    news.beginBacklog();
    news.onClaim({ ...said, mac: "02:00:00:00:00:03" }, "announcement", true, now);
    news.onClaim(said, "announcement", true, now);
    news.onClaim({ ...said, address: OTHER }, "announcement", false, now);
    news.onClaim({ ...said, address: OTHER }, "reply", true, now);
    news.onClaim({ ...said, address: OTHER }, "probe", true, now);
    expect(news.endBacklog()).toEqual([{ address: ADDRESS, mac: said.mac }]);
    expect(told.map((one) => one.type)).toEqual(["heard", "heard", "heard", "heard", "heard"]);
    // The caller withdraws the lost addresses, so nothing stays pending.
    expect(news.wakeAt).toBe(Number.POSITIVE_INFINITY);
    expect(held()).toEqual([true, true]);
  });

  test("a flood of announcements hides none of them", () => {
    const { now, news } = holding(NEW_ADDRESS_GRACE_MS);
    news.beginBacklog();
    for (let count = 0; count < 50; count++)
      news.onClaim({ ...said, mac: "02:00:00:00:00:03" }, "announcement", true, now);
    news.onClaim(said, "announcement", true, now);
    expect(news.endBacklog()).toEqual([{ address: ADDRESS, mac: said.mac }]);
  });

  test("frames that arrive later are not attributed to the stall", () => {
    const { now, news } = holding(NEW_ADDRESS_GRACE_MS);
    news.beginBacklog();
    expect(news.endBacklog()).toEqual([]);
    news.onClaim(said, "announcement", true, now);
    expect(news.wakeAt).toBe(now + MAIN_ACK_TIMEOUT_MS);
    news.beginBacklog();
    expect(news.endBacklog()).toEqual([]);
  });
});

describe("a peer announces an address that this node holds", () => {
  test("withdraws only that address if the main thread does not respond", () => {
    const { now, news, told, held } = holding(NEW_ADDRESS_GRACE_MS);
    expect(news.onClaim(said, "announcement", true, now)).toBe(true);
    expect(news.wakeAt).toBe(now + MAIN_ACK_TIMEOUT_MS);
    expect(news.tick(now + MAIN_ACK_TIMEOUT_MS - 1)).toBe(false);
    expect(held()).toEqual([true, true]);
    expect(news.tick(now + MAIN_ACK_TIMEOUT_MS)).toBe(true);
    expect(held()).toEqual([false, true]);
    expect(told).toMatchObject([
      { type: "heard", kind: "announcement" },
      { type: "lost", loss: 1, addresses: [{ address: ADDRESS, mac: said.mac }] },
    ]);
    expect(news.wakeAt).toBe(Number.POSITIVE_INFINITY);
  });

  test("the first of several announcements sets the deadline", () => {
    const { now, news } = holding(NEW_ADDRESS_GRACE_MS);
    news.onClaim(said, "announcement", true, now);
    news.onClaim(said, "announcement", true, now + 40);
    expect(news.wakeAt).toBe(now + MAIN_ACK_TIMEOUT_MS);
  });

  test("leaves the decision to a main thread that responds in time", () => {
    const { now, news, held } = holding(NEW_ADDRESS_GRACE_MS);
    news.onClaim(said, "announcement", true, now);
    news.onMainThreadAlive();
    expect(news.tick(now + 1_000)).toBe(false);
    expect(held()).toEqual([true, true]);
  });

  test.each([
    ["a foreign host", NEW_ADDRESS_GRACE_MS, "announcement", false],
    ["a peer's probe", NEW_ADDRESS_GRACE_MS, "probe", true],
    ["a peer's reply", NEW_ADDRESS_GRACE_MS, "reply", true],
    ["the previous holder, just after the move", NEW_ADDRESS_GRACE_MS - 1, "announcement", true],
  ] as const)("does not withdraw for %s", (_, forMs, kind, isPeer) => {
    const { now, news, held } = holding(forMs);
    expect(news.onClaim(said, kind, isPeer, now)).toBe(true);
    expect(news.tick(now + 1_000)).toBe(false);
    expect(held()).toEqual([true, true]);
  });

  test("an address keeps its age across tables, and a new one starts at zero", () => {
    const { now, news } = holding(NEW_ADDRESS_GRACE_MS);
    news.onTableChanged([{ address: ADDRESS, interface: "eth0" }], now);
    news.onTableChanged(
      [ADDRESS, OTHER].map((address) => ({ address, interface: "eth0" })),
      now + 1,
    );
    news.onClaim({ ...said, address: OTHER }, "announcement", true, now + 2);
    expect(news.wakeAt).toBe(Number.POSITIVE_INFINITY);
    news.onClaim(said, "announcement", true, now + 2);
    expect(news.wakeAt).toBe(now + 2 + MAIN_ACK_TIMEOUT_MS);
  });
});
