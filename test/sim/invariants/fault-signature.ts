/**
 * Summarises the faults and operator changes of a run as one string, which changes with every fault, repair or operator
 * change.
 */
import type { SimNetwork } from "../world/network.ts";
import type { SimulationView } from "./fault-history.ts";

export function faultSignature({ api, networks, processes }: SimulationView): string {
  let running = 0;
  let frozen = 0;
  for (const all of processes.values()) {
    running += all.length;
    for (const process of all) frozen += Number(process.frozen);
  }
  const { up, cutOff, away, slowMs, laggingMs, restoredMs, store } = api;
  // Nodes and endpoints are changed by operators, and by the node controller when a kubelet stops reporting.
  const known = [Number(up), cutOff.size, away.size, slowMs, laggingMs, restoredMs, store.externalChanges];
  return [...known, running, frozen, ...networks.flatMap(networkSignature)].join(" ");
}

function networkSignature(network: SimNetwork): readonly number[] {
  const { unplugged, sides, off, mute, deaf, blocked, unanswered, replyDelaysMs } = network;
  const sets = [unplugged, sides, off, mute, deaf, blocked, unanswered, replyDelaysMs].map(({ size }) => size);
  return [...sets, network.loss, network.delayMsMax, Number(network.hasGateway), Number(network.isolated)];
}
