import { BerthError } from "../../lib/runtime/errors.ts";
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
  const ownership = ownershipOf(state);
  if (state?.phase !== "up") return false;
  if (ownership === "kept") return environment["BERTH_LAB"] === "keep";
  const owner = state.owner?.pid;
  return (
    ownership === "owned" && (owner === process.pid || (owner === process.ppid && identify(process.ppid) !== undefined))
  );
}

/** Returns the lab that Jest's global setup has started in this process, or the kept one if BERTH_LAB=keep is set. */
export function attachSharedLab(): Lab {
  if (usable(process.env)) return attach();
  throw new BerthError("not-found", "no lab is running for this test; run `make lab-up` and set BERTH_LAB=keep");
}

/** Returns the lab that `attachSharedLab` would, or else a new one that belongs to this process. */
export async function withLab(options: StartLabOptions = {}): Promise<SharedLab> {
  if (usable(process.env)) {
    const lab = attach();
    return { lab, release: () => lab.heal() };
  }
  const lab = await startLab(options);
  return { lab, release: () => lab.stop() };
}
