/** Downloads and unpacks Debian packages without installing them. */
import { createHash } from "node:crypto";
import { globSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { BerthError } from "../../lib/runtime/errors.ts";
import { root } from "./names.ts";
import { aptErrors, findOnPath, run, updatePackageLists } from "./tools.ts";

/** Downloads are repeated when this changes. */
export function hashLockFile(): string {
  return createHash("sha256")
    .update(readFileSync(join(root, "package-lock.json")))
    .digest("hex");
}

/**
 * Unpacks the packages and their dependencies into `sysroot`, and returns a line for each with its name, a tab and its
 * version. apt-get uses a private state directory, so this needs no root and adds no architecture to this machine.
 */
export function unpackPackages(architecture: string, packages: readonly string[], sysroot: string): string {
  if (findOnPath("apt-get") === undefined) throw new BerthError("os", "this machine has no apt-get");
  const apt = join(dirname(sysroot), "apt");
  for (const part of ["state/lists/partial", "cache/archives/partial"]) mkdirSync(join(apt, part), { recursive: true });
  writeFileSync(join(apt, "status"), "");
  const settings = {
    "APT::Architecture": architecture,
    "APT::Architectures": architecture,
    "APT::Sandbox::User": "root",
    "Acquire::Languages": "none",
    "Dir::Cache": join(apt, "cache"),
    "Dir::State": join(apt, "state"),
    "Dir::State::status": join(apt, "status"),
  };
  const options = Object.entries(settings).flatMap(([name, value]) => ["-o", `${name}=${value}`]);
  updatePackageLists(options);
  try {
    run(["apt-get", ...options, "install", "-q", "-y", "--no-install-recommends", "--download-only", ...packages]);
  } catch (cause) {
    const problem = `apt-get cannot download ${packages.join(" ")} for ${architecture} (${aptErrors(cause)})`;
    const remedy = "Check the sources in /etc/apt. Ubuntu has a separate one for arm64";
    throw new BerthError("os", `${problem}. ${remedy}`, { cause });
  }
  createMergedUsr(sysroot);
  const archives = globSync(join(apt, "cache/archives/*.deb")).sort();
  const list = archives.map((archive) => run(["dpkg-deb", "--show", archive])).join("");
  for (const archive of archives) {
    const files = join(apt, "files.tar");
    run(["sh", "-c", 'dpkg-deb --fsys-tarfile "$1" > "$2"', "sh", archive, files]);
    run(["tar", "--extract", "--keep-directory-symlink", "--directory", sysroot, "--file", files]);
  }
  rmSync(apt, { recursive: true });
  return list;
}

/** Links /lib to /usr/lib as Debian has done since version 12, so that packages may use either path. */
function createMergedUsr(sysroot: string): void {
  for (const name of ["lib", "lib64"]) {
    mkdirSync(join(sysroot, "usr", name), { recursive: true });
    symlinkSync(join("usr", name), join(sysroot, name));
  }
}
