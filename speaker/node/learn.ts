/** How each input changes what a speaker knows, and which addresses have to decide because of it. Nothing is decided here. */
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { assertNever } from "../../lib/runtime/errors.ts";
import { interfaceFacts, withNetworks } from "../candidates/interfaces.ts";
import { kernelAnswers, localAddresses, rangesOf } from "../candidates/kernel-answers.ts";
import { join, stillJoined } from "../candidates/segments.ts";
import type { Input } from "../election/inputs.ts";
import type { FromWorker } from "../frames/messages.ts";
import { type PeersInput, stepPeers } from "../lease/peers.ts";
import { without } from "../neighbours/broken-paths.ts";
import { onHearing } from "../neighbours/hearing.ts";
import { stillMet } from "../neighbours/met.ts";
import { pathKey } from "../neighbours/path.ts";
import { onVerdict, withCarrier } from "../neighbours/verdicts.ts";
import { onAnswered } from "../scan/scan.ts";
import { type Batch, tell } from "./batch.ts";
import { interfaceFactsOf } from "./lease-facts.ts";
import { DOUBT_ALL_MS, type SpeakerInput, type SpeakerState } from "./state.ts";

export function learn(before: SpeakerState, inputs: readonly SpeakerInput[], now: number): Batch {
  const batch: Batch = {
    state: before,
    effects: [],
    inputs: new Map(),
    misplaced: new Set(),
    due: new Set(),
    shutdown: false,
    events: [],
    fence: undefined,
  };
  const own = new Set<keyof Lists>();
  const services = new Set<string>();
  for (const input of inputs) {
    if (input.type === "endpoints") services.add(input.service);
    know(batch, input, own, now);
  }
  judgeKernel(batch, before);
  if (services.size > 0) {
    for (const vip of batch.state.vips.values()) if (usesAny(vip, services)) batch.misplaced.add(vip.meta.name);
  }
  // As it was: a Lease in this batch has set the next time, and what was due now is due all the same.
  if (now >= Math.min(before.peersWakeAt, batch.state.peersWakeAt)) onLease(batch, { type: "tick" }, now);
  return batch;
}

/** What the API server lists beside Leases. */
type Lists = Pick<SpeakerState, "vips" | "endpoints" | "nodes">;

/** `own`: lists that this batch has copied already, since an object of them has changed. Most batches change none of thousands. */
function know(batch: Batch, input: SpeakerInput, own: Set<keyof Lists>, now: number): void {
  switch (input.type) {
    case "virtual-ip":
      onVip(batch, own, input);
      break;
    case "node":
      if (JSON.stringify(batch.state.nodes.get(input.name)) === JSON.stringify(input.node)) break;
      put(batch, own, "nodes", input.name, input.node);
      break;
    case "endpoints":
      put(batch, own, "endpoints", input.service, input.endpoints);
      break;
    case "lease":
      onLease(batch, input.input, now);
      break;
    case "own-lease":
      onOwnLease(batch, input, now);
      break;
    case "api":
      batch.state = { ...batch.state, apiUp: input.up };
      break;
    case "next-addresses":
      batch.state = { ...batch.state, scan: { ...batch.state.scan, next: input.next } };
      break;
    case "synced":
      batch.state = { ...batch.state, synced: true };
      break;
    case "proxy":
      if (batch.state.proxyReady === input.ready) break;
      batch.state = { ...batch.state, proxyReady: input.ready };
      break;
    case "uplink":
      batch.state = { ...batch.state, uplinkLost: new Set(input.lost) };
      break;
    case "gateways":
      batch.state = { ...batch.state, gateways: input.byInterface };
      break;
    case "arp-ignore":
      batch.state = { ...batch.state, arpIgnore: input.byInterface };
      break;
    case "local-routes":
      batch.state = { ...batch.state, localRoutes: rangesOf(input.networks) };
      break;
    case "unheard":
      batch.state = { ...batch.state, unheard: input.byInterface };
      break;
    case "worker":
      onWorker(batch, input.message, now);
      break;
    case "read":
      tell(batch, input.name, { type: "read", id: input.id, result: input.result });
      break;
    case "written":
      tell(batch, input.name, { type: "written", epoch: input.epoch, result: input.result });
      break;
    case "lease-event":
      batch.events.push(input.event);
      break;
    case "shutdown":
      batch.shutdown = true;
      break;
    case "tick":
      break;
    default:
      assertNever(input);
  }
}

