/**
 * The watchdog with real processes: a frame worker that hangs in a system call, and a process that is stopped together
 * with its worker.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { afterAll, expect, jest, test } from "@jest/globals";
import { sleep } from "./namespaces.ts";

jest.setTimeout(60_000);

const HERE = new URL("./fixtures/", import.meta.url);
const children: ChildProcess[] = [];

function start(...args: readonly string[]) {
  const child = spawn(process.execPath, [new URL("hung-agent.ts", HERE).pathname, ...args], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  children.push(child);
  const output: string[] = [];
  child.stdout?.on("data", (text: Buffer) => output.push(String(text)));
  const messages = () =>
    output
      .join("")
      .split("\n")
      .slice(0, -1)
      .map((line) => JSON.parse(line) as { type: string });
  return { child, messages };
}

afterAll(() => {
  for (const child of children) child.kill("SIGKILL");
});

test("logs and exits when the worker hangs, although the thread cannot be terminated", async () => {
  const { child, messages } = start(new URL("hung-worker.ts", HERE).href);
  expect(await once(child, "exit")).toEqual([1, null]);
  expect(messages().map(({ type }) => type)).toEqual(["ready", "failed"]);
  expect(messages()[1]).toEqual({ type: "failed", message: expect.stringContaining("is stuck"), fatal: true });
});

test("keeps running after the whole process was stopped for longer than the watchdog's limit", async () => {
  const { child, messages } = start();
  await sleep(3_000);
  child.kill("SIGSTOP");
  await sleep(13_000);
  child.kill("SIGCONT");
  await sleep(3_000);
  expect([child.exitCode, child.signalCode]).toEqual([null, null]);
  // The real worker has noticed the stall, so its loop is running.
  expect(messages().map(({ type }) => type)).toContain("fenced");
  expect(messages().map(({ type }) => type)).not.toContain("failed");
});
