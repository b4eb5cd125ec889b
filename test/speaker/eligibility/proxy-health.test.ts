import { describe, expect, test } from "@jest/globals";
import { silentLogger } from "../../../lib/runtime/log.ts";
import type { Scheduler } from "../../../lib/runtime/scheduler.ts";
import {
  assumeProxyReady,
  initialProxyHealth,
  type ProxyCheckResult,
  startProxyWait,
  stepProxyHealth,
} from "../../../speaker/eligibility/proxy-health.ts";
import { createProxyMonitor } from "../../../speaker/host/proxy-monitor.ts";

type Round = readonly [atMs: number, ...results: ProxyCheckResult[]];

describe("kube-proxy readiness", () => {
  test.each<[string, readonly Round[], boolean]>([
    ["not ready before the first check", [], false],
    ["200", [[0, 200, "refused"]], true],
    ["200 on the node's address alone", [[0, "refused", "refused", 200]], true],
    ["503: it has not synced", [[0, 503, "refused"]], false],
    ["not ready after a timeout", [[0, "failed", "refused"]], false],
    ["not ready when refused just after startup, since it may still start", [[59_000, "refused", "refused"]], false],
    [
      "assumed absent after a minute of refused connections",
      [
        [0, "refused"],
        [60_000, "refused"],
      ],
      true,
    ],
    [
      "appears after being assumed absent",
      [
        [60_000, "refused"],
        [65_000, 503],
      ],
      false,
    ],
    [
      "appears and becomes ready",
      [
        [0, 503],
        [5_000, 200],
      ],
      true,
    ],
    [
      "crash-loops with a restart every five minutes",
      [
        [0, 200],
        [100_000, "refused"],
        [300_000, 503],
        [305_000, "refused"],
        [610_000, "refused"],
      ],
      false,
    ],
    [
      "is removed, as in a migration to Cilium",
      [
        [0, 200],
        [300_000, "refused"],
        [600_000, "refused"],
      ],
      true,
    ],
    [
      "is not assumed absent after a minute of timeouts",
      [
        [0, "failed"],
        [60_000, "failed"],
      ],
      false,
    ],
  ])("%s", (_name, rounds, ready) => {
    const start = startProxyWait(initialProxyHealth(), 0);
    expect(rounds.reduce((state, [at, ...results]) => stepProxyHealth(state, results, at), start).ready).toBe(ready);
  });

  test.each<[string, readonly Round[], boolean]>([
    ["connection refused: it is absent or restarting", [[0, "refused"]], true],
    ["it listens and has not synced", [[0, 503]], false],
    [
      "it was being restarted",
      [
        [0, "refused"],
        [5_000, 503],
        [10_000, "refused"],
      ],
      false,
    ],
  ])("the previous speaker was ready a moment ago: %s", (_name, rounds, ready) => {
    const start = assumeProxyReady(startProxyWait(initialProxyHealth(), 0));
    expect(rounds.reduce((state, [at, ...results]) => stepProxyHealth(state, results, at), start).ready).toBe(ready);
  });

  test("is assumed absent only a minute after the speaker has reached the API server", () => {
    const unconnected = stepProxyHealth(initialProxyHealth(), ["refused"], 300_000);
    expect(unconnected.ready).toBe(false);
    const waiting = startProxyWait(unconnected, 300_000);
    expect(stepProxyHealth(waiting, ["refused"], 359_000).ready).toBe(false);
    expect(stepProxyHealth(waiting, ["refused"], 360_000).ready).toBe(true);
  });

  test("checks at once and then every 5 s, and reports the first result and changes", async () => {
    const delays: number[] = [];
    const reported: boolean[] = [];
    const checked: string[] = [];
    let again = (): void => {};
    const scheduler: Scheduler = {
      after: (delayMs, run) => {
        delays.push(delayMs);
        again = run;
        return () => {
          again = () => {};
        };
      },
    };
    let result: ProxyCheckResult = 503;
    const monitor = createProxyMonitor({
      clock: { monotonicMs: () => 0, wallMs: () => 0 },
      log: silentLogger,
      addresses: () => ["10.0.0.1"],
      onReady: (ready) => reported.push(ready),
      scheduler,
      checkHealth: async (host) => {
        checked.push(host);
        return result;
      },
    });
    monitor.start();
    const settle = () => new Promise((resolve) => setImmediate(resolve));
    await settle();
    result = 200;
    again();
    await settle();
    again();
    await settle();
    expect(reported).toEqual([false, true]);
    expect(delays).toEqual([5_000, 5_000, 5_000]);
    expect(checked.slice(0, 3)).toEqual(["127.0.0.1", "::1", "10.0.0.1"]);
    monitor.stop();
    again();
    expect(checked).toHaveLength(7);
  });

  test("checks only the address that was healthy, and the others in the same round if it fails", async () => {
    const reported: boolean[] = [];
    const seen: boolean[] = [];
    let checked: string[] = [];
    let results: Readonly<Record<string, ProxyCheckResult>> = { "10.0.0.1": 200 };
    let runTimer = (): void => {};
    const monitor = createProxyMonitor({
      clock: { monotonicMs: () => 0, wallMs: () => 0 },
      log: silentLogger,
      addresses: () => ["10.0.0.1"],
      onReady: (ready) => reported.push(ready),
      onSeen: (isSeen) => seen.push(isSeen),
      scheduler: {
        after: (_delayMs, run) => {
          runTimer = run;
          return () => {};
        },
      },
      checkHealth: async (host) => {
        checked.push(host);
        return results[host] ?? "refused";
      },
    });
    monitor.start();
    expect(monitor.hasStopped()).toBe(false);
    const runRound = async (next: typeof results): Promise<readonly string[]> => {
      [checked, results] = [[], next];
      runTimer();
      await new Promise((resolve) => setImmediate(resolve));
      return checked;
    };
    await runRound(results);
    expect(await runRound({ "10.0.0.1": 200 })).toEqual(["10.0.0.1"]);
    expect(await runRound({ "::1": 200 })).toEqual(["10.0.0.1", "127.0.0.1", "::1"]);
    expect(await runRound({ "::1": 200 })).toEqual(["::1"]);
    expect(reported).toEqual([false, true]);
    expect(await runRound({ "::1": 503 })).toEqual(["::1", "127.0.0.1", "10.0.0.1"]);
    expect(reported).toEqual([false, true, false]);
    expect(monitor.hasStopped()).toBe(false);
    await runRound({});
    expect(monitor.hasStopped()).toBe(true);
    await runRound({ "::1": 200 });
    expect(seen).toEqual([false, true]);
  });
});
