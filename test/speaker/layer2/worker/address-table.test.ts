import { describe, expect, test } from "@jest/globals";
import {
  GROUPS_PER_SOCKET,
  groupKey,
  MEMBERSHIP_BYTES,
  parseDeviceGroups,
  planGroups,
  unusedGroups,
  writeMembership,
} from "../../../../speaker/layer2/multicast/group-plan.ts";
import { Counters } from "../../../../speaker/layer2/responder/counters.ts";
import { AddressTable } from "../../../../speaker/layer2/worker/address-table.ts";
import { Inbox } from "../../../../speaker/layer2/worker/inbox.ts";
import { ObservedAnnouncements } from "../../../../speaker/layer2/worker/observed-announcements.ts";
import { OWN_ADDRESS_REPORT_LIMITS, ReportLimiter } from "../../../../speaker/layer2/worker/report-limiter.ts";
import { hex, toHex } from "../packet/fixtures.ts";

const entry = (address: string) => ({ address, interface: "eth0" });
const A = "10.0.0.1";
const B = "10.0.0.2";
const lost = (address: string) => ({ address, mac: "02:00:00:00:00:0a" });
const table = (addresses: readonly string[], lossSeen?: number) => ({
  type: "table" as const,
  generation: 1,
  entries: addresses.map(entry),
  ...(lossSeen === undefined ? {} : { lossSeen }),
});

describe("the table", () => {
  const holds = (held: AddressTable) => [A, B].filter((address) => held.isHeld(address, "eth0"));
  test("a new generation replaces the whole table", () => {
    const held = new AddressTable();
    held.replace(table([A]));
    expect(holds(held)).toEqual([A]);
    held.replace(table([B]));
    expect(holds(held)).toEqual([B]);
    expect(held.isHeld(B, "eth1")).toBe(false);
  });
  test("a lost address returns only with a table built after the loss was reported", () => {
    const held = new AddressTable();
    held.replace(table([A, B]));
    expect(held.markLost([lost(A)])).toBe(1);
    expect(holds(held)).toEqual([B]);
    held.replace(table([A, B], 0));
    expect(holds(held)).toEqual([B]);
    expect(held.markLost([lost(B)])).toBe(2);
    held.replace(table([A, B], 1));
    expect(holds(held)).toEqual([A]);
    held.replace(table([A, B], 2));
    expect(holds(held)).toEqual([A, B]);
  });
  test("interfaces are those of the table and those listened on", () => {
    const held = new AddressTable();
    held.listen(["eth1"], []);
    held.replace(table([A]));
    expect([...held.interfaces()].sort()).toEqual(["eth0", "eth1"]);
  });
  test("reports invalid addresses once and does not hold them", () => {
    const held = new AddressTable();
    held.replace(table(["10.0.0.256", A]));
    expect(held.takeInvalid()).toEqual(["10.0.0.256"]);
    expect(held.takeInvalid()).toEqual([]);
    expect(held.isHeld("10.0.0.256", "eth0")).toBe(false);
  });
  test("indexes a probed address during the probe, without reporting its frames", () => {
    const held = new AddressTable();
    held.addProbes([{ id: 1, ...entry(A) }]);
    expect([...held.index.v4.values()]).toMatchObject([{ address: A, reportAnnouncements: false, interfaces: [] }]);
    held.finishProbe(1, 0);
    expect(held.index.v4.size).toBe(0);
  });
});

test("applies the last table and listen set of an iteration, and confirms every generation", () => {
  const inbox = new Inbox();
  inbox.add({ type: "table", generation: 1, entries: [entry(A)] });
  inbox.add({ type: "announce", address: A, interface: "eth0", reason: "first-holder" });
  inbox.add({ type: "announce", address: "2001:db8::1", interface: "eth0", reason: "first-holder" });
  inbox.add({ type: "table", generation: 2, entries: [entry(B)] });
  inbox.add({ type: "resume", fence: 3 });
  inbox.add({ type: "main-alive" });
  expect(inbox.table?.entries).toEqual([entry(B)]);
  expect(inbox.generations).toEqual([1, 2]);
  expect(inbox.announceRequests.map(({ family }) => family)).toEqual([4, 6]);
  expect([inbox.resumedFences, inbox.stop]).toEqual([[3], false]);
});

