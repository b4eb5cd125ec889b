/** SIGTERM must end Berth's programs however early it arrives, or the kubelet kills them without a hand-over. */
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "@jest/globals";
import { identify, isAlive, type ProcessId, signal } from "../lab/host/processes.ts";
import { waitFor } from "../lab/host/run.ts";
import { berthNamespace } from "./berth.ts";
import { useBerth } from "./fixture.ts";

const { lab, berth } = useBerth();

/** Reads /proc directly, because asking the container runtime takes longer than the program needs to start. */
function findProgram(podUid: string, program: string): ProcessId | undefined {
  const contains = (pid: string, file: string, text: string): boolean => {
    try {
      return readFileSync(`/proc/${pid}/${file}`, "utf8").includes(text);
    } catch {
      return false;
    }
  };
  const pid = readdirSync("/proc").find(
    (one) => contains(one, "cgroup", podUid) && contains(one, "cmdline", `/app/${program}.js`),
  );
  return pid === undefined ? undefined : identify(Number(pid));
}

describe.each(["speaker", "controller"] as const)("the %s exits on SIGTERM", (program) => {
  test.each([
    ["before Node.js has loaded it", 0],
    ["during its startup checks", 1_500],
  ])(
    "%s",
    async (_, delayMs) => {
      const [pod] = await berth.pods(program);
      if (pod === undefined) throw new Error(`no ${program} pod`);
      const { name, uid } = pod.metadata;
      const killed = findProgram(uid, program);
      const findRestarted = () => {
        const found = findProgram(uid, program);
        return found?.pid === killed?.pid ? undefined : found;
      };
      try {
        await lab.kill({ node: pod.spec.nodeName, pod: name });
        const restarted = await waitFor("the restart", findRestarted, { everyMs: 5, timeoutMs: 60_000 });
        await sleep(delayMs);
        expect(signal(restarted, "SIGTERM")).toBe(true);
        await waitFor("the exit", () => !isAlive(restarted) || undefined, { timeoutMs: 15_000 });
      } finally {
        // A new pod has no restart back-off.
        await berth.kubectl("-n", berthNamespace, "delete", "pod", name);
        await berth.ready();
      }
    },
    180_000,
  );
});
