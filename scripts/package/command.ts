/**
 * What npm links as a command of the package: starts the bundle for this machine's processor. It runs on any Node, since the one at hand may be
 * too old for the bundles, and says what is missing where they do not load.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";

/** Both are put in by lay.ts, for each command. */
declare const PROGRAM: "controller" | "speaker";
declare const NODE_BUILT_WITH: string;

const currentPlatform = `${process.platform}-${process.arch}`;
const majorVersion = (version: string): number => Number.parseInt(version, 10);

/** Ends the process: what is wrong, then the way out. */
function exitWithError(problem: string, remedy: string): never {
  console.error(`berth-${PROGRAM}: ${problem}\n${remedy}`);
  process.exit(1);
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
  // Node adds lines on who asked for the file.
  const [reason] = (thrown instanceof Error ? thrown.message : String(thrown)).split("\n");
  const builtPlatforms = readdirSync(__dirname).filter((name) => name.startsWith("linux-"));
  exitWithError(
    `failed to load the program for ${currentPlatform}: ${reason}`,
    `This package was built for ${builtPlatforms.join(" and ")}, with glibc and Node ${NODE_BUILT_WITH}. Install a released npm package, which includes all supported architectures, or install from the git repository to compile for this machine (requires python3, make and g++).`,
  );
}
