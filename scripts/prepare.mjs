// The first part of the "prepare" script. Works around two problems in npm, on whichever Node version runs npm.
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, realpathSync, unlinkSync } from "node:fs";
import { join } from "node:path";

const root = realpathSync(join(import.meta.dirname, ".."));
const { npm_command, npm_execpath, npm_config_global, npm_config_location, _PACOTE_NO_PREPARE_ } = process.env;

function npm(args, options) {
  return execFileSync(process.execPath, [npm_execpath, ...args], { cwd: root, encoding: "utf8", ...options });
}

/** A global install does not install the devDependencies that the build needs. */
function installDevDependencies() {
  const globalOnly = /^npm_config_(global|location|allow_scripts)$/i;
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !globalOnly.test(name)));
  npm(["ci", "--include=dev"], { env, stdio: "inherit" });
}

/**
 * To prepare a package from git, npm runs `npm install` in a temporary clone. That command inherits --global, so it
 * replaces the package's empty destination directory with a link to the clone. npm would then unpack the package through
 * the link, delete the clone, and report success.
 */
function restoreDestination() {
  const destination = join(npm(["root", "--global"]).trim(), process.env.npm_package_name);
  if (!existsSync(destination) || realpathSync(destination) !== root) return;
  unlinkSync(destination);
  mkdirSync(destination);
}

if (npm_config_global === "true" || npm_config_location === "global") {
  if (!existsSync(join(root, "node_modules/node"))) installDevDependencies();
  // npm sets this variable only in the temporary clone. `npm link` and `npm install --global .` keep their link.
  if (_PACOTE_NO_PREPARE_ !== undefined) restoreDestination();
} else if (npm_command === "install" && existsSync(join(root, "package-lock.json"))) {
  // `npm install` has just rewritten the lock file, without the fields that it does not know.
  await import("./complete-lock.mjs");
}
