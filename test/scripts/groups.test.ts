import { expect, test } from "@jest/globals";
import { distributeRoundRobin } from "../../scripts/testing/groups.ts";

test.each([
  [
    "neighbours go to different groups",
    ["a", "b", "c", "d", "e"],
    2,
    [
      ["a", "c", "e"],
      ["b", "d"],
    ],
  ],
  ["no group is empty", ["a"], 3, [["a"]]],
])("%s", (_name, files, groups, expected) => {
  expect(distributeRoundRobin(files, groups)).toEqual(expected);
});
