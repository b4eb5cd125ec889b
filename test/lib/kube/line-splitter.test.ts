import { describe, expect, test } from "@jest/globals";
import { LineSplitter, MAX_LINE_BYTES } from "../../../lib/kube/line-splitter.ts";

const split = (splitter: LineSplitter, text: string) => splitter.push(Buffer.from(text));

describe("LineSplitter", () => {
  test("returns complete lines and skips empty ones", () => {
    const splitter = new LineSplitter();
    expect(split(splitter, "one\ntw")).toEqual({ ok: true, value: ["one"] });
    expect(split(splitter, "")).toEqual({ ok: true, value: [] });
    expect(split(splitter, "o")).toEqual({ ok: true, value: [] });
    expect(split(splitter, "\n\n \nthree\nfour\n")).toEqual({ ok: true, value: ["two", "three", "four"] });
    expect(split(splitter, "five\r\n")).toEqual({ ok: true, value: ["five\r"] });
  });

  test("reassembles a character split across chunks", () => {
    const splitter = new LineSplitter();
    const bytes = Buffer.from("世\n");
    expect(splitter.push(bytes.subarray(0, 2))).toEqual({ ok: true, value: [] });
    expect(splitter.push(bytes.subarray(2))).toEqual({ ok: true, value: ["世"] });
  });

  test("limits its buffer, and accepts a line of exactly the limit", () => {
    const most = new LineSplitter();
    expect(split(most, "x".repeat(MAX_LINE_BYTES))).toEqual({ ok: true, value: [] });
    const whole = split(most, "\n");
    expect(whole.ok && whole.value[0]?.length).toBe(MAX_LINE_BYTES);
    const over = new LineSplitter();
    split(over, "x".repeat(MAX_LINE_BYTES));
    expect(split(over, "x")).toEqual({ ok: false, reason: "line-too-long" });
  });
});
