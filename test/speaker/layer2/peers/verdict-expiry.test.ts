/** How long the main thread relies on the failure detector's verdicts. */
import { describe, expect, test } from "@jest/globals";
import { initialSpeakerState } from "../../../../speaker/layer2/node/initial-state.ts";
import type { SpeakerState } from "../../../../speaker/layer2/node/state.ts";
import { stepSpeaker } from "../../../../speaker/layer2/node/step.ts";
import type { FromWorker } from "../../../../speaker/layer2/worker/messages.ts";
import { link } from "../../../sim/world/objects.ts";

const VERDICT: FromWorker = {
  type: "verdict",
  ...{ node: "n2", interface: "eth0", kind: "silent", addresses: ["10.0.0.100"] },
  ...{ reachableVoters: 3, voters: 4, reachableNonVoters: 0, sinceLastReplyMs: 300 },
};

function stateOf(...messages: readonly FromWorker[]): SpeakerState {
  let state = initialSpeakerState("n1", "i-n1", 1_000);
  let now = 1_000;
  for (const message of messages) {
    now += 10;
    state = stepSpeaker(state, [{ type: "worker", message }], now).state;
  }
  return state;
}

const plugged: FromWorker = { type: "links", links: [link("n1", true)] };
const unplugged: FromWorker = { type: "links", links: [link("n1", false)] };

describe("a verdict and this node's own carrier", () => {
  test("the verdict is kept while there is carrier", () => {
    expect(stateOf(plugged, VERDICT, plugged).verdicts.size).toBe(1);
  });

  test("the verdict is discarded on carrier loss and does not return with the carrier", () => {
    expect(stateOf(plugged, VERDICT, unplugged, plugged).verdicts.size).toBe(0);
  });

  test("a verdict reported before the detector noticed the carrier loss is discarded too", () => {
    expect(stateOf(plugged, unplugged, VERDICT, plugged).verdicts.size).toBe(0);
  });

  test("removing the interface discards the verdict", () => {
    expect(stateOf(plugged, VERDICT, { type: "links", links: [] }, plugged).verdicts.size).toBe(0);
  });
});
