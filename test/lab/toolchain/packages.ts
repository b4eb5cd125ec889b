/** Debian packages that the lab and the tests need. They are unpacked into the cache and never installed. */
import { createHash } from "node:crypto";
import { existsSync, globSync, mkdirSync, writeFileSync } from "node:fs";
import { basename, delimiter, join } from "node:path";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { findProgram, run, runOrThrow, searchPath, shellQuote, writeScript } from "../host/run.ts";
import { cacheDir, launchersDir } from "../paths.ts";
import { cachedDirectory } from "./cache.ts";
import type { LogProgress } from "./toolchain.ts";

/** Maps Debian packages to one of their files, given as an absolute path or as a program on the PATH. */
type NeededFiles = Readonly<Record<string, string>>;

/** The programs that the lab runs. */
const labFiles: NeededFiles = {
  containerd: "containerd",
  runc: "runc",
  nftables: "nft",
  iptables: "iptables",
  iproute2: "ip",
  conntrack: "conntrack",
  arping: "arping",
  ndisc6: "ndisc6",
  tcpdump: "tcpdump",
  curl: "curl",
  "iputils-ping": "ping",
  ethtool: "ethtool",
  openssl: "openssl",
};

/** Returns the packages whose file is missing. `exists` is called with absolute paths. */
export function missingPackages(
  directories: readonly string[],
  exists: (path: string) => boolean,
  needed: NeededFiles = labFiles,
): string[] {
  const found = (file: string): boolean =>
    file.startsWith("/") ? exists(file) : directories.some((directory) => exists(join(directory, file)));
  return Object.entries(needed)
    .filter(([, file]) => !found(file))
    .map(([name]) => name);
}

function adviseInstalling(thrown: unknown): never {
  const remedy = "Install them, or your distribution's equivalents, and try again.";
  throw new BerthError("os", `${BerthError.from(thrown).message}\n${remedy}`, { cause: thrown });
}

/** Puts the missing programs on `searchPath`. BerthError "os" names the packages to install if that fails. */
export async function ensurePackages(log: LogProgress, needed: NeededFiles = labFiles): Promise<void> {
  await unpackPrograms(log, missingPackages(searchPath.split(delimiter), existsSync, needed));
}

/** Unpacks packages and puts their programs on `searchPath`. */
export async function unpackPrograms(log: LogProgress, missing: readonly string[]): Promise<void> {
  if (missing.length === 0) return;
  log(`unpacking Debian packages into ${cacheDir()} (nothing is installed): ${missing.join(" ")}`);
  writeLaunchers(await unpackedPackages("programs", missing).catch(adviseInstalling));
}

/** The directory of the CNI plugins: the machine's own, or else Debian's in the cache. */
export async function cniPlugins(log: LogProgress): Promise<string> {
  const complete = (directory: string): boolean =>
    ["bridge", "host-local", "loopback", "tuning"].every((plugin) => existsSync(join(directory, plugin)));
  const directory =
    ["/usr/lib/cni", "/usr/libexec/cni", "/opt/cni/bin"].find(complete) ??
    join(await unpackedPackages("containernetworking-plugins").catch(adviseInstalling), "usr/lib/cni");
  log(`CNI plugins from ${directory}`);
  return directory;
}

export function pathsIn(tree: string, pattern: string): string[] {
  return globSync(pattern, { cwd: tree }).map((path) => join(tree, path));
}

/** LD_LIBRARY_PATH for the programs of an unpacked tree. */
export function libraryPath(tree: string): string {
  return pathsIn(tree, "{usr/,}lib/*-linux-gnu").join(delimiter);
}

/** Programs that look for their modules, fonts or libraries at fixed paths. */
const NOT_RELOCATABLE = /^(zsh|fish|chromium.*|.*-linux-gnu-(gcc|g\+\+))$/;

/** A command prefix that shows a tree's files as if they were installed, in a private mount namespace. Needs root. */
function overlaid(tree: string): string[] {
  const mounts = ["/usr", "/etc"]
    .filter((path) => existsSync(join(tree, path)))
    .map((path) => `mount -n -t overlay -o "lowerdir=${path}:$0${path}" overlay ${path}`);
  // fontconfig would store its index of the unpacked fonts in /var/cache.
  if (!tree.startsWith("/var/cache/")) mounts.push("mount -n -t tmpfs tmpfs /var/cache");
  const script = [...mounts, 'exec "$@"'].join("; ");
  return ["unshare", "--mount", "sh", "-ec", script, tree];
}

