/** Mutations of the rules for probing, replies and self-fencing (see table.ts). */
import { withChanges } from "../../../../lib/collections/sharded-map.ts";
import type { Candidate } from "../../../../speaker/layer2/candidates/order.ts";
import type { DetectorState } from "../../../../speaker/layer2/detector/detector.ts";
import type { Target } from "../../../../speaker/layer2/detector/target.ts";
import type { SpeakerEffect, SpeakerInput, SpeakerState } from "../../../../speaker/layer2/node/state.ts";
import type { FenceArguments } from "../mutation.ts";
import * as paths from "../scenarios/broken-paths.ts";
import * as scenarios from "../scenarios/common.ts";
import * as fences from "../scenarios/fence.ts";
import * as isolated from "../scenarios/isolated.ts";
import * as network from "../scenarios/network.ts";
import { type MutationCase, mapPlanTargets } from "./table.ts";

export function mapTargets(state: DetectorState, change: (target: Target) => Target): DetectorState {
  return { ...state, targets: new Map([...state.targets].map(([key, target]) => [key, change(target)])) };
}

/** Hides stalls from the fence, and does not count them as time spent waiting for the main thread. */
function hideStalls({ input, state }: FenceArguments, now: number): FenceArguments {
  return { input, state: { ...state, loopAt: now, mainAliveAt: state.mainAliveAt + now - state.loopAt } };
}

/** Reaches a verdict after two losses in a row instead of sixteen. */
function failAfterTwoLosses(target: Target): Target {
  const { burst } = target;
  if (burst === undefined || burst.lost < 2) return target;
  return { ...target, burst: { ...burst, lost: 16, nodeLost: burst.nodeSent } };
}

function dropProbeReplies(input: SpeakerInput): SpeakerInput {
  if (input.type !== "worker" || input.message.type !== "probed") return input;
  return { ...input, message: { ...input.message, answers: [] } };
}

/** Turns the unicast probe to a host that replied into a broadcast. */
function broadcastProbe(effect: SpeakerEffect): SpeakerEffect {
  if (effect.type !== "worker" || effect.message.type !== "probe") return effect;
  return { ...effect, message: { ...effect.message, to: undefined } };
}

function withoutSegments(effect: SpeakerEffect): SpeakerEffect {
  return effect.type === "node-info" ? { ...effect, nodeInfo: { ...effect.nodeInfo, segments: {} } } : effect;
}

function withoutConnectivity(effect: SpeakerEffect): SpeakerEffect {
  return effect.type === "node-info" ? { ...effect, nodeInfo: { ...effect.nodeInfo, connectivity: {} } } : effect;
}

/** Changes a node's view of itself as a candidate. */
function changeOwnCandidate(state: SpeakerState, change: (own: Candidate) => Partial<Candidate>): SpeakerState {
  const placements = [...state.placements].map(([name, placement]) => {
    const own = placement.candidates.get(state.node);
    const candidates = withChanges(placement.candidates, [[state.node, own && { ...own, ...change(own) }]]);
    return [name, { ...placement, candidates }] as const;
  });
  return { ...state, placements: new Map(placements) };
}

/** Makes it look as if the node had already announced under the next record. */
function asHeldBefore(state: SpeakerState): SpeakerState {
  const addresses = [...state.addresses].map(([name, address]) => {
    return [name, { ...address, reportedEpoch: (address.record?.epoch ?? 0) + 1 }] as const;
  });
  return { ...state, addresses: new Map(addresses) };
}

/** A node that has had no reply yet assumes that it has connectivity. */
function assumeConnectivity(state: SpeakerState): SpeakerState {
  const connectivity = [...state.connectivity].map(
    ([name, entry]) => [name, { ...entry, connected: entry.connected ?? true }] as const,
  );
  return { ...state, connectivity: new Map(connectivity) };
}

/** Makes it look as if the node had just received a reply. */
function assumeRecentReply(state: SpeakerState, now: number): SpeakerState {
  const connectivity = [...state.connectivity].map(([name, entry]) => [name, { ...entry, lastReplyMs: now }] as const);
  return { ...state, connectivity: new Map(connectivity) };
}

