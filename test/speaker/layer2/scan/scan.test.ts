/** When the free addresses that will be allocated next are probed, and what is published about the replies. */
import { beforeEach, describe, expect, test } from "@jest/globals";
import {
  INITIAL_SCAN,
  invalidateScanTargets,
  onScanProbeResult,
  type ScanState,
  setScanTargets,
  startScanBatch,
} from "../../../../speaker/layer2/scan/scan.ts";
import type { ScanTarget } from "../../../../speaker/layer2/scan/targets.ts";

const HOST = "02:aa:00:00:00:01";
const OTHER = "02:aa:00:00:00:02";

let scan: ScanState;
let now: number;
/** The MAC that replies for each address. */
let hosts: Record<string, string>;
let given: Set<string>;
let isSent: boolean;
/** The time and address of every probe. */
let log: { readonly atMs: number; readonly address: string }[];

beforeEach(() => {
  [scan, now, hosts, given, isSent, log] = [INITIAL_SCAN, 1_000, {}, new Set(), true, []];
});

const targets = (count: number, from = 0): readonly ScanTarget[] =>
  Array.from({ length: count }, (_, at) => {
    const address = `10.0.${(from + at) >> 8}.${(from + at) & 255}`;
    return { address, name: address, poolFamily: "lan/IPv4", interface: "eth0", from: "10.0.9.1" };
  });

/** Applies a new list of addresses from the controller. */
function setTargets(list: readonly ScanTarget[]): void {
  scan = setScanTargets(invalidateScanTargets(scan, ["eth0"], true, now), list);
}

/** Sends the probes that are due. Their results arrive 300 ms later. */
function run(forMs: number): void {
  const untilMs = now + forMs;
  for (let serial = log.length + 1; scan.wakeAt <= untilMs; serial = log.length + 1) {
    now = Math.max(now, scan.wakeAt);
    const next = startScanBatch(scan, serial, (name) => given.has(name), now);
    scan = next.scan;
    for (const { address } of next.probes) log.push({ atMs: now, address });
    for (const [at, { address }] of next.probes.entries())
      scan = onScanProbeResult(scan, serial + at, isSent, hosts[address], now + 300);
  }
  now = untilMs;
}

describe("probing", () => {
  test("scans a new pool quickly, then each address every eight to ten minutes, a few a second", () => {
    setTargets(targets(1_024));
    run(30_000);
    expect(log.map((one) => one.address)).toEqual(targets(1_024).map((one) => one.address));
    expect(log[0]?.atMs).toBe(1_000);
    log = [];
    run(440_000);
    expect(log).toEqual([]);
    run(1_200_000);
    const times = Map.groupBy(log, (one) => one.address);
    for (const { address } of targets(1_024)) {
      const [first = 0, second = 0] = (times.get(address) ?? []).map((one) => one.atMs);
      expect(second - first).toBeGreaterThanOrEqual(480_000);
      expect(second - first).toBeLessThan(600_000);
    }
    expect(Math.max(...[...Map.groupBy(log, (one) => one.atMs).values()].map((one) => one.length))).toBe(10);
  });

  test("probes newly listed addresses at once, but not known ones or those of a Service", () => {
    setTargets(targets(100));
    run(10_000);
    log = [];
    given.add("10.0.0.100");
    setTargets(targets(100, 50));
    run(10_000);
    expect(log.map((one) => one.address)).toEqual(targets(49, 101).map((one) => one.address));
  });

  test("retries an unsent probe after ten seconds and draws no conclusion from it", () => {
    hosts = { "10.0.0.1": HOST };
    isSent = false;
    setTargets(targets(3));
    run(5_000);
    expect([log.length, scan.hosts, scan.unanswered]).toEqual([3, {}, []]);
    isSent = true;
    run(10_000);
    expect([log.length, scan.hosts]).toEqual([6, { "10.0.0.1": HOST }]);
  });

  test("sets no wake time when there is nothing to probe", () => {
    setTargets([]);
    run(1_000);
    expect(scan.wakeAt).toBe(Number.POSITIVE_INFINITY);
  });
});

describe("published results", () => {
  test("lists a host's address and MAC, and probes it once a minute until it stops replying", () => {
    hosts = { "10.0.0.1": HOST, "10.0.0.2": OTHER };
    setTargets(targets(5));
    run(1_000);
    expect(scan.hosts).toEqual(hosts);
    hosts = { "10.0.0.2": OTHER };
    run(62_000);
    expect(scan.hosts).toEqual(hosts);
    const { hosts: before } = scan;
    run(200_000);
    expect(scan.hosts).toBe(before);
  });

  test("lists three addresses of a host that replies for everything, and 256 in total", () => {
    hosts = Object.fromEntries(targets(300).map((one) => [one.address, HOST]));
    setTargets(targets(300));
    run(20_000);
    expect(Object.keys(scan.hosts)).toEqual(["10.0.0.0", "10.0.0.1", "10.0.0.2"]);
    const macOf = (at: number) =>
      `02:aa:00:00:${(at >> 8).toString(16).padStart(2, "0")}:${(at & 255).toString(16).padStart(2, "0")}`;
    hosts = Object.fromEntries(targets(300).map((one, at) => [one.address, macOf(at)]));
    run(1_200_000);
    expect(Object.keys(scan.hosts)).toEqual(targets(256).map((one) => one.address));
  });

  test("lists all of a host's addresses while others get no reply, even after Services take those", () => {
    hosts = Object.fromEntries(targets(60).map((one) => [one.address, HOST]));
    setTargets(targets(70));
    run(5_000);
    expect([scan.hosts, scan.unanswered]).toEqual([hosts, ["lan/IPv4"]]);
    setTargets(targets(60));
    expect([scan.hosts, scan.unanswered]).toEqual([hosts, ["lan/IPv4"]]);
  });

  test("proxy ARP that is turned on later is recognised in the next round", () => {
    setTargets(targets(70));
    run(5_000);
    hosts = Object.fromEntries(targets(70).map((one) => [one.address, HOST]));
    run(600_000);
    expect([Object.keys(scan.hosts).length, scan.unanswered]).toEqual([3, []]);
  });

  test("forgets addresses that are no longer next to be allocated", () => {
    hosts = { "10.0.0.1": HOST };
    setTargets(targets(5));
    run(1_000);
    setTargets(targets(5, 2));
    expect(scan.hosts).toEqual({});
  });
});
