import { spawn } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { readState, withLock } from "../state.ts";
import { cleanUp } from "./cleanup.ts";
import { isAlive, type ProcessId } from "./processes.ts";
import { logPath } from "./programs.ts";

/** Whether the running lab still belongs to `owner`. */
function owns(owner: ProcessId): boolean {
  const current = readState()?.owner;
  return current?.pid === owner.pid && current.startTicks === owner.startTicks;
}

/**
 * Starts a process that stops the lab soon after its owner dies, so that an interrupted test run leaves no cluster
 * behind. It exits when the lab is gone or no longer has an owner.
 */
export function startWatchdog(owner: ProcessId): void {
  const log = openSync(logPath("watchdog"), "a");
  const script = fileURLToPath(import.meta.url);
  const argv = ["--no-warnings", script, String(owner.pid), String(owner.startTicks)];
  // Pass only what is needed to run this file, without jest's flags.
  const child = spawn(process.execPath, argv, { detached: true, stdio: ["ignore", log, log], cwd: "/" });
  closeSync(log);
  child.on("error", () => {});
  child.unref();
}

async function watch(owner: ProcessId): Promise<void> {
  while (owns(owner) && isAlive(owner)) await sleep(500);
  if (!owns(owner)) return;
  await withLock(async () => {
    if (owns(owner) && !isAlive(owner)) await cleanUp();
  });
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  // No await at the top level: jest loads its global setup by require(), which refuses a graph with one.
  watch({ pid: Number(process.argv[2]), startTicks: Number(process.argv[3]) }).catch((thrown) => {
    console.error(thrown);
    process.exitCode = 1;
  });
}
