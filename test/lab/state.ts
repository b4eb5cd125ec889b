import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { BerthError } from "../../lib/runtime/errors.ts";
import type { CgroupLayout } from "./host/cgroups.ts";
import { isAlive, type ProcessId } from "./host/processes.ts";
import { runDir, statePath } from "./paths.ts";
import type { LabPlan } from "./plan.ts";
import type { Toolchain } from "./toolchain/toolchain.ts";

/** What a later process must know to use or to end the lab. */
export interface LabState {
  readonly phase: "starting" | "up" | "ending";
  /** /proc/sys/kernel/random/boot_id when the lab started. No lab survives a reboot. */
  readonly bootId: string;
  /** The process that owns the lab. A lab without an owner runs until it is stopped explicitly. */
  readonly owner?: ProcessId;
  readonly plan: LabPlan;
  readonly cgroups: CgroupLayout;
  readonly toolchain: Toolchain;
}

export function writeState(state: LabState): void {
  mkdirSync(runDir, { recursive: true });
  // Write by renaming, so that readers see a complete file even if the writer is killed.
  writeFileSync(`${statePath}.new`, JSON.stringify(state));
  renameSync(`${statePath}.new`, statePath);
}

/** The state that the last start wrote, or undefined when there is none (or none that can be read). */
export function readState(): LabState | undefined {
  try {
    return JSON.parse(readFileSync(statePath, "utf8")) as LabState;
  } catch {
    return undefined;
  }
}

type Ownership = "none" | "kept" | "owned" | "left-over";

export function bootId(): string {
  return readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
}

/** What a lab's ownership depends on besides its state file. */
interface Machine {
  readonly bootId: string;
  readonly alive: (owner: ProcessId) => boolean;
}

function thisMachine(): Machine {
  return { bootId: bootId(), alive: isAlive };
}

/**
 * Determines who owns the lab. A left-over lab (its owner died, it was partly stopped, or the machine rebooted) may be
 * replaced.
 */
export function ownershipOf(state: LabState | undefined, machine = thisMachine()): Ownership {
  if (state === undefined) return "none";
  if (state.bootId !== machine.bootId || state.phase === "ending") return "left-over";
  if (state.owner === undefined) return state.phase === "up" ? "kept" : "left-over";
  return machine.alive(state.owner) ? "owned" : "left-over";
}

const lockName = "\0berth-lab-lock";

function tryLock(): Promise<Server | undefined> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once("error", () => resolve(undefined));
    server.listen(lockName, () => resolve(server));
  });
}

/**
 * Runs `work` while holding the machine's lab lock. The lock is an abstract socket, which the kernel releases when its
 * owner dies. Waits briefly in case a lab is being stopped, then throws BerthError "conflict".
 */
export async function withLock<T>(work: () => Promise<T>): Promise<T> {
  let server = await tryLock();
  for (let attempt = 0; server === undefined && attempt < 30; attempt++) {
    await sleep(100);
    server = await tryLock();
  }
  if (server === undefined) {
    throw new BerthError("conflict", "another process is starting or stopping the lab; wait for it to finish");
  }
  try {
    return await work();
  } finally {
    await new Promise((resolve) => server.close(resolve));
  }
}

/** Throws BerthError "conflict", with instructions for stopping the lab, if one is in use. */
export function refuseWhenUp(state: LabState | undefined, machine: Machine = thisMachine()): void {
  const ownership = ownershipOf(state, machine);
  if (ownership === "kept") {
    throw new BerthError(
      "conflict",
      "a lab is already running; stop it with `make lab-down`, or use it with BERTH_LAB=keep",
    );
  }
  if (ownership === "owned") {
    throw new BerthError(
      "conflict",
      `a lab is already running, owned by process ${state?.owner?.pid}; it stops soon after that process exits, or with \`make lab-down\``,
    );
  }
}
