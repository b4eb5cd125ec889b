import { identify } from "./host/processes.ts";
import { attach, type Lab, type StartLabOptions, startLab } from "./lab.ts";
import { ownershipOf, readState } from "./state.ts";

export interface SharedLab {
  readonly lab: Lab;
  /** Stops the lab if this call started it. Otherwise only removes the injected faults. */
  release(): Promise<void>;
}

/** Whether we may use the running lab: it is kept and BERTH_LAB=keep is set, or this test run started it. */
function usable(environment: NodeJS.ProcessEnv): boolean {
  const state = readState();
  const standing = ownershipOf(state);
  if (state?.phase !== "up") return false;
  if (standing === "kept") return environment["BERTH_LAB"] === "keep";
  const owner = state.owner?.pid;
  return (
    standing === "owned" && (owner === process.pid || (owner === process.ppid && identify(process.ppid) !== undefined))
  );
}

/**
 * The lab for a test file: the one this run has started already (jest --runInBand: one process for all files; its
 * global setup may have started it), the kept one when BERTH_LAB=keep, or a new one that belongs to this process.
 */
export async function withLab(options: StartLabOptions = {}): Promise<SharedLab> {
  if (usable(process.env)) {
    const lab = attach();
    return { lab, release: () => lab.heal() };
  }
  const lab = await startLab(options);
  return { lab, release: () => lab.stop() };
}
