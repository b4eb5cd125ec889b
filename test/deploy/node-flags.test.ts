import { spawnSync } from "node:child_process";
import { expect } from "@jest/globals";
import { shippedNodeCommand } from "../bench/processes.ts";
import { longTest } from "../long-test.ts";

/**
 * Queues work for Sparkplug, exceeds the heap's limit and exits. A background compiler thread would wait for the main
 * thread to collect garbage, while the main thread waits for that thread to end.
 */
const EXIT_WHILE_COMPILING = `
  const body = "sum = (sum + input.value) | 0;".repeat(8000);
  const functions = Array.from({ length: 40 }, (_, index) => Function("input", "let sum = " + index + ";" + body));
  process.on("exit", () => {
    for (let value = 0; value < 12; value += 1) for (const add of functions) add({ value });
    globalThis.ballast = new ArrayBuffer(60_000_000);
  });
  process.exit(0);
`;
const GRACE_PERIOD_MS = 30_000;

for (const program of ["controller", "speaker"] as const) {
  longTest(
    `Node.js does not deadlock on exit with the ${program}'s flags`,
    () => {
      const [, ...flags] = shippedNodeCommand(program);
      const options = { timeout: GRACE_PERIOD_MS, killSignal: "SIGKILL" } as const;
      const { status, signal } = spawnSync(process.execPath, [...flags, "--eval", EXIT_WHILE_COMPILING], options);
      expect({ status, signal }).toEqual({ status: 0, signal: null });
    },
    2 * GRACE_PERIOD_MS,
  );
}
