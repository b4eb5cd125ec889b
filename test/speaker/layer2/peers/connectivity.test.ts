/**
 * On which interfaces this node gets replies: what it publishes in its Lease, and when it considers itself isolated.
 */
import { describe, expect, test } from "@jest/globals";
import { initialSpeakerState } from "../../../../speaker/layer2/node/initial-state.ts";
import type { SpeakerInput, SpeakerState } from "../../../../speaker/layer2/node/state.ts";
import { stepSpeaker } from "../../../../speaker/layer2/node/step.ts";
import { connectivityForElection, connectivityToPublish } from "../../../../speaker/layer2/peers/connectivity.ts";
import { isolatedInterfaces } from "../../../../speaker/layer2/peers/verdicts.ts";
import type { FromWorker } from "../../../../speaker/layer2/worker/messages.ts";
import { endpointsOn, link, nodeObject, SERVICE, speakerLease, virtualIP } from "../../../sim/world/objects.ts";

const ADDRESS = "10.0.0.100";
const worker = (message: FromWorker): SpeakerInput => ({ type: "worker", message });
const linked = (carrier: boolean): SpeakerInput => worker({ type: "links", links: [link("n1", carrier)] });
const connectivityReport = (connectivity: boolean, sinceLastReplyMs = 0): SpeakerInput =>
  worker({ type: "connectivity", interface: "eth0", connected: connectivity, sinceLastReplyMs });

let resourceVersion = 10;
/** The Lease of this node as the watch shows it. */
function ownLease(connectivity: Readonly<Record<string, boolean>>): SpeakerInput {
  resourceVersion += 1;
  const lease = speakerLease("n1", "i-n1", resourceVersion);
  return {
    type: "lease",
    input: { type: "lease", lease: { ...lease, nodeInfo: { ...lease.nodeInfo, connectivity } } },
  };
}

const KNOWN: readonly SpeakerInput[] = [
  linked(true),
  { type: "node", name: "n1", node: nodeObject() },
  { type: "endpoints", service: SERVICE, endpoints: endpointsOn(["n1"]) },
  { type: "virtual-ip", name: ADDRESS, vip: virtualIP(ADDRESS, 1) },
  { type: "synced" },
];

/** Applies the inputs 100 ms apart, and returns each change to the connectivity published in the Lease. */
function once(...inputs: readonly SpeakerInput[]): {
  readonly state: SpeakerState;
  readonly published: readonly unknown[];
} {
  let now = 1_000;
  const published: unknown[] = [];
  let { state } = stepSpeaker(initialSpeakerState("n1", "i-n1", now), KNOWN, now);
  for (const input of inputs) {
    now += 100;
    const step = stepSpeaker(state, [input], now);
    state = step.state;
    for (const effect of step.effects) if (effect.type === "node-info") published.push(effect.nodeInfo.connectivity);
  }
  return { state, published };
}

describe("the connectivity in the Lease", () => {
  test("is absent until the first reply, then follows each change", () => {
    expect(connectivityToPublish(once().state)).toEqual({});
    const { published } = once(
      connectivityReport(true),
      connectivityReport(true),
      connectivityReport(false, 3_000),
      connectivityReport(true),
    );
    expect(published).toEqual([{ eth0: true }, { eth0: false }, { eth0: true }]);
  });

  test("is cleared when carrier is lost, since the cable may go into another switch", () => {
    const { published } = once(connectivityReport(true), linked(false), linked(true));
    expect(published.at(-1)).toEqual({});
  });

  test("stays isolated across a restart until a host replies, since a restart does not fix a port", () => {
    const { state } = once(ownLease({ eth0: false }));
    expect(connectivityToPublish(state)).toEqual({ eth0: false });
    const later = once(ownLease({ eth0: false }), connectivityReport(true));
    expect(connectivityToPublish(later.state)).toEqual({ eth0: true });
  });

  test("is never inherited as connected from a previous process", () => {
    expect(connectivityToPublish(once(ownLease({ eth0: true })).state)).toEqual({});
  });
});

describe("the node's own view", () => {
  test("is isolated as soon as the detector reports it", () => {
    expect(
      connectivityForElection(
        once(ownLease({ eth0: true }), connectivityReport(true), connectivityReport(false, 3_000)).state,
      ),
    ).toEqual({
      eth0: false,
    });
  });

  test("stays isolated until peers can see the recovery, so that all nodes agree on the order", () => {
    const recovered = [
      connectivityReport(true),
      ownLease({ eth0: true }),
      connectivityReport(false),
      ownLease({ eth0: false }),
      connectivityReport(true),
    ];
    expect(connectivityForElection(once(...recovered).state)).toEqual({ eth0: false });
    expect(connectivityForElection(once(...recovered, ownLease({ eth0: true })).state)).toEqual({ eth0: true });
  });

  test("recomputes the candidate order when only its Lease's connectivity changes", () => {
    const ownOf = (state: SpeakerState) =>
      [...(state.placements.get(ADDRESS)?.candidates.values() ?? [])].map((one) => one.hasConnectivity);
    const back = [
      connectivityReport(true),
      connectivityReport(false),
      ownLease({ eth0: false }),
      connectivityReport(true),
    ];
    expect(ownOf(once(...back).state)).toEqual([false]);
    expect(ownOf(once(...back, ownLease({ eth0: true })).state)).toEqual([true]);
  });

  test("keeps the time of the last reply on the main thread's clock", () => {
    const { state } = once(connectivityReport(true), connectivityReport(false, 150));
    expect(state.connectivity.get("eth0")).toEqual({ connected: false, sinceMs: 1_000, lastReplyMs: 1_050 });
  });

  test("counts the isolated interface in the metric, even without a verdict", () => {
    expect(isolatedInterfaces(once(connectivityReport(true)).state)).toEqual([]);
    expect(isolatedInterfaces(once(connectivityReport(true), connectivityReport(false)).state)).toEqual(["eth0"]);
  });

  test("ignores a late report for an interface that is no longer probed", () => {
    expect(connectivityToPublish(once(linked(false), connectivityReport(true)).state)).toEqual({});
  });
});
