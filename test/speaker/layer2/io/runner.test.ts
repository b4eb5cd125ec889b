import { expect, test } from "@jest/globals";
import { Runner } from "../../../../speaker/layer2/io/runner.ts";
import { initialSpeakerState } from "../../../../speaker/layer2/node/initial-state.ts";
import { FakeTime } from "../../../lib/kube/fakes.ts";
import { STARTUP_INPUTS } from "../node/startup-inputs.ts";

test("ticks one second after the last step, and not before", async () => {
  const time = new FakeTime();
  const stepTimes: number[] = [];
  const runner = new Runner({
    initialState: initialSpeakerState("n1", "i-n1", 0),
    clock: time,
    scheduler: time,
    executors: new Proxy({}, { get: () => () => {} }) as never,
    onStep: () => stepTimes.push(time.monotonicMs()),
  });
  for (const input of STARTUP_INPUTS) runner.post(input);
  await time.advance(700);
  runner.post({ type: "api", up: true });
  await time.advance(1_500);
  expect(stepTimes.filter((at) => at >= 700)).toEqual([700, 1_700]);
});
