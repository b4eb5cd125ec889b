/** With a slow API server, a node that withdrew because a peer announced does not wait for the read to finish. */
import { describe, expect, test } from "@jest/globals";
import {
  holder,
  MACS,
  next,
  place,
  probeResult,
  readResponse,
  runSteps,
  summarise,
  type TestStep,
  vip,
} from "./fixtures.ts";

const MAC_B = MACS["b"] ?? "";
const HOLDING = runSteps(vip(holder("a", 3)), {});
const heard = next(HOLDING, { input: { type: "heard", mac: MAC_B, kind: "announcement" }, afterMs: 5_000 });

describe("a peer announced, and reading the record takes over 200 ms", () => {
  test("resumes after its rank delay, a jitter and an unanswered probe, as without the API", () => {
    const silent = next(heard, { afterMs: 200 });
    expect(silent.wakeAt - silent.now).toBeGreaterThanOrEqual(100);
    const probing = next(silent, { afterMs: 150 });
    expect(summarise(probing)).toBe("silent, reads (after-withdrawal), probe (resume-without-api) | probe");
    const back = next(probing, { input: probeResult(probing, []), afterMs: 300 });
    expect(summarise(back)).toBe("replying, reads (refresh) | announce, read");
    expect(summarise(next(back, { input: readResponse(back, vip(holder("b", 4))) }))).toBe(
      "silent | stopped-announcing record-names-other",
    );
  });

  test("the second candidate probes 100 ms later", () => {
    const later = { place: place("bac") };
    const silent = next(heard, { ...later, afterMs: 200 });
    expect(silent.wakeAt - silent.now).toBeGreaterThanOrEqual(200);
    expect(summarise(next(silent, { ...later, afterMs: 150 }))).toBe("silent, reads (after-withdrawal) | ");
  });

  test("leaves the address to a peer that replies, until the API server says otherwise", () => {
    const probing = next(next(heard, { afterMs: 200 }), { afterMs: 150 });
    const found = next(probing, { input: probeResult(probing, [MAC_B]), afterMs: 300 });
    expect(summarise(found)).toBe("silent, reads (after-withdrawal) | ");
    expect(summarise(next(found, { input: readResponse(found, vip(holder("a", 3))) }))).toBe("replying | announce");
  });

  test.each<[string, TestStep]>([
    ["the worker was fenced", { input: { type: "fenced" } }],
    ["the process stalled", { view: { stalledMs: heard.now + 200 } }],
  ])("resumes only on the read's response if %s meanwhile", (_, step) => {
    const view = { ...step.view };
    const silent = next(next(heard, { ...step, view, afterMs: 200 }), { view, afterMs: 1_000 });
    expect(summarise(silent)).toBe("silent, reads (after-withdrawal) | ");
    expect(summarise(next(silent, { view, input: readResponse(silent, vip(holder("a", 3))) }))).toMatch(/^replying/);
  });
});
