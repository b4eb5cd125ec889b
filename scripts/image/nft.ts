/**
 * Puts Debian's `nft` program into the image, with its shared libraries. Their licences go to /licenses, a release's
 * SBOM lists the package versions, and Debian publishes their source.
 */
import { existsSync, globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { BerthError } from "../../lib/runtime/errors.ts";
import { parseLdd } from "./base.ts";
import { hashLockFile, unpackPackages } from "./debian.ts";
import { installFile } from "./files.ts";
import type { Platform } from "./platform.ts";
import { emulatorPrefix, run } from "./tools.ts";

const IMAGE_PATH = "usr/local/bin/nft";
/** The image has these from base.ts already. */
const BASE_PACKAGE = /^(libc6|libgcc-s1|gcc-\d+-base)\b/;

const directoryOf = ({ directory }: Platform): string => join(directory, "nft");
const sysrootOf = (platform: Platform): string => join(directoryOf(platform), "system");

/**
 * Call it after `installBase`. On a machine that cannot download Debian packages, the image for its own platform is
 * built without nft, since only optional features need it.
 */
export function installNft(platform: Platform): void {
  const { rootFs, triplet, loader } = platform;
  const sysroot = sysrootOf(platform);
  try {
    fetchNft(platform);
  } catch (error) {
    if (!platform.native) throw error;
    const effect = "avoidDeadNodes, keepConnections and answerPing will not work with this image";
    console.log(`${effect}, because it lacks nft: ${BerthError.from(error).message}`);
    return;
  }
  const program = join(sysroot, "usr/sbin/nft");
  const libraries = join("lib", triplet);
  const list = [join(platform.sysroot, loader), "--library-path", join(sysroot, libraries), "--list", program];
  for (const library of parseLdd(run([...emulatorPrefix(platform, platform.sysroot), ...list]))) {
    const target = join(rootFs, libraries, basename(library));
    if (!existsSync(target)) installFile(library, target, "program");
  }
  installFile(program, join(rootFs, IMAGE_PATH), "program");
  for (const line of listNftPackages(platform).trim().split("\n")) {
    const [name = ""] = line.split(/[:\t]/);
    installFile(join(sysroot, "usr/share/doc", name, "copyright"), join(rootFs, "licenses", name), "data");
  }
  // Debian's copyright files refer to these for the full texts.
  for (const text of globSync("/usr/share/common-licenses/{GPL-[23],LGPL-{2,2.1,3}}"))
    installFile(text, join(rootFs, "licenses/common-licenses", basename(text)), "data");
}

/** One line per package, with its name, a tab and its version. Throws if nft was not downloaded. */
export function listNftPackages(platform: Platform): string {
  const path = join(directoryOf(platform), "packages");
  if (!existsSync(path))
    throw new Error("the image lacks nft. Build it on Debian or Ubuntu, with access to its packages");
  return readFileSync(path, "utf8");
}

/** Downloads once per version of package-lock.json. Throws if apt cannot provide nft. */
export function fetchNft(platform: Platform): void {
  const directory = directoryOf(platform);
  const stamp = join(directory, "complete");
  if (existsSync(stamp) && readFileSync(stamp, "utf8") === hashLockFile()) return;
  rmSync(directory, { recursive: true, force: true });
  const lines = unpackPackages(platform.architecture, ["nftables"], sysrootOf(platform)).split(/^/m);
  writeFileSync(join(directory, "packages"), lines.filter((line) => !BASE_PACKAGE.test(line)).join(""));
  writeFileSync(stamp, hashLockFile());
}
