/**
 * Pings the default gateways and reports which interfaces have lost their uplink, by the rules in
 * eligibility/uplink.ts. The speaker publishes their names in this node's Lease, and other nodes are then preferred as
 * holders.
 */
import { type Ip, parseIp } from "../../lib/address/ip.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import type { Result } from "../../lib/runtime/result.ts";
import { type Scheduler, systemScheduler } from "../../lib/runtime/scheduler.ts";
import {
  inheritedLostUplinks,
  initialUplink,
  lostWithoutTarget,
  stepUplink,
  UPLINK_PERIOD_MS,
  UPLINK_TIMEOUT_MS,
  type Uplink,
  type UplinkTarget,
} from "../eligibility/uplink.ts";
import { type PingFailure, type Pong, ping } from "../sockets/ping.ts";
import { gatewaysEverRepliedGauge, uplinkLostInterfaces } from "./metrics.ts";

interface UplinkMonitorOptions {
  readonly log: Logger;
  /** The gateways to ping, each with its interface. Called for each round, because they can change. */
  readonly targets: () => readonly UplinkTarget[];
  /** All of the node's interfaces, whether or not their gateway is pinged. */
  readonly interfaces: () => readonly string[];
  /** The interfaces that the previous speaker process had published as lost in this node's Lease. */
  readonly initiallyLost: readonly string[];
  /**
   * Called with the sorted names of the lost interfaces on each change, and at the start if `initiallyLost` is not
   * empty.
   */
  readonly onLost: (interfaces: readonly string[]) => void;
  readonly scheduler?: Scheduler;
  readonly sendPing?: (target: Ip, timeoutMs: number, interfaceName: string) => Promise<Result<Pong, PingFailure>>;
}

/** Pings at once, and again one second after each round ends. Returns a function that stops the monitor. */
export function startUplinkMonitor(options: UplinkMonitorOptions): () => void {
  const { log, scheduler = systemScheduler, sendPing = ping } = options;
  let uplinks = inheritedLostUplinks(options.initiallyLost);
  let lastReported = "";
  let stopped = false;
  let cancel = (): void => {};
  const checkTarget = async (target: UplinkTarget): Promise<readonly [string, Uplink]> => {
    const { interface: name, gateway } = target;
    const ip = parseIp(gateway);
    const pong = ip.ok ? await sendPing(ip.value, UPLINK_TIMEOUT_MS, name) : undefined;
    const before = uplinks.get(name);
    // Without permission to ping, the uplink's state is unknown and it does not count as lost.
    if (pong === undefined || (!pong.ok && pong.reason === "not-permitted")) return [name, initialUplink(gateway)];
    return [name, stepUplink(before, gateway, pong.ok)];
  };
  const report = (): void => {
    gatewaysEverRepliedGauge.set({}, [...uplinks.values()].filter((uplink) => uplink.hasReplied).length);
    const lost = [...uplinks].filter(([, uplink]) => uplink.isLost).map(([name]) => name);
    lost.sort();
    if (lost.join() === lastReported) return;
    lastReported = lost.join();
    uplinkLostInterfaces.set({}, lost.length);
    const gateways = lost.map((name) => `${name}: ${uplinks.get(name)?.gateway || "lost before this speaker started"}`);
    if (lost.length > 0) log.warn({ gateways }, "Gateway stopped replying, preferring other nodes as holders");
    else log.info({}, "All gateways are replying again");
    options.onLost(lost);
  };
  const poll = async (): Promise<void> => {
    const targets = options.targets();
    const checked = await Promise.all(targets.map(checkTarget));
    if (stopped) return;
    // A lost uplink whose gateway has left the routing table cannot be pinged, and stays lost.
    uplinks = new Map([...lostWithoutTarget(uplinks, targets, options.interfaces()), ...checked]);
    report();
    cancel = scheduler.after(UPLINK_PERIOD_MS, () => void poll());
  };
  report();
  void poll();
  return () => {
    stopped = true;
    cancel();
  };
}
