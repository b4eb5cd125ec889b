/**
 * Runs the uplink monitor as a separate process, for tests in a network namespace. Prints ping results and the uplink
 * state as JSON lines.
 */
import { createInterface } from "node:readline";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { uplinkTargets } from "../../../speaker/eligibility/uplink.ts";
import { gatewaysByInterface } from "../../../speaker/host/gateways.ts";
import { readRouteTable } from "../../../speaker/host/proc-files.ts";
import { startUplinkMonitor } from "../../../speaker/host/uplink-monitor.ts";
import { ping } from "../../../speaker/sockets/ping.ts";

const print = (message: object) => process.stdout.write(`${JSON.stringify(message)}\n`);
const stop = startUplinkMonitor({
  log: silentLogger,
  initiallyLost: [],
  interfaces: () => ["eth0", "eth1"],
  targets: () => uplinkTargets(["eth0", "eth1"], gatewaysByInterface(readRouteTable())),
  onLost: (lost) => print({ lost }),
  sendPing: async (target, timeoutMs, name) => {
    const pong = await ping(target, timeoutMs, name);
    print({ pinged: name, family: target.family, gotReply: pong.ok });
    return pong;
  },
});
createInterface({ input: process.stdin }).on("close", stop);
