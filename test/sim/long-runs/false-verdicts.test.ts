/**
 * How often the failure detector declares a live host failed, for one probe stream in which each probe and reply is
 * lost independently with the same probability. Where the rate is high enough to measure, it is compared with the
 * formula below, which then predicts the lower rates.
 */
import { describe, expect, test } from "@jest/globals";
import type { VerdictKind } from "../../../speaker/layer2/detector/types.ts";
import { IS_FULL } from "../../scale.ts";
import { createSegment, GATEWAY, TARGETS, targetPlan } from "../../speaker/layer2/detector/simulated-segment.ts";

const HOUR_S = 3_600;
/** A lost probe starts a burst. This many further losses in a row produce a verdict. */
const MORE_LOSSES = 15;
const NODE_PROBES = 4;

interface Rates {
  /** Verdicts of all kinds, per hour and stream. */
  readonly all: number;
  /** Verdicts that move an address at once. The others end at the first reply within two seconds and move nothing. */
  readonly gone: number;
}

/**
 * With q the probability of losing a round trip, a burst starts every 100 ms / q and lasts until the first reply. After
 * the first loss, sixteen in a row have probability q^15. If another address replies first, the missed one is probed
 * alone and may be lost as many times again.
 */
function expectedRates(lossEachWay: number, addresses: number): Rates {
  const q = 1 - (1 - lossEachWay) ** 2;
  const alone = addresses === 1 ? 0 : 1 - q ** (addresses - 1);
  const cycleS = 0.1 / q + (0.01 / (1 - q)) * (1 + alone);
  const runs = (HOUR_S / cycleS) * q ** MORE_LOSSES;
  return { all: runs * (1 + alone), gone: runs * q ** NODE_PROBES };
}

function verdictsIn(
  hours: number,
  lossEachWay: number,
  addresses: number,
): { readonly all: number; readonly gone: number } {
  const monitored = targetPlan("a", { vips: TARGETS.slice(0, addresses), monitored: true });
  const { segment } = createSegment({ targets: [monitored, targetPlan("b"), GATEWAY] });
  segment.run(10_000);
  segment.loss = lossEachWay;
  const kinds: VerdictKind[] = [];
  let isOngoing = false;
  for (let at = 0; at < hours * HOUR_S; at += 10) {
    segment.run(10_000);
    for (const { effect } of segment.reports) {
      if (effect.type === "verdict" && !isOngoing) kinds.push(effect.verdict.kind);
      isOngoing = effect.type === "verdict";
    }
    segment.reports.length = 0;
    segment.probes.length = 0;
  }
  return { all: kinds.length, gone: kinds.filter((kind) => kind === "gone").length };
}

describe("the measured rate of false verdicts matches the formula", () => {
  test.each([
    ["45 % lost each way, one address", 0.45, 1, 10],
    ["45 % lost each way, four addresses", 0.45, 4, 10],
    ["40 % lost each way, four addresses", 0.4, 4, 20],
    ["35 % lost each way, four addresses", 0.35, 4, 20],
    ["20 % lost each way, four addresses", 0.2, 4, 50],
  ])("%s", (_, loss, addresses, full) => {
    const hours = IS_FULL ? full : 1;
    const found = verdictsIn(hours, loss, addresses);
    const rates = expectedRates(loss, addresses);
    for (const kind of ["all", "gone"] as const) {
      const expected = rates[kind] * hours;
      // 10 % for what the formula ignores, plus four standard deviations.
      const spread = 0.1 * expected + 4 * Math.sqrt(expected) + 1;
      const line = `${found[kind]} verdicts (${kind}) in ${hours} stream-hours, ${expected.toFixed(4)} expected`;
      expect([line, Math.abs(found[kind] - expected) <= spread]).toEqual([line, true]);
    }
  });

  test("at 20 % loss each way, a stream has one false verdict in eight days, and one that moves an address in 2.5 years", () => {
    const { all, gone } = expectedRates(0.2, 4);
    expect(1 / all / 24).toBeGreaterThan(8);
    expect(1 / gone / 24 / 365).toBeGreaterThan(2.5);
    expect(1 / expectedRates(0.2, 1).all / 24).toBeGreaterThan(15);
  });
});
