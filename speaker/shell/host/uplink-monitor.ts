/** Asks the gateways, on and on, and tells which interfaces have lost their way out. What the answers mean is uplink.ts's. */
import { type Ip, parseIp } from "../../../lib/address/ip.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import type { Result } from "../../../lib/runtime/result.ts";
import { type Scheduler, systemScheduler } from "../../../lib/runtime/scheduler.ts";
import {
  inheritedLostUplinks,
  initialUplink,
  lostWithoutTarget,
  stepUplink,
  UPLINK_PERIOD_MS,
  UPLINK_TIMEOUT_MS,
  type Uplink,
  type UplinkTarget,
} from "../../candidates/uplink.ts";
import { type PingFailure, type Pong, ping } from "../../sockets/ping.ts";
import { uplinkLostInterfaces, uplinksKnown } from "../metrics.ts";

export interface UplinkMonitorOptions {
  readonly log: Logger;
  /** Asked for anew each time, for they change. */
  readonly targets: () => readonly UplinkTarget[];
  /** Those that the node has, asked for or not. */
  readonly interfaces: () => readonly string[];
  /** What the Lease of this node says was lost when this process began. */
  readonly initiallyLost: readonly string[];
  /** Names of interfaces, sorted; on each change, and at once if there are former ones. */
  readonly onLost: (interfaces: readonly string[]) => void;
  readonly scheduler?: Scheduler;
  readonly sendPing?: (target: Ip, timeoutMs: number, name: string) => Promise<Result<Pong, PingFailure>>;
}

/** Asks at once, and a second after each round again; the returned function stops. */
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
    // Without the right to ask nothing is known, and nobody is blamed for it.
    if (pong === undefined || (!pong.ok && pong.reason === "not-permitted")) return [name, initialUplink(gateway)];
    return [name, stepUplink(before, gateway, pong.ok)];
  };
  const report = (): void => {
    uplinksKnown.set({}, [...uplinks.values()].filter((uplink) => uplink.hasReplied).length);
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
