import { expect, test } from "@jest/globals";
import { createMacSet, hasMac } from "../../../../speaker/layer2/responder/mac-set.ts";
import { hex } from "../packet/fixtures.ts";

test("matches all six bytes of a MAC at any offset in a frame", () => {
  const set = createMacSet([
    "02:00:00:00:00:0a",
    "06:00:00:00:00:0a",
    "02:00:00:00:00:0B",
    "02:00:00:00:00:0a",
    "nonsense",
  ]);
  const has = (text: string) => hasMac(set, hex(`ffff${text}`), 2);
  expect(["02:00:00:00:00:0a", "06:00:00:00:00:0a", "02:00:00:00:00:0b"].map(has)).toEqual([true, true, true]);
  // The same last four bytes, or the same first ones.
  expect(["0a:00:00:00:00:0a", "02:00:00:00:00:0c"].map(has)).toEqual([false, false]);
});
