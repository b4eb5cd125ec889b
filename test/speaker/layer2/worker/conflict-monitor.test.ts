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
const claim = { address: ADDRESS, interface: "eth0", mac: "02:00:00:00:00:02" };

/** A table that has held two addresses for `forMs`, and the messages reported since. */
function holding(forMs: number) {
  const posted: FromWorker[] = [];
  const table = new AddressTable();
  const monitor = new ConflictMonitor(table, (message) => posted.push(message));
  const entries = [ADDRESS, OTHER].map((address) => ({ address, interface: "eth0" }));
  table.replace({ type: "table", generation: 1, entries, lossSeen: 0 });
  monitor.onTableChanged(entries, 0);
  return {
    now: forMs,
    monitor,
    table,
    posted,
    held: () => entries.map(({ address }) => table.isHeld(address, "eth0")),
  };
}

describe("frames that queued up during a stall", () => {
  test("each address is lost to the last peer that announced it, and foreign hosts are ignored", () => {
    const { now, monitor, posted, held } = holding(NEW_ADDRESS_GRACE_MS);
    monitor.beginBacklog();
    monitor.onClaim({ ...claim, mac: "02:00:00:00:00:03" }, "announcement", true, now);
    monitor.onClaim(claim, "announcement", true, now);
    monitor.onClaim({ ...claim, address: OTHER }, "announcement", false, now);
    monitor.onClaim({ ...claim, address: OTHER }, "reply", true, now);
    monitor.onClaim({ ...claim, address: OTHER }, "probe", true, now);
    expect(monitor.endBacklog()).toEqual([{ address: ADDRESS, mac: claim.mac }]);
    expect(posted.map((one) => one.type)).toEqual(["heard", "heard", "heard", "heard", "heard"]);
    // The caller withdraws the lost addresses, so nothing stays pending.
    expect(monitor.wakeAt).toBe(Number.POSITIVE_INFINITY);
    expect(held()).toEqual([true, true]);
  });

  test("a flood of announcements hides none of them", () => {
    const { now, monitor } = holding(NEW_ADDRESS_GRACE_MS);
    monitor.beginBacklog();
    for (let count = 0; count < 50; count++)
      monitor.onClaim({ ...claim, mac: "02:00:00:00:00:03" }, "announcement", true, now);
    monitor.onClaim(claim, "announcement", true, now);
    expect(monitor.endBacklog()).toEqual([{ address: ADDRESS, mac: claim.mac }]);
  });

  test("frames that arrive later are not attributed to the stall", () => {
    const { now, monitor } = holding(NEW_ADDRESS_GRACE_MS);
    monitor.beginBacklog();
    expect(monitor.endBacklog()).toEqual([]);
    monitor.onClaim(claim, "announcement", true, now);
    expect(monitor.wakeAt).toBe(now + MAIN_ACK_TIMEOUT_MS);
    monitor.beginBacklog();
    expect(monitor.endBacklog()).toEqual([]);
  });
});

describe("a peer announces an address that this node holds", () => {
  test("withdraws only that address if the main thread does not respond", () => {
    const { now, monitor, posted, held } = holding(NEW_ADDRESS_GRACE_MS);
    expect(monitor.onClaim(claim, "announcement", true, now)).toBe(true);
    expect(monitor.wakeAt).toBe(now + MAIN_ACK_TIMEOUT_MS);
    expect(monitor.tick(now + MAIN_ACK_TIMEOUT_MS - 1)).toBe(false);
    expect(held()).toEqual([true, true]);
    expect(monitor.tick(now + MAIN_ACK_TIMEOUT_MS)).toBe(true);
    expect(held()).toEqual([false, true]);
    expect(posted).toMatchObject([
      { type: "heard", kind: "announcement" },
      { type: "lost", loss: 1, addresses: [{ address: ADDRESS, mac: claim.mac }] },
    ]);
    expect(monitor.wakeAt).toBe(Number.POSITIVE_INFINITY);
  });

  test("the first of several announcements sets the deadline", () => {
    const { now, monitor } = holding(NEW_ADDRESS_GRACE_MS);
    monitor.onClaim(claim, "announcement", true, now);
    monitor.onClaim(claim, "announcement", true, now + 40);
    expect(monitor.wakeAt).toBe(now + MAIN_ACK_TIMEOUT_MS);
  });

  test("leaves the decision to a main thread that responds in time", () => {
    const { now, monitor, held } = holding(NEW_ADDRESS_GRACE_MS);
    monitor.onClaim(claim, "announcement", true, now);
    monitor.onMainThreadAlive();
    expect(monitor.tick(now + 1_000)).toBe(false);
    expect(held()).toEqual([true, true]);
  });

  test.each([
    ["a foreign host", NEW_ADDRESS_GRACE_MS, "announcement", false],
    ["a peer's probe", NEW_ADDRESS_GRACE_MS, "probe", true],
    ["a peer's reply", NEW_ADDRESS_GRACE_MS, "reply", true],
    ["the previous holder, just after the move", NEW_ADDRESS_GRACE_MS - 1, "announcement", true],
  ] as const)("does not withdraw for %s", (_, forMs, kind, isPeer) => {
    const { now, monitor, held } = holding(forMs);
    expect(monitor.onClaim(claim, kind, isPeer, now)).toBe(true);
    expect(monitor.tick(now + 1_000)).toBe(false);
    expect(held()).toEqual([true, true]);
  });

  test("an address keeps its age across tables, and a new one starts at zero", () => {
    const { now, monitor } = holding(NEW_ADDRESS_GRACE_MS);
    monitor.onTableChanged([{ address: ADDRESS, interface: "eth0" }], now);
    monitor.onTableChanged(
      [ADDRESS, OTHER].map((address) => ({ address, interface: "eth0" })),
      now + 1,
    );
    monitor.onClaim({ ...claim, address: OTHER }, "announcement", true, now + 2);
    expect(monitor.wakeAt).toBe(Number.POSITIVE_INFINITY);
    monitor.onClaim(claim, "announcement", true, now + 2);
    expect(monitor.wakeAt).toBe(now + 2 + MAIN_ACK_TIMEOUT_MS);
  });
});
