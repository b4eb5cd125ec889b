/** Runs the BGP engine as a separate process, for tests in a network namespace. Commands and reports are JSON lines. */
import { createInterface } from "node:readline";
import type { SessionReport } from "../../../lib/model/bgp/report.ts";
import { systemClock } from "../../../lib/runtime/clock.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { renderMetrics } from "../../../lib/runtime/metrics.ts";
import type { SessionConfig } from "../../../speaker/bgp/engine.ts";
import { createBgpEngine } from "../../../speaker/bgp/io/tcp-engine.ts";

export interface BgpCommand {
  readonly configure?: readonly { readonly config: SessionConfig; readonly routes: readonly string[] }[];
  readonly stop?: "withdraw" | "restart";
  readonly metrics?: true;
}

export interface BgpAgentMessage {
  readonly sessions?: readonly (SessionReport & { readonly announced: readonly string[] })[];
  readonly stopped?: true;
  readonly metrics?: string;
}

const print = (message: BgpAgentMessage) => process.stdout.write(`${JSON.stringify(message)}\n`);
const engine = createBgpEngine({
  node: "node-1",
  clock: systemClock,
  log: silentLogger,
  onChange: (sessions) => print({ sessions: sessions.map((one) => ({ ...one, announced: [...one.announced] })) }),
});

for await (const line of createInterface({ input: process.stdin })) {
  const { configure, stop, metrics } = JSON.parse(line) as BgpCommand;
  if (configure)
    engine.configure(
      configure.map(({ config, routes }) => ({ config, routes: new Map(routes.map((prefix) => [prefix, {}])) })),
    );
  if (stop) await engine.stop(stop).then(() => print({ stopped: true }));
  if (metrics) print({ metrics: await renderMetrics() });
}
await engine.stop("withdraw");
