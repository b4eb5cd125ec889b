/** Connects BGP to the real network and to this node's Lease. */
import { listDefaultGateways } from "../../host/gateways.ts";
import { readRouteTable } from "../../host/proc-files.ts";
import type { ProtocolContext } from "../../protocol.ts";
import { BgpSpeaker } from "./bgp-speaker.ts";
import { createBgpEngine } from "./tcp-engine.ts";

export function createBgpProtocol(context: ProtocolContext): BgpSpeaker {
  const { flags, node, instance, namespace, api, clock, random, log, heartbeat } = context;
  return new BgpSpeaker({
    node,
    instance,
    strictExcludeLabel: flags.strictExcludeLabel,
    api,
    namespace,
    deps: { clock, random, log },
    createEngine: (onChange, internalIps) => createBgpEngine({ node, internalIps, clock, log, onChange }),
    readGateways: () => listDefaultGateways(readRouteTable()),
    readLease: () => heartbeat.lease,
    onReport: (report) => heartbeat.setReport("bgp", report),
  });
}