function onVip(
  batch: Batch,
  own: Set<keyof Lists>,
  { name, vip }: Extract<SpeakerInput, { type: "virtual-ip" }>,
): void {
  if (batch.state.vips.has(name) !== (vip !== undefined)) listenAnew(batch);
  put(batch, own, "vips", name, vip);
  batch.misplaced.add(name);
  batch.due.add(name);
  if (vip !== undefined) tell(batch, name, { type: "seen", vip });
}

/** Which addresses others may announce is another set now. */
function listenAnew(batch: Batch): void {
  const { listening } = batch.state;
  if (!listening.isStale) batch.state = { ...batch.state, listening: { ...listening, isStale: true } };
}

function onLease(batch: Batch, input: PeersInput, now: number): void {
  const { state, effects, wakeAt } = stepPeers(batch.state.peers, input, now);
  batch.state = { ...batch.state, peers: state, peersWakeAt: wakeAt ?? Number.POSITIVE_INFINITY };
  if (effects.length > 0) doubtWatches(batch, now);
}

/** One watch is dead; the others have no such sign, and may have been hit by the same. */
function doubtWatches(batch: Batch, now: number): void {
  const all = now - batch.state.allDoubtedMs >= DOUBT_ALL_MS;
  if (all) batch.state = { ...batch.state, allDoubtedMs: now };
  batch.effects.push({ type: "doubt-watches", all });
}

function onOwnLease(batch: Batch, input: Extract<SpeakerInput, { type: "own-lease" }>, now: number): void {
  const { phase, adopted } = input;
  const before = batch.state.own;
  if (phase === "acting") {
    // Once this process has acted, what it holds is its own; only the first word can be an inheritance.
    const sinceMs = before.phase === "acting" ? before.sinceMs : now;
    batch.state = {
      ...batch.state,
      own: { phase, sinceMs, adopted: before.phase === "acting" ? before.adopted : adopted },
    };
  } else {
    batch.state = { ...batch.state, own: { phase } };
  }
}

function onWorker(batch: Batch, message: FromWorker, now: number): void {
  const { state } = batch;
  switch (message.type) {
    case "links":
      onLinks(batch, message);
      return;
    case "applied":
      onApplied(batch, message.generation);
      return;
    case "probed": {
      const probe = state.probes.get(message.id);
      if (probe === undefined) {
        const foreign = message.answers.find((mac) => !state.macOwners.has(mac));
        batch.state = { ...state, scan: onAnswered(state.scan, message.id, message.sent, foreign, now) };
        return;
      }
      const probes = new Map(state.probes);
      probes.delete(message.id);
      batch.state = { ...state, probes };
      tell(batch, probe.name, { type: "probed", id: probe.id, answers: message.answers, sent: message.sent });
      return;
    }
    case "heard":
      tellAddress(batch, message.address, { type: "heard", mac: message.mac, how: message.how });
      return;
    case "lost":
      for (const one of message.addresses) tellAddress(batch, one.address, { type: "lost", mac: one.mac });
      return;
    case "fenced":
      batch.fence = message.fence;
      for (const name of state.addresses.keys()) tell(batch, name, { type: "fenced" });
      // What was not seen for so long is not counted against anybody.
      if (message.gapMs > 1_000) onLease(batch, { type: "pulse-lost" }, now);
      return;
    case "announced":
      for (const one of message.entries) {
        tellAddress(batch, one.address, { type: "heard", mac: one.mac, how: "announcement" });
      }
      return;
    case "met":
      onMet(batch, pathKey(message.node, message.interface));
      return;
    case "hearing":
      batch.state = {
        ...state,
        hearing: onHearing(state.hearing, message.interface, message.hears, now - message.quietMs),
      };
      return;
    case "one-segment": {
      batch.state = { ...state, joined: join(state.joined, message.interfaces) };
      return;
    }
    case "verdict":
      batch.state = { ...state, verdicts: onVerdict(state, message, now) };
      return;
    case "back":
      onBack(batch, message.node, message.interface);
      return;
    case "ready":
    case "turning":
    case "counters":
    case "failed":
    case "mended":
      return;
    default:
      assertNever(message);
  }
}

