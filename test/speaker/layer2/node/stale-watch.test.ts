/** What is relisted, and how often, when this node's own renewals do not appear in the Lease watch. */
import { expect, test } from "@jest/globals";
import { initialSpeakerState } from "../../../../speaker/layer2/node/initial-state.ts";
import type { SpeakerInput } from "../../../../speaker/layer2/node/state.ts";
import { stepSpeaker } from "../../../../speaker/layer2/node/step.ts";

test("relists Leases every time but other resources once a minute, so as not to overload a slow server", () => {
  let state = initialSpeakerState("n1", "i-n1", 0);
  const relists: (readonly [number, boolean])[] = [];
  for (let now = 1_000; now <= 70_000; now += 1_000) {
    const renewed: SpeakerInput = { type: "lease", input: { type: "renewed", resourceVersion: String(now) } };
    const done = stepSpeaker(state, [renewed, { type: "tick" }], now);
    state = done.state;
    for (const effect of done.effects) if (effect.type === "relist") relists.push([now, effect.all]);
  }
  expect(relists.length).toBeGreaterThan(10);
  const everything = relists.filter(([, all]) => all).map(([now]) => now);
  expect(everything).toEqual([4_000, 64_000]);
});
