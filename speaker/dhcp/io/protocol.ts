/** Connects the DHCP client to the real network and to this node's Lease. */
import { systemScheduler } from "../../../lib/runtime/scheduler.ts";
import type { Protocol, ProtocolContext } from "../../protocol.ts";
import { DhcpRunner, type Layer2Source } from "./runner.ts";
import { openDhcpSocket } from "./socket.ts";

export function createDhcpProtocol(context: ProtocolContext, layer2: Layer2Source): Protocol {
  const { instance, clock, random, log, heartbeat, watches } = context;
  return new DhcpRunner({
    instance,
    clock,
    scheduler: systemScheduler,
    random,
    log,
    layer2,
    hasVirtualIp: (address) => watches.hasVirtualIp(address),
    openSocket: openDhcpSocket,
    onReports: (reports) => heartbeat.setReport("dhcp", reports),
  });
}
