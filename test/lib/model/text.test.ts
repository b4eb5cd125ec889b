/** Truncation of text to the API server's size limits. */
import { describe, expect, test } from "@jest/globals";
import {
  conditionJson,
  type DesiredCondition,
  isConditionUpToDate,
  stampCondition,
} from "../../../lib/model/conditions.ts";
import { fields } from "../../../lib/model/decode.ts";
import { joinWithLimit, MESSAGE_MAX_BYTES, truncateToBytes } from "../../../lib/model/text.ts";

const bytesOf = (text: string) => Buffer.byteLength(text);

describe("truncation to a byte limit", () => {
  test.each([
    ["keeps text below the limit", "abc", "abc"],
    ["keeps text of exactly the limit", "0123456789", "0123456789"],
    ["truncates text one byte over the limit", "0123456789a", "0123456…"],
    ["counts two-byte characters", "éééééé", "ééé…"],
    ["does not split a surrogate pair", "😀😀😀", "😀…"],
  ])("%s", (_, text, expected) => {
    expect(truncateToBytes(text, 10)).toBe(expected);
    expect(bytesOf(truncateToBytes(text, 10))).toBeLessThanOrEqual(10);
  });
});

test.each([
  [["a", "b"], ", ", "a, b"],
  [["a", "b", "c", "d"], ", ", "a, b and 2 more"],
  [["a", "b", "c", "d"], "; ", "a; b; and 2 more"],
  [[], ", ", ""],
] as const)("lists the first two of %j", (texts, separator, expected) => {
  expect(joinWithLimit(texts, 2, separator)).toBe(expected);
});

test("does not rewrite a condition whose message was truncated", () => {
  const claim: DesiredCondition = { type: "Ready", status: "False", reason: "Overlap", message: "é".repeat(40_000) };
  const at = { wallMs: 0, observedGeneration: 1 };
  const written = stampCondition([], claim, at);
  const { message } = fields(conditionJson(written));
  expect(bytesOf(String(message))).toBe(MESSAGE_MAX_BYTES - 1);
  expect(isConditionUpToDate([written], claim)).toBe(true);
  expect(isConditionUpToDate([written], { ...claim, message: "other" })).toBe(false);
});
