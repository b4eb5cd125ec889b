/** States and inputs for the election's tests. Node `a` is this node, and `b` and `c` are its peers. */

import type { Holder, VirtualIP } from "../../../../lib/model/virtual-ip.ts";
import type { Candidate } from "../../../../speaker/layer2/candidates/order.ts";
import type { Placement } from "../../../../speaker/layer2/candidates/placement.ts";
import type { AddressState } from "../../../../speaker/layer2/election/state.ts";
import { initialAddressState } from "../../../../speaker/layer2/election/state.ts";
import { type ElectionStep, stepElection } from "../../../../speaker/layer2/election/step.ts";
import type { Effect, Input, SpeakerView } from "../../../../speaker/layer2/election/types.ts";
import { INITIAL_CLUSTER_LINK } from "../../../../speaker/layer2/peers/cluster-link.ts";
import type { Peer } from "../../../../speaker/layer2/peers/peers.ts";
import { initialPeers } from "../../../../speaker/lease/peer-leases.ts";
import { nodeObject } from "../../../sim/world/objects.ts";

export const NOW = 100_000;
export const ADDRESS = "10.0.0.100";
export const MACS: Readonly<Record<string, string>> = {
  a: "02:00:00:00:00:0a",
  b: "02:00:00:00:00:0b",
  c: "02:00:00:00:00:0c",
};
export const FOREIGN = "de:ad:00:00:00:01";

/** Overrides for a peer. By default its speaker is running and its Node is Ready. */
interface PeerOverrides extends Partial<Pick<Peer, "lease" | "segments" | "node">> {
  readonly instance?: string;
  readonly leaving?: boolean;
}

function createPeer(name: string, { instance = `i${name}`, leaving = false, ...changes }: PeerOverrides = {}): Peer {
  const speaker = {
    instance,
    expired: changes.lease === "expired",
    leaving,
    interfaces: [],
    proxyReady: true,
    kernelOwnedAddresses: new Set<string>(),
    uplinkLost: new Set<string>(),
    connectivity: {},
    announcesDespiteExcludeLabel: true,
  };
  return {
    name,
    node: nodeObject(),
    speaker,
    lease: "fresh",
    isVoter: true,
    segments: {},
    leaseFingerprint: "",
    ...changes,
  };
}

export function createView(changes: Partial<SpeakerView> = {}): SpeakerView {
  return {
    node: "a",
    instance: "ia",
    acting: true,
    actingSinceMs: 0,
    adopted: false,
    hasApi: true,
    stalledMs: Number.NEGATIVE_INFINITY,
    shutdownRequested: false,
    handingOverAll: false,
    leavingPublishedMs: Number.NEGATIVE_INFINITY,
    peers: new Map([..."bc"].map((name) => [name, createPeer(name)])),
    hasProxyStopped: false,
    clusterLink: INITIAL_CLUSTER_LINK,
    closedKubelets: new Map(),
    kubeletChecks: new Map(),
    peerLeases: initialPeers("a", 0),
    segments: {},
    connectivity: new Map(),
    verdicts: new Map(),
    handOversInFlight: new Map(),
    unrecordedCount: 0,
    macOwners: new Map(Object.entries(MACS).map(([node, mac]) => [mac, node])),
    nextGeneration: 8,
    appliedGeneration: 7,
    ...changes,
  };
}

export function peer(node: string, changes: PeerOverrides): Pick<SpeakerView, "peers"> {
  return { peers: new Map([...createView().peers, [node, createPeer(node, changes)]]) };
}

export function candidate(node: string): Candidate {
  return {
    node,
    instance: `i${node}`,
    interface: "eth0",
    mac: MACS[node] ?? "",
    hasConnectivity: undefined,
    isolated: false,
    lastResort: 0,
    demoted: false,
    preference: 0,
    fault: undefined,
  };
}

/** A placement with the candidates in the order of the letters. Node `a` is eligible if it is in the list. */
export function place(order = "abc", changes: Partial<Placement["eligibility"]> = {}): Placement {
  const exclusion = order.includes("a") ? undefined : "node-selector";
  const reason = changes.exclusion ?? "node-selector";
  const usable = [{ interface: "eth0", mac: MACS["a"] ?? "" }];
  return {
    ip: { family: 4, value: 0n },
    candidates: new Map([...order].map((node) => [node, candidate(node)])),
    weightOf: (node) => -order.indexOf(node),
    excluded: () => [..."abc"].filter((node) => !order.includes(node)).map((node) => ({ node, reason })),
    exclusionOf: (node) => (order.includes(node) ? undefined : reason),
    eligibility: {
      ...{
        exclusion: exclusion,
        usable,
        segments: [["eth0"]],
        isLocal: false,
        isReady: true,
        isDrained: false,
        unusable: undefined,
      },
      ...changes,
    },
    isReporter: order === "",
  };
}

