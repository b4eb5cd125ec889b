/** Connects the reports of IPv6 prefixes to the real network and to this node's Lease. */
import { systemScheduler } from "../../../lib/runtime/scheduler.ts";
import type { Protocol, ProtocolContext } from "../../protocol.ts";
import { openRouterSocket } from "../../sockets/router-solicitation.ts";
import { type Layer2Source, PrefixReporter } from "./reporter.ts";

export function createIpv6PrefixProtocol(context: ProtocolContext, layer2: Layer2Source): Protocol {
  const { instance, clock, log, heartbeat } = context;
  return new PrefixReporter({
    instance,
    clock,
    scheduler: systemScheduler,
    log,
    layer2,
    openSocket: openRouterSocket,
    onReport: (report) => heartbeat.setReport("ipv6-prefixes", report),
  });
}
