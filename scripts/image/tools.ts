/** Programs of this machine that building an image for another processor takes. */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { type Platform, parsePlatforms, platformNames } from "./platform.ts";

/** Runs a program to its end; what it printed is in the error if it failed, and nowhere else. */
export function run(command: readonly string[], options: { cwd?: string; env?: NodeJS.ProcessEnv } = {}): string {
  const [program = "", ...args] = command;
  // Under jest the default environment would lack what a test has set.
  const { env } = process;
  return execFileSync(program, args, { env, encoding: "utf8", stdio: "pipe", maxBuffer: 64 * 1024 ** 2, ...options });
}

/** The absolute path of the first of some programs that is on the PATH. */
function findOnPath(...names: readonly string[]): string | undefined {
  const directories = (process.env["PATH"] ?? "").split(delimiter);
  return names.flatMap((name) => directories.map((directory) => join(directory, name))).find(existsSync);
}

/** QEMU's program for a processor; the package has it under either name, by its version. */
const findQemu = ({ triplet }: Platform): string | undefined => {
  const [processor] = triplet.split("-");
  return findOnPath(`qemu-${processor}-static`, `qemu-${processor}`);
};

/**
 * What stands before a program of a platform to start it on this machine: nothing, or QEMU.
 * @param sysroot where the program finds its loader and libraries, if it is not for this machine's processor
 */
export function emulatorPrefix(platform: Platform, sysroot: string): readonly string[] {
  return platform.native ? [] : [findQemu(platform) ?? "qemu", "-cpu", platform.oldestCpu, "-L", sysroot];
}

/** Debian's packages of the tools that some platforms take and this machine lacks. */
export function missingTools(platforms: readonly Platform[]): string[] {
  return platforms
    .filter(({ native }) => !native)
    .flatMap((platform) => [
      ...(findOnPath(`${platform.triplet}-g++`) === undefined ? [`g++-${platform.triplet.replace("_", "-")}`] : []),
      ...(findQemu(platform) === undefined ? ["qemu-user-static"] : []),
    ]);
}

/** The platforms in a list, once their tools are there; else what is wrong, and the way out. */
export function preparePlatforms(list: string): readonly Platform[] | string {
  const platforms = parsePlatforms(list);
  if (platforms === undefined) {
    return `Unsupported platform "${list || process.arch}". Supported: ${platformNames.join(", ")}`;
  }
  return ensureTools(platforms) ?? platforms;
}

/** Installs what is missing, as root. Otherwise says what is missing and the way out; undefined if all is there. */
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
  run(["apt-get", "update", "-q"], { env });
  run(["apt-get", "install", "-q", "-y", "--no-install-recommends", ...missing], { env });
  return undefined;
}
