/** Mutations of the rules for holder records, Leases, processes, candidates and foreign hosts (see table.ts). */
import type { AddressState } from "../../../../speaker/layer2/election/state.ts";
import type { SpeakerEffect } from "../../../../speaker/layer2/node/state.ts";
import { macOf } from "../../world/objects.ts";
import * as scenarios from "../scenarios/common.ts";
import * as large from "../scenarios/large-clusters.ts";
import * as records from "../scenarios/records.ts";
import type { MutationCase } from "./table.ts";

/** Drops relist effects. Otherwise the missing Lease renewals would trigger a relist a few seconds later. */
export const withoutRelist = (effects: readonly SpeakerEffect[]): readonly SpeakerEffect[] =>
  effects.filter(({ type }) => type !== "relist");

export const RECORD_MUTATIONS: readonly MutationCase[] = [
  {
    rule: "Leases do not age while the API server is down",
    mutation: {
      state: (state, now) => ({
        ...state,
        peerLeases: { ...state.peerLeases, countFromMs: Number.NEGATIVE_INFINITY, selfSeenMs: now },
      }),
    },
    scenario: records.apiOutageInPrivateVlan,
  },
  {
    rule: "a NotReady node is still a candidate",
    mutation: {
      input: (input) =>
        input.type === "node" && input.node?.ready === false
          ? { ...input, node: { ...input.node, outOfService: true } }
          : input,
    },
    scenario: records.noNodeReady,
  },
  {
    rule: "a node whose kernel replies for the address is not a candidate",
    mutation: {
      input: (input) => (input.type === "arp-ignore" ? { ...input, byInterface: new Map([["eth0", 1]]) } : input),
    },
    scenario: records.kernelReplies,
  },
  {
    rule: "a node without a healthy kube-proxy is not chosen as successor",
    mutation: { input: (input) => (input.type === "proxy" ? undefined : input) },
    scenario: records.withoutProxy,
  },
  {
    rule: "a holder without peers or API access keeps announcing",
    mutation: {
      input: (input) =>
        input.type === "api" ? { type: "own-lease", phase: input.up ? "acting" : "waiting", adopted: false } : input,
    },
    scenario: records.singleNode,
  },
  {
    rule: "a watch event with an older epoch is ignored",
    mutation: {
      state: (state) => {
        const addresses = [...state.addresses].map(([name, address]) => {
          const forgets = address.record !== undefined && address.task.kind === "none";
          return [name, forgets ? { ...address, record: { ...address.record, epoch: 0 } } : address] as const;
        });
        return { ...state, addresses: new Map(addresses as [string, AddressState][]) };
      },
    },
    scenario: records.laggingServer,
  },
  {
    rule: "a renewal that times out closes every connection",
    mutation: { ignoresRenewalOutcome: true, effects: withoutRelist },
    scenario: records.halfOpen,
  },
  {
    rule: "a resourceVersion that goes backwards triggers a relist",
    mutation: { ignoresRenewalOutcome: true, effects: withoutRelist },
    scenario: records.connectionsSurviveRestore,
  },
  {
    rule: "a new process holds nothing, whatever the record says",
    mutation: {
      input: (input) => (input.type === "own-lease" && input.phase === "acting" ? { ...input, adopted: true } : input),
    },
    scenario: records.restartAfterTakeOver,
  },
  {
    rule: "a node's new process takes over from the old one",
    mutation: { omitsNextInstance: true },
    scenario: records.rollingUpdate,
  },
  {
    rule: "a terminating local endpoint does not keep the address on its node",
    mutation: {
      input: (input) => {
        if (input.type !== "endpoints" || input.endpoints === undefined) return input;
        const [four, six] = [input.endpoints[4], input.endpoints[6]];
        const endpoints = { 4: { ...four, ready: four.serving }, 6: { ...six, ready: six.serving } };
        return { ...input, endpoints };
      },
    },
    scenario: records.lastEndpoint,
  },
  {
    rule: "a new holder that has not announced yet gets a grace period",
    mutation: { times: { newRecordGraceMs: 0 } },
    scenario: records.newRecord,
  },
  {
    rule: "a deleted VirtualIP is released",
    mutation: {
      input: (input) =>
        input.type === "virtual-ip" && input.vip !== undefined
          ? { ...input, vip: { ...input.vip, meta: { ...input.vip.meta, deletionTimestamp: undefined } } }
          : input,
    },
    scenario: scenarios.deleted,
  },
  {
    rule: "an announcement from an unknown MAC does not make the holder withdraw",
    mutation: {
      input: (input, state) => {
        if (input.type !== "worker" || input.message.type !== "heard") return input;
        return { ...input, message: { ...input.message, mac: macOf(state.node === "n1" ? "n2" : "n1") } };
      },
    },
    scenario: records.foreignHost,
  },
  {
    rule: "an address is defended against a foreign host at most once in ten seconds",
    mutation: { times: { defendIntervalMs: 0 } },
    scenario: records.foreignHost,
  },
  {
    rule: "a Lease publishes the state of its node's interfaces",
    mutation: {
      effects: (effects) =>
        effects.map((effect) => {
          if (effect.type !== "node-info") return effect;
          const interfaces = effect.nodeInfo.interfaces.map((iface) => ({ ...iface, carrier: true }));
          return { ...effect, nodeInfo: { ...effect.nodeInfo, interfaces } };
        }),
    },
    scenario: records.unplugged,
  },
  { rule: "announcements are rate-limited", mutation: { unpaced: true }, scenario: large.announcementStorm },
];
