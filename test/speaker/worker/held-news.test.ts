import { describe, expect, test } from "@jest/globals";
import type { FromWorker } from "../../../speaker/frames/messages.ts";
import { ConflictMonitor, MAIN_ACK_TIMEOUT_MS, NEW_ADDRESS_GRACE_MS } from "../../../speaker/worker/held-news.ts";
import { AddressTable } from "../../../speaker/worker/table.ts";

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

describe("what had queued up in a gap", () => {
  test("what a peer has announced is taken over, each address by the last one who said so; no stranger's word counts (A4)", () => {
    const { now, news, told, held } = holding(NEW_ADDRESS_GRACE_MS);
    news.beginBacklog();
    news.onClaim({ ...said, mac: "02:00:00:00:00:03" }, "announcement", true, now);
    news.onClaim(said, "announcement", true, now);
    news.onClaim({ ...said, address: OTHER }, "announcement", false, now);
    news.onClaim({ ...said, address: OTHER }, "answer", true, now);
    news.onClaim({ ...said, address: OTHER }, "probe", true, now);
    expect(news.endBacklog()).toEqual([{ address: ADDRESS, mac: said.mac }]);
    expect(told.map((one) => one.type)).toEqual(["heard", "heard", "heard", "heard", "heard"]);
    // The caller withdraws the lost addresses, so nothing stays pending.
    expect(news.wakeAt).toBe(Number.POSITIVE_INFINITY);
    expect(held()).toEqual([true, true]);
  });

  test("a flood of announcements hides none from the one who reads the gap", () => {
    const { now, news } = holding(NEW_ADDRESS_GRACE_MS);
    news.beginBacklog();
    for (let count = 0; count < 50; count++)
      news.onClaim({ ...said, mac: "02:00:00:00:00:03" }, "announcement", true, now);
    news.onClaim(said, "announcement", true, now);
    expect(news.endBacklog()).toEqual([{ address: ADDRESS, mac: said.mac }]);
  });

  test("it ends: what comes after it is not taken for what was in it", () => {
    const { now, news } = holding(NEW_ADDRESS_GRACE_MS);
    news.beginBacklog();
    expect(news.endBacklog()).toEqual([]);
    news.onClaim(said, "announcement", true, now);
    expect(news.wakeAt).toBe(now + MAIN_ACK_TIMEOUT_MS);
    news.beginBacklog();
    expect(news.endBacklog()).toEqual([]);
  });
});

describe("a known peer announces what this node answers for", () => {
  test("the main thread does not answer: that address is given up, and no other", () => {
    const { now, news, told, held } = holding(NEW_ADDRESS_GRACE_MS);
    expect(news.onClaim(said, "announcement", true, now)).toBe(true);
    expect(news.wakeAt).toBe(now + MAIN_ACK_TIMEOUT_MS);
    expect(news.tick(now + MAIN_ACK_TIMEOUT_MS - 1)).toBe(false);
    expect(held()).toEqual([true, true]);
    expect(news.tick(now + MAIN_ACK_TIMEOUT_MS)).toBe(true);
    expect(held()).toEqual([false, true]);
    expect(told).toMatchObject([
      { type: "heard", how: "announcement" },
      { type: "lost", loss: 1, addresses: [{ address: ADDRESS, mac: said.mac }] },
    ]);
    expect(news.wakeAt).toBe(Number.POSITIVE_INFINITY);
  });

  test("the first of several announcements sets the time", () => {
    const { now, news } = holding(NEW_ADDRESS_GRACE_MS);
    news.onClaim(said, "announcement", true, now);
    news.onClaim(said, "announcement", true, now + 40);
    expect(news.wakeAt).toBe(now + MAIN_ACK_TIMEOUT_MS);
  });

  test("it answers in time: it decides", () => {
    const { now, news, held } = holding(NEW_ADDRESS_GRACE_MS);
    news.onClaim(said, "announcement", true, now);
    news.onMainThreadAlive();
    expect(news.tick(now + 1_000)).toBe(false);
    expect(held()).toEqual([true, true]);
  });

  test.each([
    ["a stranger (A4)", NEW_ADDRESS_GRACE_MS, "announcement", false],
    ["a peer that asks", NEW_ADDRESS_GRACE_MS, "probe", true],
    ["a peer that answers", NEW_ADDRESS_GRACE_MS, "answer", true],
    ["the predecessor, a moment after", NEW_ADDRESS_GRACE_MS - 1, "announcement", true],
  ] as const)("nothing is given up for %s", (_, forMs, how, isPeer) => {
    const { now, news, held } = holding(forMs);
    expect(news.onClaim(said, how, isPeer, now)).toBe(true);
    expect(news.tick(now + 1_000)).toBe(false);
    expect(held()).toEqual([true, true]);
  });

  test("an address keeps its age over tables, and a new one has none", () => {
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