export const NETWORK_MUTATIONS: readonly MutationCase[] = [
  { rule: "the worker detects its own stalls", mutation: { fence: hideStalls }, scenario: scenarios.frozen },
  {
    rule: "the worker stops replying when the main thread is unresponsive for three seconds",
    mutation: { fence: ({ input, state }) => ({ input, state: { ...state, isMainUnresponsive: true } }) },
    scenario: fences.mainThreadStalls,
  },
  {
    rule: "after a stall in which frames were dropped, every record is read first",
    mutation: {
      fence: ({ input, state }) => ({ input: input.type === "drained" ? { ...input, dropped: 0 } : input, state }),
    },
    scenario: fences.frozenDuringFlood,
  },
  {
    rule: "after a stall of more than five seconds, every record is read first",
    mutation: {
      fence: ({ input, state }) => ({ input, state: { ...state, drainingGapMs: state.drainingGapMs && 0 } }),
    },
    scenario: fences.suspended,
  },
  {
    rule: "announcements stop for an address that was lost during a stall",
    mutation: { keepsRounds: true },
    scenario: fences.frozenWhileAnnouncing,
  },
  {
    rule: "after a stall, a speaker reads the record before trusting an event that names it",
    mutation: { times: { stallBacklogMs: 0 } },
    scenario: fences.namedWhileFrozen,
  },
  {
    rule: "for a second after a stall, a speaker does not trust a peer's leaving mark",
    mutation: { times: { stallBacklogMs: 0 } },
    scenario: fences.peerLeavingWhileFrozen,
  },
  {
    rule: "without a third host as witness, the Lease must also miss a renewal",
    mutation: {
      verdict: (verdict) => (verdict.stations <= 2 ? { ...verdict, seen: verdict.stations } : verdict),
    },
    scenario: network.twoNodesWithoutGateway,
  },
  {
    rule: "a node detects its isolation even without any verdict",
    mutation: {
      input: (input) =>
        input.type === "worker" && input.message.type === "hearing" && !input.message.hears ? undefined : input,
    },
    scenario: isolated.holderLeaseExpires,
  },
  {
    rule: "an isolated node does not take over on Lease expiry while another candidate is connected",
    mutation: { state: (state) => changeOwnCandidate(state, () => ({ isolated: false })) },
    scenario: isolated.holderLeaseExpires,
  },
  {
    rule: "an isolated node publishes that in its Lease",
    mutation: { effects: (effects) => effects.map(withoutConnectivity) },
    scenario: isolated.holderHandsOver("deaf"),
  },
  {
    rule: "an isolated node does not take over from a node that shuts down",
    mutation: { effects: (effects) => effects.map(withoutConnectivity) },
    scenario: isolated.holderShutsDown("deaf"),
  },
  {
    rule: "a node that has had no reply yet leaves the first addresses to connected nodes",
    mutation: { state: assumeConnectivity },
    scenario: isolated.firstAddresses("dead-port"),
  },
  {
    rule: "an isolated node declines a hand-over",
    mutation: { state: asHeldBefore },
    scenario: isolated.namedTooEarly,
  },
  {
    rule: "a holder that has had no reply since it started announcing hands over",
    mutation: { state: assumeRecentReply },
    scenario: isolated.deafAndUnknown,
  },
  {
    rule: "if all nodes are isolated, they take over as usual",
    mutation: {
      state: (state) => changeOwnCandidate(state, ({ hasConnectivity }) => ({ isolated: hasConnectivity === false })),
    },
    scenario: isolated.allIsolated,
  },
  {
    rule: "probes rotate through all addresses of a holder",
    mutation: { detector: (state) => mapTargets(state, (target) => ({ ...target, nextVipIndex: 0 })) },
    scenario: network.oneOfManyUnresponsive,
  },
  {
    rule: "a candidate on a different segment from the holder waits",
    mutation: { effects: (effects) => effects.map(withoutSegments) },
    scenario: network.twoSites,
  },
  {
    rule: "a verdict needs sixteen lost probes in a row",
    mutation: { detector: (state) => mapTargets(state, failAfterTwoLosses) },
    scenario: network.lossyLink,
  },
  {
    rule: "each node is watched by three others",
    mutation: { plan: (plan) => mapPlanTargets(plan, (target) => ({ ...target, watched: target.node !== "" })) },
    scenario: network.manyNodes,
  },
  {
    rule: "an alarm alerts the candidates that do not watch the holder",
    mutation: { detectorInput: (input) => (input.type === "heard" ? { ...input, alarms: [] } : input) },
    scenario: network.diesAmongMany,
  },
  {
    rule: "a reply counts only if it has the MAC of the probed node",
    mutation: { detectorInput: network.acceptAnyMac },
    scenario: network.foreignHostReplies,
  },
  {
    rule: "a holder that replies after its Lease expired is probed by unicast, to bypass ARP suppression",
    mutation: { effects: (effects) => effects.map(broadcastProbe) },
    scenario: network.suppressingSwitch,
  },
  {
    rule: "a node probes before it takes over on Lease expiry",
    mutation: { input: dropProbeReplies },
    scenario: scenarios.cutOff,
  },
  {
    rule: "an address is probed before its first announcement",
    mutation: {
      input: (input, state) =>
        [...state.addresses.values()].some((address) => address.record === undefined) ? dropProbeReplies(input) : input,
    },
    scenario: network.alreadyInUse,
  },
  {
    rule: "an address is probed again after a period without endpoints",
    mutation: { times: { probeAfterIdleMs: Number.POSITIVE_INFINITY } },
    scenario: network.takenWhileIdle,
  },
  {
    rule: "an address is defended after the foreign host has finished announcing",
    mutation: { times: { defendDelayMs: 0 } },
    scenario: network.foreignHostStartsUp,
  },
  {
    rule: "a holder that sees a peer announce its address continues if the API server confirms its record",
    mutation: { times: { confirmReadMs: 0 } },
    scenario: network.peerAnnouncesInError,
  },
  {
    rule: "a node with a broken path to a peer leaves failure detection to the other nodes",
    mutation: { state: (state) => ({ ...state, brokenPaths: new Map() }) },
    scenario: paths.withThirdNode,
  },
  {
    rule: "without other nodes, the two ends of a broken path back off for a while",
    mutation: { times: { brokenPathBackoffMs: 0 } },
    scenario: paths.withoutThirdNode,
  },
  {
    rule: "the back-off on a broken path expires, since the other end may have failed",
    mutation: { times: { brokenPathBackoffMs: 3_600_000 } },
    scenario: paths.newHolderPortDies,
  },
  {
    rule: "a reply from the peer clears the broken path",
    mutation: { state: paths.keepBrokenPaths() },
    scenario: paths.deathAfterRepair,
  },
  {
    rule: "a node that was declared failed probes the new holder at once, and records no broken path if it replies",
    mutation: { plan: (plan) => mapPlanTargets(plan, (target) => ({ ...target, reportedUsGone: false })) },
    scenario: paths.deathAfterUnplug,
  },
];
