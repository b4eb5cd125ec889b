/**
 * The launcher that npm links as a command. It starts the bundle for this machine's architecture. It runs on old
 * versions of Node too, so that it can explain the problem if Node is too old or the bundle does not load.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";

/** The build substitutes these two constants, separately for each command. */
declare const PROGRAM: "controller" | "speaker";
declare const NODE_BUILT_WITH: string;

const currentPlatform = `${process.platform}-${process.arch}`;
const majorVersion = (version: string): number => Number.parseInt(version, 10);

function exitWithError(problem: string, remedy: string): never {
  console.error(`berth-${PROGRAM}: ${problem}\n${remedy}`);
  process.exit(1);
}

if (process.platform !== "linux") {
  exitWithError(
    `this program runs only on Linux, not on ${process.platform}.`,
    "Install Berth in the cluster, and use kubectl berth from this machine.",
  );
}
if (majorVersion(process.versions.node) < majorVersion(NODE_BUILT_WITH)) {
  exitWithError(
    `Node ${process.versions.node} (${process.execPath}) is too old.`,
    `Put Node ${majorVersion(NODE_BUILT_WITH)} first in PATH, or run this file with it directly: /path/to/node ${__filename}`,
  );
}
try {
  require(join(__dirname, currentPlatform, "app", `${PROGRAM}.js`));
} catch (thrown) {
  // Drop the require stack that Node appends to the message.
  const [reason] = (thrown instanceof Error ? thrown.message : String(thrown)).split("\n");
  const builtPlatforms = readdirSync(__dirname).filter((name) => name.startsWith("linux-"));
  exitWithError(
    `failed to load the program for ${currentPlatform}: ${reason}`,
    `This package was built for ${builtPlatforms.join(" and ") || "no platform"}, with glibc and Node ${NODE_BUILT_WITH}. Install a released npm package, which includes all supported architectures, or install from the git repository to compile for this machine (requires python3, make and g++).`,
  );
}
