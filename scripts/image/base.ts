/**
 * Builds the base of the image, which changes only with Node and the C library: the runtime, shared libraries, root
 * certificates and user accounts.
 *
 * The libraries are copied from this machine, so another distribution gives a different digest. With glibc before 2.34
 * the image cannot resolve an API server by host name, because DNS is then a separate library that no program lists as
 * a dependency.
 */
import { existsSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { rootCertificates } from "node:tls";
import { installFile, installText } from "./files.ts";
import { root, userId } from "./names.ts";
import type { Platform } from "./platform.ts";
import { installRootCertificates } from "./root-certificates.ts";
import { emulatorPrefix, run } from "./tools.ts";

/** The Debian packages of the shared libraries. Their licences are copied if they are present. */
const libraryPackages = ["libc6", "libgcc-s1", "libstdc++6", "libatomic1", "gcc-12-base", "gcc-14-base"];

/**
 * Writes the base into the platform's root file system. Files are installed as "program" (mode 755) or "data" (644).
 * @param addons Native addons whose shared libraries must be included too.
 */
export function installBase(platform: Platform, addons: readonly string[]): void {
  // `nodeHome` has Node for this platform, `sysroot` has its shared libraries, and `rootFs` becomes the image.
  const { nodeHome, sysroot, rootFs } = platform;
  const node = join(nodeHome, "bin/node");
  installNode(platform, node);
  for (const library of findSharedLibraries(platform, [node, ...addons])) {
    installFile(join(sysroot, library), join(rootFs, library), "program");
  }
  const accounts = `root:x:0:0:root:/:/sbin/nologin\nberth:x:${userId}:${userId}:berth:/:/sbin/nologin\n`;
  installText(accounts, join(rootFs, "etc/passwd"));
  installText(`root:x:0:\nberth:x:${userId}:\n`, join(rootFs, "etc/group"));
  // Resolve names through /etc/hosts and /etc/resolv.conf, which the kubelet provides.
  installText("hosts: files dns\n", join(rootFs, "etc/nsswitch.conf"));
  installRootCertificates(rootCertificates, join(rootFs, "etc/ssl/certs"));
  installFile(join(nodeHome, "LICENSE"), join(rootFs, "licenses/node"), "data");
  installFile(join(root, "LICENSE"), join(rootFs, "licenses/berth"), "data");
  for (const name of libraryPackages) {
    const copyright = join(sysroot, "usr/share/doc", name, "copyright");
    if (existsSync(copyright)) {
      installFile(copyright, join(rootFs, "licenses", name), "data");
    }
  }
}

/**
 * Stripping the symbol table makes Node 33 MB smaller. Addons link against the dynamic symbol table, which is kept. A
 * platform other than this machine's (`native`) needs the cross tool, whose name starts with the GNU target triplet.
 */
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

/** Returns the sorted absolute paths of the programs' shared libraries, including the loader. */
function findSharedLibraries(platform: Platform, programs: readonly string[]): string[] {
  const { loader, sysroot } = platform;
  // This is what ldd(1) does, but ldd only knows the loaders for this machine's architecture. Others run under QEMU.
  const lists = programs.map((program) =>
    run([...emulatorPrefix(platform, sysroot), join(sysroot, loader), "--list", program]),
  );
  return [...new Set([loader, ...lists.flatMap(parseLdd)])].sort();
}

/**
 * Parses library paths from the output of ldd(1) or of a loader's `--list`, excluding the loader itself. Throws if a
 * library was not found, because it would be missing from the image.
 */
export function parseLdd(output: string): string[] {
  const missing = /^\s*(\S+) => not found/m.exec(output);
  if (missing !== null) {
    throw new Error(`shared library ${missing[1]} not found on this machine. The image requires it`);
  }
  return [...output.matchAll(/^\s*[^\s/]+ => (\/\S+) \(0x/gm)].map(([, path = ""]) => path);
}