/** Writes a script that runs a program of an unpacked tree. It makes up for the package's installation scripts. */
export function writeLauncher(launcher: string, tree: string, program: string): void {
  const variables = {
    LD_LIBRARY_PATH: libraryPath(tree),
    XTABLES_LIBDIR: pathsIn(tree, "usr/lib/*/xtables").join(delimiter),
  };
  const exports = Object.entries(variables)
    .filter(([, value]) => value !== "")
    .map(([name, value]) => `export ${name}=${shellQuote(value)}\n`);
  const name = basename(program);
  // tcpdump would switch to a user that does not exist.
  const flags = name === "tcpdump" ? ["-Z", "root"] : [];
  const command = [...(NOT_RELOCATABLE.test(name) ? overlaid(tree) : []), program, ...flags];
  writeScript(launcher, `#!/bin/sh\n${exports.join("")}exec ${command.map(shellQuote).join(" ")} "$@"\n`);
}

/** Puts every program of a tree on `searchPath`. */
function writeLaunchers(tree: string): void {
  for (const program of pathsIn(tree, "{usr/,}{s,}bin/*")) {
    const name = basename(program);
    // Debian's default alternative for iptables is iptables-nft.
    for (const alias of new Set([name, name.replace("tables-nft", "tables")]))
      writeLauncher(join(launchersDir(), alias), tree, program);
  }
}

/** An apt-get command with its own package lists, and without the hooks that would update the machine's catalogues. */
export function privateApt(directory: string): string[] {
  for (const part of ["lists/partial", "archives/partial"]) mkdirSync(join(directory, part), { recursive: true });
  const settings = [
    "#clear APT::Update;",
    "#clear AptCli::Hooks;",
    `Dir::State::Lists "${directory}/lists";`,
    `Dir::Cache "${directory}";`,
    'Dir::Cache::pkgcache "pkgcache.bin";',
    `Dir::Log "${directory}";`,
    'APT::Sandbox::User "root";',
    'Acquire::Languages "none";',
    'Acquire::IndexTargets::deb::DEP-11::DefaultEnabled "false";',
  ];
  const config = join(directory, "apt.conf");
  writeFileSync(config, `${settings.join("\n")}\n`);
  return ["apt-get", "-q", "--config-file", config];
}

async function unpack(packages: readonly string[], tree: string, scratch: string): Promise<void> {
  if (findProgram("apt-get") === undefined) throw new BerthError("os", "this machine has no apt-get");
  const apt = privateApt(scratch);
  const options = { cwd: scratch, timeoutMs: 600_000 };
  // This fails if any source is broken. The next command shows whether the others have the packages.
  await run([...apt, "update"], options);
  const plan = await runOrThrow([...apt, "install", "--simulate", "--no-install-recommends", ...packages], options);
  // A line with an installed version in brackets is an upgrade. A newer C library would not suit the machine's loader.
  const dependencies = plan.match(/(?<=^Inst )\S+(?= \()/gm) ?? [];
  await runOrThrow([...apt, "download", ...new Set([...packages, ...dependencies])], options);
  for (const archive of pathsIn(scratch, "*.deb")) await runOrThrow(["dpkg", "-x", archive, tree], options);
}

/**
 * Unpacks Debian packages into the cache, with the dependencies that the machine lacks, and returns the root of the
 * tree. Downloads them once and needs no root. BerthError "os" names the packages if that fails.
 */
export async function unpackedPackages(name: string, packages: readonly string[] = [name]): Promise<string> {
  const names = packages.join(" ");
  const directory = join(cacheDir(), `${name}-${createHash("sha256").update(names).digest("hex").slice(0, 8)}`);
  try {
    return await cachedDirectory(directory, (tree, scratch) => unpack(packages, tree, scratch));
  } catch (thrown) {
    const reason = BerthError.from(thrown).message;
    throw new BerthError("os", `cannot download the Debian packages ${names}: ${reason}`, { cause: thrown });
  }
}
