/** Mutations of the rules for holder records, Leases, processes, candidates and foreign hosts (see table.ts). */
import type { AddressState } from "../../../../speaker/election/state.ts";
import type { SpeakerEffect } from "../../../../speaker/node/state.ts";
import { macOf } from "../../world/objects.ts";
import * as stories from "../stories/common.ts";
import * as records from "../stories/records.ts";
import * as wide from "../stories/wide.ts";
import type { Broken } from "./table.ts";

/** Drops relist effects. Otherwise the missing Lease renewals would trigger a relist a few seconds later. */
export const withoutDoubt = (effects: readonly SpeakerEffect[]): readonly SpeakerEffect[] =>
  effects.filter(({ type }) => type !== "relist");

export const BROKEN_RECORDS: readonly Broken[] = [
  {
    rule: "Leases do not age while the API server is down",
    sabotage: {
      state: (state, now) => ({
        ...state,
        peerLeases: { ...state.peerLeases, countFromMs: Number.NEGATIVE_INFINITY, selfSeenMs: now },
      }),
    },
    story: records.outageBehindWalls,
  },
  {
    rule: "a NotReady node is still a candidate",
    sabotage: {
      input: (input) =>
        input.type === "node" && input.node?.ready === false
          ? { ...input, node: { ...input.node, outOfService: true } }
          : input,
    },
    story: records.nobodyReady,
  },
  {
    rule: "a node whose kernel replies for the address is not a candidate",
    sabotage: {
      input: (input) => (input.type === "arp-ignore" ? { ...input, byInterface: new Map([["eth0", 1]]) } : input),
    },
    story: records.kernelAnswers,
  },
  {
    rule: "a node without a healthy kube-proxy is not chosen as successor",
    sabotage: { input: (input) => (input.type === "proxy" ? undefined : input) },
    story: records.withoutProxy,
  },
  {
    rule: "a holder without peers or API access keeps announcing",
    sabotage: {
      input: (input) =>
        input.type === "api" ? { type: "own-lease", phase: input.up ? "acting" : "waiting", adopted: false } : input,
    },
    story: records.lonely,
  },
  {
    rule: "a watch event with an older epoch is ignored",
    sabotage: {
      state: (state) => {
        const addresses = [...state.addresses].map(([name, one]) => {
          const forgets = one.record !== undefined && one.task.kind === "none";
          return [name, forgets ? { ...one, record: { ...one.record, epoch: 0 } } : one] as const;
        });
        return { ...state, addresses: new Map(addresses as [string, AddressState][]) };
      },
    },
    story: records.laggingServer,
  },
  {
    rule: "a renewal that times out closes every connection",
    sabotage: { ignoresPulse: true, effects: withoutDoubt },
    story: records.halfOpen,
  },
  {
    rule: "a resourceVersion that goes backwards triggers a relist",
    sabotage: { ignoresPulse: true, effects: withoutDoubt },
    story: records.outlivedRestore,
  },
  {
    rule: "a new process holds nothing, whatever the record says",
    sabotage: {
      input: (input) => (input.type === "own-lease" && input.phase === "acting" ? { ...input, adopted: true } : input),
    },
    story: records.startsReplaced,
  },
  {
    rule: "a node's new process takes over from the old one",
    sabotage: { forgetsNext: true },
    story: records.rollingUpdate,
  },
  {
    rule: "a terminating local endpoint does not keep the address on its node",
    sabotage: {
      input: (input) => {
        if (input.type !== "endpoints" || input.endpoints === undefined) return input;
        const [four, six] = [input.endpoints[4], input.endpoints[6]];
        const endpoints = { 4: { ...four, ready: four.serving }, 6: { ...six, ready: six.serving } };
        return { ...input, endpoints };
      },
    },
    story: records.lastEndpoint,
  },
  {
    rule: "a new holder that has not announced yet gets a grace period",
    sabotage: { times: { newRecordGraceMs: 0 } },
    story: records.youngRecord,
  },
  {
    rule: "a deleted VirtualIP is released",
    sabotage: {
      input: (input) =>
        input.type === "virtual-ip" && input.vip !== undefined
          ? { ...input, vip: { ...input.vip, meta: { ...input.vip.meta, deletionTimestamp: undefined } } }
          : input,
    },
    story: stories.deleted,
  },
  {
    rule: "an announcement from an unknown MAC does not make the holder withdraw",
    sabotage: {
      input: (input, state) => {
        if (input.type !== "worker" || input.message.type !== "heard") return input;
        return { ...input, message: { ...input.message, mac: macOf(state.node === "n1" ? "n2" : "n1") } };
      },
    },
    story: records.stranger,
  },
  {
    rule: "an address is defended against a foreign host at most once in ten seconds",
    sabotage: { times: { defendIntervalMs: 0 } },
    story: records.stranger,
  },
  {
    rule: "a Lease publishes the state of its node's interfaces",
    sabotage: {
      effects: (effects) =>
        effects.map((effect) => {
          if (effect.type !== "facts") return effect;
          const interfaces = effect.facts.interfaces.map((one) => ({ ...one, carrier: true }));
          return { ...effect, facts: { ...effect.facts, interfaces } };
        }),
    },
    story: records.unplugged,
  },
  { rule: "announcements are rate-limited", sabotage: { unpaced: true }, story: wide.storm },
];
