/**
 * The part of the image that changes with Node and the C library only: runtime, libraries, accounts.
 *
 * The libraries are this machine's, so another distribution gives another digest. With a C library before 2.34 the image finds no API server
 * that is configured by name: there DNS is a library of its own, which no program lists.
 */
import { existsSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { installFile, installText } from "./files.ts";
import { root, userId } from "./names.ts";
import type { Platform } from "./platform.ts";
import { emulatorPrefix, run } from "./tools.ts";

/** Debian's packages of the libraries below; their licences go along where they are found. */
const libraryPackages = ["libc6", "libgcc-s1", "libstdc++6", "libatomic1", "gcc-12-base", "gcc-14-base"];

/**
 * Lays the base into the root tree of a platform.
 * @param addons native addons whose libraries must be there too
 */
export function installBase(platform: Platform, addons: readonly string[]): void {
  const { nodeHome, sysroot, rootFs } = platform;
  const node = join(nodeHome, "bin/node");
  installNode(platform, node);
  for (const library of findSharedLibraries(platform, [node, ...addons])) {
    installFile(join(sysroot, library), join(rootFs, library), "program");
  }
  const accounts = `root:x:0:0:root:/:/sbin/nologin\nberth:x:${userId}:${userId}:berth:/:/sbin/nologin\n`;
  installText(accounts, join(rootFs, "etc/passwd"));
  installText(`root:x:0:\nberth:x:${userId}:\n`, join(rootFs, "etc/group"));
  // The C library looks names up as the cluster says (/etc/hosts and /etc/resolv.conf come from the kubelet).
  installText("hosts: files dns\n", join(rootFs, "etc/nsswitch.conf"));
  installFile(join(nodeHome, "LICENSE"), join(rootFs, "licenses/node"), "data");
  installFile(join(root, "LICENSE"), join(rootFs, "licenses/berth"), "data");
  for (const name of libraryPackages) {
    const copyright = join(sysroot, "usr/share/doc", name, "copyright");
    if (existsSync(copyright)) {
      installFile(copyright, join(rootFs, "licenses", name), "data");
    }
  }
}

/** Without its symbol table Node is 33 MB smaller; what addons link to is in the dynamic one, which stays. */
function installNode({ native, rootFs, triplet }: Platform, node: string): void {
  const tempDirectory = mkdtempSync(join(tmpdir(), "berth-image-"));
  const stripped = join(tempDirectory, "node");
  try {
    run([native ? "strip" : `${triplet}-strip`, "-o", stripped, node]);
  } catch {
    console.log("Could not run strip (package binutils). The image will include Node's symbol table.");
  }
  const isSmaller = existsSync(stripped) && statSync(stripped).size < statSync(node).size;
  installFile(isSmaller ? stripped : node, join(rootFs, "usr/local/bin/node"), "program");
  rmSync(tempDirectory, { recursive: true });
}

/** The shared libraries of some programs, the loader included, as absolute paths in a fixed order. */
function findSharedLibraries(platform: Platform, programs: readonly string[]): string[] {
  const { loader, sysroot } = platform;
  // This is what ldd(1) does, which knows the loaders of this machine's processor only.
  const lists = programs.map((program) =>
    run([...emulatorPrefix(platform, sysroot), join(sysroot, loader), "--list", program]),
  );
  return [...new Set([loader, ...lists.flatMap(parseLdd)])].sort();
}

/**
 * The libraries in the output of ldd(1), which is that of a loader asked to list them; without the loader itself. One that is missing here would
 * be missing in the image: an error.
 */
export function parseLdd(output: string): string[] {
  const missing = /^\s*(\S+) => not found/m.exec(output);
  if (missing !== null) {
    throw new Error(`shared library ${missing[1]} not found on this machine. The image requires it`);
  }
  return [...output.matchAll(/^\s*[^\s/]+ => (\/\S+) \(0x/gm)].map(([, path = ""]) => path);
}
