/** Finds, installs and runs the host tools needed to build an image for another architecture. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { BerthError } from "../../lib/runtime/errors.ts";
import { imageName } from "./names.ts";
import { type Platform, parsePlatforms, platformNames } from "./platform.ts";

/**
 * Runs a program and returns its standard output. Nothing is printed, and on failure the output is included in the
 * error.
 */
export function run(command: readonly string[], options: { cwd?: string; env?: NodeJS.ProcessEnv } = {}): string {
  const [program = "", ...args] = command;
  // Pass the environment explicitly. Jest gives tests a copy of process.env, so variables that a test sets would
  // otherwise not reach the child process.
  const { env } = process;
  try {
    return execFileSync(program, args, { env, encoding: "utf8", stdio: "pipe", maxBuffer: 64 * 1024 ** 2, ...options });
  } catch (thrown) {
    throw BerthError.from(thrown, "os");
  }
}

/** Returns the absolute path of the first of these programs that is on the PATH. */
export function findOnPath(...names: readonly string[]): string | undefined {
  const directories = (process.env["PATH"] ?? "").split(delimiter);
  return names.flatMap((name) => directories.map((directory) => join(directory, name))).find(existsSync);
}

/** The errors of a failed apt-get on one line, without its long command line. */
export function aptErrors(thrown: unknown): string {
  return (
    String(thrown)
      .match(/(?<=^E: ).*/gm)
      ?.join(" ") ?? "it gave no reason"
  );
}

/** `apt-get update` fails if any source does, although the others may have all the packages that are needed. */
export function updatePackageLists(options: readonly string[] = []): void {
  try {
    run(["apt-get", ...options, "-q", "update"]);
  } catch (thrown) {
    console.error(`warning: continuing although apt-get update failed: ${aptErrors(thrown)}`);
  }
}

/** Finds QEMU for the platform. The binary has one of two names, depending on the package version. */
const findQemu = ({ triplet }: Platform): string | undefined => {
  // A GNU target triplet, such as aarch64-linux-gnu, starts with the processor.
  const [processor] = triplet.split("-");
  return findOnPath(`qemu-${processor}-static`, `qemu-${processor}`);
};

/**
 * Returns the words to put before a command so that the platform's program runs on this machine: none for the native
 * platform, otherwise a QEMU command line.
 * @param sysroot The directory in which QEMU looks for the program's loader and libraries.
 */
export function emulatorPrefix(platform: Platform, sysroot: string): readonly string[] {
  return platform.native ? [] : [findQemu(platform) ?? "qemu", "-cpu", platform.oldestCpu, "-L", sysroot];
}

/** Returns the Debian packages that these platforms need and this machine lacks. */
export function missingTools(platforms: readonly Platform[]): string[] {
  return platforms
    .filter(({ native }) => !native)
    .flatMap((platform) => [
      ...(findOnPath(`${platform.triplet}-g++`) === undefined ? [`g++-${platform.triplet.replace("_", "-")}`] : []),
      ...(findQemu(platform) === undefined ? ["qemu-user-static"] : []),
    ]);
}

/**
 * Parses the platform list and makes sure that the tools are installed. Returns the platforms, or an error message with
 * a remedy.
 */
export function preparePlatforms(list: string): readonly Platform[] | string {
  if (process.platform !== "linux") {
    return `Building the image without Docker requires Linux. Run: docker build -t ${imageName} .`;
  }
  const platforms = parsePlatforms(list);
  if (platforms === undefined) {
    return `Unsupported platform "${list || process.arch}". Supported: ${platformNames.join(", ")}`;
  }
  if (!spawnSync("tar", ["--version"]).stdout?.includes("GNU tar"))
    return "Building the image requires GNU tar. Install the package tar.";
  return ensureTools(platforms) ?? platforms;
}

/**
 * Installs missing tools if running as root. Returns an error message with a remedy if it cannot, or undefined if all
 * tools are present.
 */
export function ensureTools(platforms: readonly Platform[]): string | undefined {
  const missing = missingTools(platforms);
  if (missing.length === 0) return undefined;
  const names = missing.join(" ");
  if (findOnPath("apt-get") === undefined) {
    return `Cross-building an image requires Debian or Ubuntu with ${names}. Alternatively, build on a machine with the target architecture.`;
  }
  if (process.getuid?.() !== 0) {
    return `Cross-building an image requires additional packages. Run: sudo apt-get install ${names}`;
  }
  console.log(`Installing Debian packages: ${names}`);
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
  updatePackageLists();
  run(["apt-get", "install", "-q", "-y", "--no-install-recommends", ...missing], { env });
  return undefined;
}