test("an iteration takes queued messages up to its limit, and leaves the rest for the next", () => {
  const waiting = [1, 2, 3].map((generation) => ({ type: "table", generation, entries: [] }) as const);
  const next = () => waiting.shift();
  expect(Inbox.gather(next, 2)).toMatchObject({ generations: [1, 2], isFull: true });
  expect(Inbox.gather(next, 2)).toMatchObject({ generations: [3], isFull: false });
  expect(Inbox.gather(next, 2)).toBeUndefined();
});

describe("solicited-node groups", () => {
  const bytes = (last: string) => hex(`20010db80000000000000000aa${last}`);
  test("a key is written as the interface and 33:33:ff:XX:XX:XX", () => {
    const out = new Uint8Array(MEMBERSHIP_BYTES);
    writeMembership(groupKey(0x1_0003, bytes("fedcba")), out);
    expect(toHex(out)).toBe("03000100000006003333fffedcba0000");
  });
  test("addresses with the same last 24 bits share a group, interfaces do not", () => {
    const other = hex("20010db8000000000000000011fedcba");
    expect(groupKey(2, bytes("fedcba"))).toBe(groupKey(2, other));
    expect(groupKey(2, bytes("fedcba"))).not.toBe(groupKey(3, bytes("fedcba")));
  });
  test("joins come before leaves, the most urgent first", () => {
    const joined = new Map([1, 2, 3].map((key) => [key, 0]));
    const plan = planGroups(joined, new Set([9, 8, 7, 2]), 4);
    expect(plan.join.map(({ key }) => key)).toEqual([9, 8, 7]);
    expect([plan.leave.map(({ key }) => key), plan.hasMore]).toEqual([[1], true]);
  });
  test("reads the devices' multicast filters from the kernel, keeping only solicited-node groups", () => {
    const text = [
      "2    eth0            1     0     01005e000001",
      "2    eth0            1     0     333300000001",
      "2    eth0            2     0     3333fffedcba",
      "13   a name          1     0     3333ff00000a",
    ].join("\n");
    expect([...parseDeviceGroups(`${text}\n`)]).toEqual([groupKey(2, bytes("fedcba")), groupKey(13, bytes("00000a"))]);
    expect([...unusedGroups(2, [0xfedcba, 0x0a], text)]).toEqual([0x0a]);
    expect([...unusedGroups(2, [0xfedcba], "")]).toEqual([0xfedcba]);
  });
  test("puts at most 200 groups on a socket, and reuses freed slots", () => {
    const joined = new Map<number, number>();
    const apply = (wanted: ReadonlySet<number>) => {
      for (let iterations = 0; iterations < 100; iterations++) {
        const plan = planGroups(joined, wanted, 64);
        expect(plan.leave.length + plan.join.length).toBeLessThanOrEqual(64);
        for (const { key } of plan.leave) joined.delete(key);
        for (const { key, socket } of plan.join) joined.set(key, socket);
        if (!plan.hasMore) return;
      }
      throw new Error("never ends");
    };
    const keys = (from: number, to: number) => new Set(Array.from({ length: to - from }, (_, i) => from + i));
    const sizes = () => [0, 1, 2].map((socket) => [...joined.values()].filter((one) => one === socket).length);
    apply(keys(0, 450));
    expect(sizes()).toEqual([GROUPS_PER_SOCKET, GROUPS_PER_SOCKET, 50]);
    apply(keys(100, 450));
    expect(sizes()).toEqual([100, 200, 50]);
    apply(keys(100, 500));
    expect(sizes()).toEqual([150, 200, 50]);
    expect(planGroups(joined, keys(100, 500), 64)).toEqual({ leave: [], join: [], hasMore: false });
  });
});