function onLinks(batch: Batch, message: Extract<FromWorker, { type: "links" }>): void {
  const { state } = batch;
  const facts = interfaceFacts(message.links);
  const same = state.linked && JSON.stringify(facts) === JSON.stringify(interfaceFactsOf(state));
  const interfaces = same ? state.interfaces : withNetworks(facts);
  const joined = stillJoined(state.joined, state.interfaces, interfaces);
  const met = stillMet(state.met, interfaces);
  const verdicts = withCarrier(state.verdicts, interfaces);
  const brokenPaths = withCarrier(state.brokenPaths, interfaces);
  const local = localAddresses(message.links);
  batch.state = { ...state, linked: true, interfaces, joined, met, verdicts, brokenPaths, local };
}

/** A node is heard there for the first time by this worker. */
function onMet(batch: Batch, key: string): void {
  const { state } = batch;
  const met = state.met.has(key) ? state.met : new Set(state.met).add(key);
  batch.state = { ...state, met, brokenPaths: without(state.brokenPaths, key) };
}

/** A node answers again that was missed: what was found of it is over, and it is told what this one holds. */
function onBack(batch: Batch, node: string, ownInterface: string): void {
  const { state } = batch;
  const key = pathKey(node, ownInterface);
  const brokenPaths = without(state.brokenPaths, key);
  batch.state = { ...state, verdicts: without(state.verdicts, key), brokenPaths };
  for (const one of state.addresses.values()) {
    if (one.serving?.interface === ownInterface) tell(batch, one.name, { type: "back" });
  }
}

/** Which addresses the kernel answers for may change with the links, with local routes, with arp_ignore and with the VirtualIPs. */
function judgeKernel(batch: Batch, before: SpeakerState): void {
  const { state } = batch;
  const isSame = (["local", "localRoutes", "arpIgnore"] as const).every((fact) => state[fact] === before[fact]);
  if (batch.misplaced.size === 0 && isSame) return;
  const answers = kernelAnswers([...state.vips.values()], state);
  if (answers.join(" ") === [...before.kernelAnswers].join(" ")) return;
  batch.state = { ...state, kernelAnswers: new Set(answers) };
}

/** Whoever waits for this generation may go on: an announcement to report, a silence to record. */
function onApplied(batch: Batch, generation: number): void {
  const before = batch.state.applied;
  if (generation <= before) return;
  batch.state = { ...batch.state, applied: generation };
  for (const one of batch.state.addresses.values()) {
    const awaited = one.serving?.generation ?? one.silentGeneration;
    if (awaited > before && awaited <= generation) batch.due.add(one.name);
  }
}

function tellAddress(batch: Batch, address: string, input: Input): void {
  const name = batch.state.names.get(address);
  if (name !== undefined) tell(batch, name, input);
}

function usesAny(vip: VirtualIP, services: ReadonlySet<string>): boolean {
  return services.size > 0 && vip.services.some((one) => services.has(`${one.namespace}/${one.name}`));
}

type Item<K extends keyof Lists> = Lists[K] extends ReadonlyMap<string, infer T> ? T : never;

function put<K extends keyof Lists>(
  batch: Batch,
  own: Set<keyof Lists>,
  list: K,
  key: string,
  value: Item<K> | undefined,
): void {
  if (!own.has(list)) batch.state = { ...batch.state, [list]: new Map<string, unknown>(batch.state[list]) };
  own.add(list);
  // Its own copy, by the line above.
  const map = batch.state[list] as Map<string, unknown>;
  if (value === undefined) map.delete(key);
  else map.set(key, value);
}
