/** This node's take-over is refused, because its watch has missed a newer record of the same holder. */
import { expect, test } from "@jest/globals";
import { holder, next, vip } from "./fixtures.ts";
import { holderFails, start } from "./verdict-fixtures.ts";

test.each([
  ["continues if the holder's interface is the same", {}, true],
  ["ends if the holder has changed its interface", { interface: "eth1", mac: "02:00:00:00:01:0b" }, false],
])("the take-over %s", (_, changes, isAnnouncing) => {
  const refused = start(...holderFails("abc"), { input: { type: "written", epoch: 4, result: { kind: "refused" } } });
  expect(refused.state.announcing).toBeDefined();
  const result = { kind: "found", vip: vip(holder("b", 4, changes)) } as const;
  const read = next(refused, { input: { type: "read", id: refused.state.lastRequestId, result } });
  expect(read.state.announcing !== undefined).toBe(isAnnouncing);
});
