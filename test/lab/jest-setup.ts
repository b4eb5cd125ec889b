import { withConfiguredLab } from "./environment.ts";
import { stopLab } from "./lab.ts";
import type { SharedLab } from "./shared.ts";
import { ownershipOf, readState } from "./state.ts";

/** Passes the lab from setup to teardown, which Jest loads separately in the same process. */
export const jestGlobals = globalThis as { berthLab?: SharedLab };

/**
 * In CI, stops a lab that `make lab-up` or `make demo` left running, since no user could. Elsewhere such a lab may be
 * in use.
 */
async function endForgottenLab(): Promise<void> {
  const { CI: ci, BERTH_LAB: wanted } = process.env;
  if (ci === undefined || wanted === "keep" || ownershipOf(readState()) !== "kept") return;
  console.error("stopping a lab that was left running on this machine");
  await stopLab();
}

/** jest globalSetup of the e2e tests: one lab for all files. */
export default async function setup(): Promise<void> {
  await endForgottenLab();
  jestGlobals.berthLab = await withConfiguredLab();
}
