/** Peer `b` replies to a probe of the address, although its Lease has expired. It may still be reconnecting. */
import { expect, test } from "@jest/globals";
import type { ExclusionReason } from "../../../../speaker/layer2/reasons.ts";
import { initialPeers, stepPeers } from "../../../../speaker/lease/peer-leases.ts";
import { nodeObject, speakerLease } from "../../../sim/world/objects.ts";
import { holder, MACS, NOW, next, peer, place, probeResult, runSteps, summarise, vip } from "./fixtures.ts";

interface Situation {
  readonly linkUpMs?: number;
  readonly apiUpMs?: number;
  readonly renewedMs?: number;
  readonly ready?: boolean;
  readonly exclusion?: ExclusionReason;
  readonly recorded?: string;
}

function afterReply(situation: Situation): string {
  const { linkUpMs = 0, apiUpMs = 0, renewedMs = 0, ready = false, recorded = "b" } = situation;
  const lease = speakerLease("b", "ib", 1);
  const view = {
    ...peer("b", { lease: "expired", node: nodeObject({ ready }) }),
    peerLeases: stepPeers(initialPeers("a", apiUpMs), { type: "lease", lease }, renewedMs).state,
    connectivity: new Map([["eth0", { connected: true, sinceMs: linkUpMs, lastReplyMs: 0 }]]),
  };
  const step = { view, place: { ...place("ac"), exclusionOf: () => situation.exclusion ?? "speaker-lease-expired" } };
  const probing = runSteps(vip(holder(recorded, 3)), step);
  return summarise(next(probing, { ...step, input: probeResult(probing, [MACS["b"] ?? ""]) }));
}

const PROBES_AGAIN = "silent, probe (holder-lease-expired) | probe";
const CLAIMS = "silent, claim 4 | write a@4 holder-lease-expired";

test.each<[string, Situation, string]>([
  ["keeps the address for a minute after this node's carrier returned", { linkUpMs: NOW - 59_999 }, PROBES_AGAIN],
  ["keeps it for a minute after an API outage", { apiUpMs: NOW - 59_999 }, PROBES_AGAIN],
  ["loses it after that minute", { linkUpMs: NOW - 60_000, apiUpMs: NOW - 60_000 }, CLAIMS],
  ["loses it if it has renewed since and stopped again", { linkUpMs: NOW - 30_000, renewedMs: NOW - 20_000 }, CLAIMS],
  ["loses it if it has no endpoint", { linkUpMs: NOW, exclusion: "no-local-endpoint" }, CLAIMS],
  ["loses it if it is out of service", { linkUpMs: NOW, exclusion: "out-of-service" }, CLAIMS],
])("a NotReady holder %s", (_, situation, outcome) => {
  expect(afterReply(situation)).toBe(outcome);
});

test("a NotReady peer that the record does not name gets the same minute to record its take-over", () => {
  expect(afterReply({ recorded: "", linkUpMs: NOW - 59_999 })).toBe("silent, reads (refresh) | ");
  expect(afterReply({ recorded: "", linkUpMs: NOW - 60_000 })).toBe("silent, claim 4 | write a@4 holder-released");
});

test("the Lease of a Ready holder's kubelet is read only after that minute", () => {
  expect(afterReply({ ready: true, linkUpMs: NOW - 59_999 })).not.toContain("read-kubelet-lease");
  expect(afterReply({ ready: true, linkUpMs: NOW - 60_000 })).toContain("read-kubelet-lease");
});
