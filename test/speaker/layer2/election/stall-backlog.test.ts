import { expect, test } from "@jest/globals";
import { holder, MACS, runSteps, vip } from "./fixtures.ts";

test("after a stall, the last announcer is known even if the rate limit hid its frames", () => {
  const { state } = runSteps(
    vip(holder("a", 3)),
    {},
    { input: { type: "heard", mac: MACS["b"] ?? "", kind: "announcement" } },
    { input: { type: "lost", mac: MACS["c"] ?? "" } },
  );
  expect([state.announcing, state.lastAnnouncer?.node]).toEqual([undefined, "c"]);
});
