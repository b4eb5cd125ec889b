/** What the programs behind the make targets share. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { root } from "../../../scripts/image/names.ts";

/** Runs a program. A BerthError ends it with only the message. Any other error is a bug, and keeps its stack trace. */
export async function runMain(main: () => Promise<void>): Promise<void> {
  try {
    await main();
  } catch (thrown) {
    if (!(thrown instanceof BerthError)) throw thrown;
    console.error(`error: ${thrown.message}`);
    process.exit(1);
  }
}

/** Does what `make image` does, with all output on standard error. */
export function buildImage(): void {
  const { status } = spawnSync(process.execPath, [join(root, "scripts/image.ts")], { stdio: ["ignore", 2, 2] });
  if (status !== 0) throw new BerthError("os", "the image could not be built");
}
