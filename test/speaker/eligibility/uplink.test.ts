import { describe, expect, test } from "@jest/globals";
import type { Ip } from "../../../lib/address/ip.ts";
import { formatIp } from "../../../lib/address/ip.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import type { Result } from "../../../lib/runtime/result.ts";
import { fail, ok } from "../../../lib/runtime/result.ts";
import type { Scheduler } from "../../../lib/runtime/scheduler.ts";
import { stepUplink, type Uplink, type UplinkTarget, uplinkTargets } from "../../../speaker/eligibility/uplink.ts";
import { startUplinkMonitor } from "../../../speaker/host/uplink-monitor.ts";
import type { PingFailure, Pong } from "../../../speaker/sockets/ping.ts";

/**
 * In the input, `+` is a reply and `-` a miss. In the output, `!` means the uplink counts as lost after that outcome
 * and `.` that it does not.
 */
function evaluateOutcomes(
  outcomes: string,
  gateway = "10.0.0.254",
  before?: Uplink,
): readonly [string, Uplink | undefined] {
  let state = before;
  let states = "";
  for (const outcome of outcomes) {
    state = stepUplink(state, gateway, outcome === "+");
    states += state.isLost ? "!" : ".";
  }
  return [states, state];
}

describe("uplink state", () => {
  test.each([
    ["is not lost if the gateway never replied, as many routers do not", "----------", ".........."],
    ["is lost after four consecutive misses", "+----", "....!"],
    ["is not lost after three misses", "+---+---+", "........."],
    ["recovers after four consecutive replies", "+-----++++", "....!!!!!."],
    ["does not recover after three replies", "+----+++-+++", "....!!!!!!!!"],
  ])("%s", (_, outcomes, states) => {
    expect(evaluateOutcomes(outcomes)[0]).toBe(states);
  });

  test("is reset when the gateway changes", () => {
    const [, lost] = evaluateOutcomes("+----");
    expect(evaluateOutcomes("----------", "10.0.0.253", lost)[0]).toBe("..........");
  });

  test("checks only interfaces that can carry addresses, preferring IPv4", () => {
    const gateways = new Map([
      ["eth0", { address4: "10.0.0.254", linkLocal: "fe80::1" }],
      ["eth1", { address4: "", linkLocal: "fe80::2" }],
      ["eth2", { address4: "10.2.0.254", linkLocal: "" }],
    ]);
    expect(uplinkTargets(["eth0", "eth1", "eth3"], gateways)).toEqual([
      { interface: "eth0", gateway: "10.0.0.254" },
      { interface: "eth1", gateway: "fe80::2" },
    ]);
  });
});

describe("the monitor", () => {
  /** Each call of `round` runs one round of checks. */
  function monitor(
    targets: () => readonly UplinkTarget[],
    former: readonly string[] = [],
    interfaces: () => readonly string[] = () => ["eth0", "eth1"],
  ) {
    const reported: (readonly string[])[] = [];
    const pinged: string[] = [];
    const pingResults = new Map<string, Result<Pong, PingFailure>>();
    let next = (): void => {};
    const scheduler: Scheduler = {
      after: (_delay, run) => {
        next = run;
        return () => {
          next = () => {};
        };
      },
    };
    const sendPing = async (target: Ip, _timeoutMs: number, name: string) => {
      pinged.push(`${formatIp(target)}%${name}`);
      return pingResults.get(name) ?? ok({ roundTripMs: 1 });
    };
    const onLost = (lost: readonly string[]) => void reported.push(lost);
    const stop = startUplinkMonitor({
      log: silentLogger,
      targets,
      interfaces,
      initiallyLost: former,
      onLost,
      scheduler,
      sendPing,
    });
    const settle = () => new Promise((resolve) => setImmediate(resolve));
    const round = async (count = 1) => {
      for (let done = 0; done < count; done++) {
        await settle();
        next();
      }
      await settle();
    };
    return { reported, pinged, pingResults, stop, round };
  }

  const BOTH = [
    { interface: "eth0", gateway: "10.0.0.254" },
    { interface: "eth1", gateway: "fe80::2" },
  ];

  test("reports only changes, and pings each gateway through its own interface", async () => {
    const { reported, pinged, pingResults, stop, round } = monitor(() => BOTH);
    await round(2);
    expect(pinged.slice(0, 2)).toEqual(["10.0.0.254%eth0", "fe80::2%eth1"]);
    expect(reported).toEqual([]);
    pingResults.set("eth1", fail("timeout"));
    await round(10);
    expect(reported).toEqual([["eth1"]]);
    pingResults.set("eth0", fail("send-failed"));
    await round(10);
    expect(reported).toEqual([["eth1"], ["eth0", "eth1"]]);
    pingResults.clear();
    await round(10);
    expect(reported.at(-1)).toEqual([]);
    stop();
    const count = pinged.length;
    await round(3);
    expect(pinged).toHaveLength(count);
  });

  test("keeps an uplink lost while its gateway has no route, until the interface is removed", async () => {
    let targets: readonly UplinkTarget[] = BOTH;
    let interfaces = ["eth0", "eth1"];
    const { reported, pingResults, round } = monitor(
      () => targets,
      [],
      () => interfaces,
    );
    await round(1);
    pingResults.set("eth1", fail("timeout"));
    await round(5);
    targets = BOTH.slice(0, 1);
    await round(10);
    targets = BOTH;
    await round(10);
    expect(reported).toEqual([["eth1"]]);
    targets = BOTH.slice(0, 1);
    interfaces = ["eth0"];
    await round(1);
    expect(reported).toEqual([["eth1"], []]);
  });

  test("inherits a lost uplink from the previous process until the gateway replies", async () => {
    const { reported, pingResults, round } = monitor(() => BOTH, ["eth1"]);
    expect(reported).toEqual([["eth1"]]);
    pingResults.set("eth1", fail("timeout"));
    await round(10);
    pingResults.clear();
    await round(3);
    expect(reported).toEqual([["eth1"]]);
    await round(2);
    expect(reported).toEqual([["eth1"], []]);
  });

  test("marks no uplink as lost without permission to ping", async () => {
    const { reported, pingResults, round } = monitor(() => BOTH);
    await round(1);
    pingResults.set("eth0", fail("not-permitted"));
    await round(10);
    expect(reported).toEqual([]);
  });
});
