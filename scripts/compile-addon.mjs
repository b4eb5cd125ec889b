// The first part of `npm run build`, which also runs after `npm ci`. Compiles the native addon raw-socket against
// Node 26 as installed by the npm package "node", regardless of which Node version runs npm. Fails early with a clear
// message if the install is incomplete. A missing compiler is no error: the plugin and `make install` need none.
//
// npm's own compile step for raw-socket is disabled ("allowScripts" in package.json), because it would need a compiler
// on every system, and take the Node headers from the machine's configuration or download them. npm is removing the
// setting with which a project could choose other headers. Older versions of npm ignore "allowScripts", so for them
// package-lock.json sets "gypfile": false.
//
// "overrides" in package.json raises nan, a dependency of raw-socket, to a version that compiles against Node 26.
import { spawnSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";

const root = join(import.meta.dirname, "..");
const nodeMajorMin = 26;

function fail(message) {
  console.error(`berth: ${message}`);
  process.exit(1);
}

/** Compiles the addon with the node-gyp that ships with npm, whose path npm passes to lifecycle scripts. */
function compile(directory, nodeHome) {
  const gyp = process.env.npm_config_node_gyp;
  if (gyp === undefined) {
    fail("this script must be run by npm. Run `npm ci` or `npm run build`.");
  }
  const run = spawnSync(process.execPath, [gyp, "rebuild", "--loglevel=warn"], {
    cwd: directory,
    encoding: "utf8",
    maxBuffer: 16 * 1024 * 1024,
    // Set through the environment, because node-gyp prefers an npm_config_nodedir from the user's ~/.npmrc to its own
    // command line.
    env: { ...process.env, npm_config_nodedir: nodeHome },
  });
  if (run.status === 0) return;
  const log = join(directory, "compile.log");
  writeFileSync(log, run.stdout + run.stderr);
  console.error(
    `berth: raw-socket did not compile (see ${log}), so this machine can build the speaker only with Docker, Podman or Buildah. To change that, install python3, make and g++, and run: npm run build`,
  );
  process.exit(0);
}

const major = Number(process.versions.node.split(".")[0]);
if (major < nodeMajorMin) {
  fail(
    `Node ${nodeMajorMin} or newer is required, but scripts are running on Node ${process.versions.node} because node_modules/.bin/node is missing. Remove node_modules, then run npm ci again (npm 11, with scripts allowed).`,
  );
}
// Only the speaker uses the addon, and it runs only on Linux.
if (process.platform !== "linux") process.exit(0);
const nodeHome = join(root, "node_modules/node/node_modules", `node-${process.platform}-${process.arch}`);
if (!existsSync(join(nodeHome, "include/node/node.h"))) {
  fail(`Node headers not found in ${nodeHome}. Remove node_modules and run npm ci again.`);
}
const addon = join(root, "node_modules/raw-socket");
const require = createRequire(import.meta.url);
try {
  // Skip compiling if the addon already loads. npm runs "prepare" twice for an install from git, and again for `npm
  // pack`.
  require(addon);
} catch {
  compile(addon, nodeHome);
  require(addon);
}
