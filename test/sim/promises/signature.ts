/**
 * Summarises the faults and operator changes of a run as one string, which changes with every fault, repair or operator
 * change.
 */
import type { SimWire } from "../world/wire.ts";
import type { RunWorld } from "./happened.ts";

export function signatureOf({ api, wires, processes }: RunWorld): string {
  let running = 0;
  let frozen = 0;
  for (const all of processes.values()) {
    running += all.length;
    for (const process of all) frozen += Number(process.frozen);
  }
  const { up, cut, away, slowMs, laggingMs, putBackMs, store } = api;
  // Nodes and endpoints are changed by operators, and by the node controller when a kubelet stops reporting.
  const known = [Number(up), cut.size, away.size, slowMs, laggingMs, putBackMs, store.decisions];
  return [...known, running, frozen, ...wires.flatMap(ofWire)].join(" ");
}

function ofWire(wire: SimWire): readonly number[] {
  const { unplugged, sides, off, mute, deaf, blocked, unanswered, slowAnswersMs } = wire;
  const sets = [unplugged, sides, off, mute, deaf, blocked, unanswered, slowAnswersMs].map(({ size }) => size);
  return [...sets, wire.loss, wire.delayMsMax, Number(wire.hasGateway), Number(wire.isolated)];
}