export function withCandidates(
  placement: Placement,
  change: (node: string) => Partial<Candidate> | undefined,
): Placement {
  const candidates = [...placement.candidates].map(([node, one]) => [node, { ...one, ...change(node) }] as const);
  return { ...placement, candidates: new Map(candidates) };
}

export function holder(node: string, epoch: number, changes: Partial<Holder> = {}): Holder {
  const mac = MACS[node] ?? "";
  const reason = "first-holder";
  return { node, instance: `i${node}`, epoch, since: "", interface: "eth0", mac, from: "", reason, ...changes };
}

export function vip(record?: Holder, changes: Partial<VirtualIP["meta"]> = {}): VirtualIP {
  return {
    meta: {
      name: ADDRESS,
      namespace: "",
      uid: "uid",
      resourceVersion: "1",
      generation: 1,
      creationTimestamp: "",
      deletionTimestamp: undefined,
      labels: {},
      annotations: {},
      finalizers: [],
      ...changes,
    },
    address: ADDRESS,
    pool: "pool",
    services: [],
    l2: { interfaces: [], nodeSelector: undefined, preferred: [] },
    holder: record,
    conditions: [],
  };
}

export interface StepOutcome {
  readonly state: AddressState;
  readonly effects: readonly Effect[];
  readonly now: number;
  readonly wakeAt: number;
}

export interface TestStep {
  readonly input?: Input;
  readonly afterMs?: number;
  readonly view?: Partial<SpeakerView>;
  readonly place?: Placement;
}

/** Runs the steps in order and returns the effects of the last one. */
export function runSteps(start: VirtualIP, ...steps: readonly TestStep[]): StepOutcome {
  let state = initialAddressState(start, NOW);
  let now = NOW;
  let last: ElectionStep = { state, effects: [], wakeAt: Number.POSITIVE_INFINITY };
  for (const testStep of steps) {
    now += testStep.afterMs ?? 0;
    last = stepElection(
      state,
      testStep.input ?? { type: "tick" },
      createView(testStep.view),
      testStep.place ?? place(),
      now,
    );
    state = last.state;
  }
  return { state, effects: last.effects, now, wakeAt: last.wakeAt };
}

/** Runs one more step. */
export function next(from: StepOutcome, testStep: TestStep): StepOutcome {
  const now = from.now + (testStep.afterMs ?? 0);
  const done = stepElection(
    from.state,
    testStep.input ?? { type: "tick" },
    createView(testStep.view),
    testStep.place ?? place(),
    now,
  );
  return { state: done.state, effects: done.effects, now, wakeAt: done.wakeAt };
}

/**
 * Summarises a step as "state | effects". The state says whether the node is announcing ("replying") or not ("silent"),
 * and which operations are in progress.
 */
export function summarise(outcome: StepOutcome): string {
  const { state, effects } = outcome;
  const parts = [state.announcing === undefined ? "silent" : "replying"];
  if (state.handOver !== undefined) parts.push(`handing to ${state.handOver.to}`);
  if (state.pendingRead !== undefined) parts.push(`reads (${state.pendingRead.reason})`);
  if (state.task.kind === "write") parts.push(`${state.task.action} ${state.task.epoch}`);
  else if (state.task.kind !== "none") parts.push(`${state.task.kind} (${state.task.reason})`);
  return `${parts.join(", ")} | ${effects.map(effectText).join(", ")}`;
}

function effectText(effect: Effect): string {
  switch (effect.type) {
    case "compare-and-set": {
      const { node, epoch, from, reason } = effect.holder;
      return `write ${node || "nobody"}@${epoch}${from === "" ? "" : ` from ${from}`} ${reason}`;
    }
    case "condition":
      return `${effect.condition.type}=${effect.condition.status} ${effect.condition.reason}`;
    case "started-announcing":
    case "stopped-announcing":
      return `${effect.type} ${effect.reason}`;
    case "declared-unreachable":
      return `missed by ${effect.by}`;
    default:
      return effect.type;
  }
}

/** Completes the pending probe without any reply. */
export function probeUnanswered(from: StepOutcome): StepOutcome {
  return next(from, { input: probeResult(from, []) });
}

/** The worker's result for the pending probe. */
export function probeResult(from: StepOutcome, replies: readonly string[], sent = true): Input {
  const { task } = from.state;
  return { type: "probed", id: task.kind === "probe" ? task.id : -1, replies: replies, sent };
}

/** The API server's response to the pending read. */
export function readResponse(from: StepOutcome, found: VirtualIP): Input {
  return { type: "read", id: from.state.pendingRead?.id ?? -1, result: { kind: "found", vip: found } };
}
