/**
 * Berth's own BGP engine. It only announces, and only opens outgoing connections, so it needs no listening port. It runs
 * on the main thread: if that hangs, the routers' hold timers remove the node's routes.
 */
import { isDeepStrictEqual } from "node:util";
import type { Clock } from "../../../lib/runtime/clock.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import { systemRandom } from "../../../lib/runtime/random.ts";
import {
  type BgpEngine,
  needsReset,
  type SessionConfig,
  type SessionStatus,
  sessionKey,
  withoutCoveredWarnings,
} from "../engine.ts";
import type { StopCause } from "../protocol/cease.ts";
import { createSession } from "../protocol/session.ts";
import { BfdMonitor, type BfdUser } from "./bfd/bfd-monitor.ts";
import type { SessionAddressOptions } from "./interface-addresses.ts";
import { SessionRunner } from "./session-runner.ts";

interface BgpEngineOptions extends SessionAddressOptions {
  readonly clock: Clock;
  readonly log: Logger;
  /**
   * Receives all sessions, in the configured order, after any was added, removed or changed. It is called at most once
   * per turn of the event loop, and never after `stop`.
   */
  readonly onChange: (sessions: readonly SessionStatus[]) => void;
}

export function createBgpEngine(options: BgpEngineOptions): BgpEngine {
  const { clock, log, onChange } = options;
  let runners = new Map<string, SessionRunner>();
  const closing = new Set<Promise<void>>();
  let pendingReport: NodeJS.Immediate | undefined;
  let isFirstConfiguration = true;
  let isStopped = false;

  const scheduleReport = () => {
    pendingReport ??= setImmediate(() => {
      pendingReport = undefined;
      bfd.sync();
      const all = [...runners.values()].map(({ status }) => status);
      onChange(all.map((status) => bfd.annotate(sessionKey(status), withoutCoveredWarnings(status, all))));
    });
  };
  const bfd = new BfdMonitor({ clock, log, onChange: scheduleReport });

  const stopRunner = (runner: SessionRunner, cause: StopCause) => {
    const closed: Promise<void> = runner.stop(cause).then(() => void closing.delete(closed));
    closing.add(closed);
  };

  const createRunner = (config: SessionConfig, isReopened: boolean) => {
    const start = { now: clock.monotonicMs(), random: systemRandom, hasRestarted: isFirstConfiguration, isReopened };
    const state = createSession(config, start);
    scheduleReport();
    return new SessionRunner(state, { ...options, onChange: scheduleReport });
  };

  return {
    configure(sessions) {
      if (isStopped) return;
      const desired = new Map(sessions.map((session) => [sessionKey(session.config), session]));
      const closed: SessionConfig[] = [];
      for (const [key, runner] of runners) {
        const config = desired.get(key)?.config;
        if (config && runner.status.isEstablished && !needsReset(runner.config, config)) runner.config = config;
        if (isDeepStrictEqual(config, runner.config)) continue;
        stopRunner(runner, desired.has(key) ? "reconfigured" : "removed");
        runners.delete(key);
        closed.push(runner.config);
        scheduleReport();
      }
      const previous = runners;
      runners = new Map();
      const bfdUsers = new Map<string, BfdUser>();
      for (const [key, { config, routes, bfd: timers, isHandedOver }] of desired) {
        // Another address of the same BGPPeer can be the same router.
        const isReopened =
          closed.some(({ peer, address }) => peer === config.peer || address === config.address) ||
          (isFirstConfiguration && isHandedOver === true);
        const runner = previous.get(key) ?? createRunner(config, isReopened);
        runners.set(key, runner);
        runner.setRoutes(routes);
        if (timers !== undefined) bfdUsers.set(key, { runner, timers });
      }
      bfd.configure(bfdUsers);
      isFirstConfiguration = false;
    },

    async stop(mode) {
      isStopped = true;
      clearImmediate(pendingReport);
      for (const runner of runners.values()) stopRunner(runner, mode === "restart" ? "restart" : "shutdown");
      runners.clear();
      await Promise.all([...closing, bfd.stop(mode === "restart")]);
    },
  };
}
