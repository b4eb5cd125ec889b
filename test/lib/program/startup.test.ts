import { randomUUID } from "node:crypto";
import { describe, expect, test } from "@jest/globals";
import { Startup, type StartupSteps, startProgram } from "../../../lib/program/startup.ts";
import { serveStartupSocket, waitForStartup } from "../../../lib/program/startup-socket.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { FakeTime } from "../kube/fakes.ts";

function program(overrides: Partial<StartupSteps>) {
  const done: string[] = [];
  const steps: StartupSteps = {
    preflight: async () => [],
    startWork: () => void done.push("join"),
    notReady: () => undefined,
    listen: async () => void done.push("listen"),
    ...overrides,
  };
  const time = new FakeTime();
  return { done, steps, time, startup: new Startup(steps, silentLogger, time) };
}

describe("the startup sequence", () => {
  test("neither joins the election nor opens a port until the preflight passes", async () => {
    let problems = ["no RBAC", "no NET_RAW"];
    const { done, time, startup } = program({ preflight: async () => problems });
    void startup.run();
    await time.advance(60_000);
    expect([startup.problem, done]).toEqual(["no RBAC; no NET_RAW", []]);
    problems = [];
    await time.advance(7_000);
    expect([startup.problem, done]).toEqual([undefined, ["join", "listen"]]);
  });

  test("keeps retrying while the API server is unreachable", async () => {
    const { time, startup } = program({ preflight: () => Promise.reject(new Error("ECONNREFUSED")) });
    void startup.run();
    await time.advance(60_000);
    expect([startup.problem, time.pending]).toEqual([expect.stringContaining("ECONNREFUSED"), 1]);
  });

  test("needs five seconds of readiness without interruption, and then stops checking", async () => {
    let reason: string | undefined;
    const { done, time, startup } = program({ notReady: () => reason });
    void startup.run();
    await time.advance(4_000);
    reason = "eth0 failed";
    await time.advance(1_000);
    expect(startup.problem).toBe("eth0 failed");
    reason = undefined;
    await time.advance(4_750);
    expect([startup.problem, done]).toEqual([expect.any(String), ["join"]]);
    await time.advance(250);
    expect([startup.problem, time.pending]).toEqual([undefined, 0]);
  });

  test("fails when a port cannot be opened", async () => {
    const { time, startup } = program({ listen: () => Promise.reject(new Error("EADDRINUSE")) });
    await Promise.all([expect(startup.run()).rejects.toThrow("EADDRINUSE"), time.advance(5_000)]);
    expect(startup.problem).toBeDefined();
  });

  test("checks nothing under a manifest without a startup probe", async () => {
    const { done, steps } = program({ preflight: async () => ["no RBAC"] });
    await startProgram("", steps, silentLogger);
    expect(done).toEqual(["listen", "join"]);
  });
});

describe("the startup socket", () => {
  test("gives each pod its own result", async () => {
    const [healthy, broken] = [randomUUID(), randomUUID()];
    await using _old = await serveStartupSocket(healthy, () => undefined);
    await using _new = await serveStartupSocket(broken, () => "no RBAC");
    expect([await waitForStartup(healthy, 0), await waitForStartup(broken, 0)]).toEqual([undefined, "no RBAC"]);
  });

  test("keeps no result of a process that has ended", async () => {
    const name = randomUUID();
    await (await serveStartupSocket(name, () => undefined))[Symbol.asyncDispose]();
    expect(await waitForStartup(name, 0)).toContain("is not responding");
  });

  test("one probe waits for the start", async () => {
    const [name, problems] = [randomUUID(), ["starting"]];
    await using _server = await serveStartupSocket(name, () => problems.pop());
    expect(await waitForStartup(name, 60_000)).toBeUndefined();
  });
});