test("keeps a probed address's group from the first probe until 3 s after the probe ends", () => {
  const held = new AddressTable();
  const keys = () => [...held.groupKeys({ getInterface: (name) => (name === "eth0" ? { index: 2 } : undefined) })];
  const key = groupKey(2, hex("20010db8000000000000000000000001"));
  held.addProbes([
    { id: 1, address: "2001:db8::1", interface: "eth0" },
    { id: 2, address: "2001:db8::2", interface: "gone" },
    { id: 3, ...entry(A) },
  ]);
  expect(keys()).toEqual([key]);
  held.finishProbe(1, 1000);
  expect([held.expireFinishedProbes(3999), keys()]).toEqual([false, [key]]);
  expect([held.expireFinishedProbes(4000), keys()]).toEqual([true, []]);
});

test("reports one announcement per MAC a second, and limits forged ones", () => {
  const counters = new Counters();
  const announcements = new ObservedAnnouncements(counters);
  const add = (address: string, mac: string, now: number) =>
    announcements.add({ address, interface: "eth0", mac }, mac.startsWith("02:00:"), now);
  for (const now of [0, 500, 899, 900]) add(A, "02:00:00:00:00:0a", now);
  expect(announcements.take()).toHaveLength(2);
  for (let i = 0; i < 100_000; i++) add(`10.1.0.${i % 250}`, `02:01:00:00:00:${i}`, 5000);
  expect(announcements.take()).toHaveLength(2000);
  add("10.1.0.7", "02:00:00:00:00:0a", 5001);
  expect(announcements.take()).toEqual([{ address: "10.1.0.7", interface: "eth0", mac: "02:00:00:00:00:0a" }]);
  expect(announcements.take()).toEqual([]);
  expect(counters.takeReport(10_000)).toEqual({ "heard-not-told": 98_000 });
});

test("reports a host again after another host announced, since the last announcement counts", () => {
  const announcements = new ObservedAnnouncements(new Counters());
  const [one, other] = ["02:00:00:00:00:0a", "02:00:00:00:00:0b"];
  for (const mac of [one, other, one, one]) announcements.add({ ...entry(A), mac }, true, 0);
  announcements.add({ ...entry(B), mac: one }, true, 0);
  announcements.add({ ...entry(A), interface: "eth1", mac: other }, true, 0);
  expect(announcements.take().map(({ address, mac }) => [address, mac])).toEqual([
    [A, one],
    [A, other],
    [A, one],
    [B, one],
    [A, other],
  ]);
});

describe("the rate limit on reports of received frames", () => {
  test("allows ten a second per address, and a thousand in total", () => {
    const limiter = new ReportLimiter(OWN_ADDRESS_REPORT_LIMITS);
    const report = (key: string, now: number) => limiter.tryAcquire(key, "announcement", false, now);
    expect(report(A, 0)).toBe(true);
    expect(Array.from({ length: 15 }, () => report(A, 1)).filter(Boolean)).toHaveLength(9);
    expect(report(B, 1)).toBe(true);
    const flood = Array.from({ length: 5000 }, (_, i) => report(`10.1.${i >> 8}.${i & 255}`, 2)).filter(Boolean);
    expect(flood).toHaveLength(1000 - 10 - 1);
    expect(report(A, 999)).toBe(false);
    // Frames from peers are still reported, because they affect this node's addresses.
    const peer = (kind: "announcement" | "probe", key: string) => limiter.tryAcquire(key, kind, true, 999);
    expect([peer("announcement", A), peer("announcement", "10.9.9.9")]).toEqual([true, true]);
    // Simultaneous probes from candidates do not hide the new holder's announcement.
    expect(Array.from({ length: 15 }, () => peer("probe", B)).filter(Boolean)).toHaveLength(10);
    expect(peer("announcement", B)).toBe(true);
    expect(report(A, 1000)).toBe(true);
  });
});
