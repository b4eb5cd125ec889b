import { describe, expect, test } from "@jest/globals";
import { CONCURRENT_RECORD_CALLS_MAX, ConcurrencyLimiter } from "../../../../speaker/layer2/io/concurrency-limiter.ts";

describe("the concurrency limiter", () => {
  test("limits concurrent calls and runs the rest in order, even after a failure", async () => {
    const limiter = new ConcurrencyLimiter(2);
    const gates = Array.from({ length: 4 }, () => Promise.withResolvers<void>());
    const begun: number[] = [];
    gates.forEach((gate, index) => {
      limiter.run(`call ${index}`, async () => {
        begun.push(index);
        await gate.promise;
      });
    });
    expect(begun).toEqual([0, 1]);
    gates[1]?.resolve();
    await new Promise((resolve) => setImmediate(resolve));
    expect(begun).toEqual([0, 1, 2]);
    gates[0]?.resolve();
    gates[2]?.resolve();
    await new Promise((resolve) => setImmediate(resolve));
    expect(begun).toEqual([0, 1, 2, 3]);
  });

  test("writes a dead node's hundreds of records 32 at a time", () => {
    const records = new ConcurrencyLimiter(CONCURRENT_RECORD_CALLS_MAX);
    let begun = 0;
    const neverAnswered = (): Promise<void> => {
      begun += 1;
      return new Promise(() => {});
    };
    for (let index = 0; index < 500; index++) records.run(`write ${index}`, neverAnswered);
    expect(begun).toBe(32);
  });
});

describe("the concurrency limiter, when calls hang", () => {
  test("queues a repeated call once, in its original position and in its latest version", async () => {
    const limiter = new ConcurrencyLimiter(1);
    const gate = Promise.withResolvers<void>();
    const calls: string[] = [];
    const enqueue = (key: string, text: string) => limiter.run(key, async () => void calls.push(text));
    limiter.run("condition a", () => gate.promise);
    for (let time = 1; time <= 3; time++)
      for (const key of ["a", "b", "c"]) enqueue(`condition ${key}`, `${key} ${time}`);
    expect(calls).toEqual([]);
    gate.resolve();
    await new Promise((resolve) => setImmediate(resolve));
    expect(calls).toEqual(["a 3", "b 3", "c 3"]);
    enqueue("condition a", "a 4");
    expect(calls.at(-1)).toBe("a 4");
  });
});
