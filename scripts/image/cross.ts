/**
 * Prepares what a cross-architecture image needs, in build/image/ARCHITECTURE: Node and the addon of koffi (a foreign
 * function library) from npm, a cross-compiled raw-socket addon, and shared libraries from Debian packages. These are
 * fetched once per version of package-lock.json. The libraries that come with the cross compiler would be simpler to
 * use, but get no security updates. Delete the directory to fetch Debian's latest libraries.
 */
import { createHash } from "node:crypto";
import { cpSync, existsSync, globSync, mkdirSync, readFileSync, readlinkSync, rmSync, writeFileSync } from "node:fs";
import { isAbsolute, join } from "node:path";
import { hashLockFile, unpackPackages } from "./debian.ts";
import { root } from "./names.ts";
import type { Platform } from "./platform.ts";
import { run } from "./tools.ts";

const libraryPackages = ["libc6", "libgcc-s1", "libstdc++6", "libatomic1"];

interface Lock {
  readonly packages: Readonly<Record<string, { readonly version: string; readonly integrity?: string }>>;
}

/** Fetches and builds the platform's dependencies. Does nothing for this machine's own (`native`) platform. */
export function prepareCrossBuild(platform: Platform): void {
  if (platform.native) return;
  const lock = readFileSync(join(root, "package-lock.json"), "utf8");
  const stamp = join(platform.directory, "complete");
  const lockHash = hashLockFile();
  if (existsSync(stamp) && readFileSync(stamp, "utf8") === lockHash) return;
  console.log(`Fetching dependencies for linux/${platform.architecture}`);
  // nft.ts has its own stamp.
  for (const entry of globSync("*", { cwd: platform.directory, exclude: ["nft"] }))
    rmSync(join(platform.directory, entry), { recursive: true });
  const { packages } = JSON.parse(lock) as Lock;
  fetchPackage(platform, `node-linux-${platform.nodeArch}`, packages["node_modules/node"]?.version);
  const koffi = `@koromix/koffi-linux-${platform.nodeArch}`;
  const { version, integrity } = packages[`node_modules/${koffi}`] ?? {};
  fetchPackage(platform, koffi, version, integrity);
  compileAddon(platform, "raw-socket");
  writeFileSync(
    join(platform.directory, "libraries"),
    unpackPackages(platform.architecture, libraryPackages, platform.sysroot),
  );
  relinkLoader(platform);
  writeFileSync(stamp, lockHash);
}

/**
 * Lists the Debian packages that provide the platform's shared libraries. Each line has the name (with its architecture
 * if installed on this machine), a tab and the version.
 */
export function listLibraryPackages({ directory, native }: Platform): string {
  return native
    ? run(["dpkg-query", "--show", ...libraryPackages])
    : readFileSync(join(directory, "libraries"), "utf8");
}

/** Downloads and unpacks an npm package that npm would not install here, because it is for another architecture. */
function fetchPackage({ directory }: Platform, name: string, version: string | undefined, integrity?: string): void {
  const target = join(directory, "node_modules", name);
  mkdirSync(target, { recursive: true });
  run(["npm", "pack", `${name}@${version}`], { cwd: target });
  for (const archive of globSync("*.tgz", { cwd: target })) {
    const path = join(target, archive);
    const actualIntegrity = `sha512-${createHash("sha512").update(readFileSync(path)).digest("base64")}`;
    if (integrity !== undefined && integrity !== actualIntegrity) {
      throw new Error(
        `integrity check failed for ${name}@${version}: got ${actualIntegrity}, but package-lock.json expects ${integrity}`,
      );
    }
    run(["tar", "--extract", "--strip-components=1", "--file", archive], { cwd: target });
    rmSync(path);
  }
}

/**
 * Cross-compiles the addon with npm's own node-gyp, as scripts/compile-addon.mjs does for this machine. `nodeHome` is
 * the directory of the target platform's Node package, and `triplet` is the prefix of the GNU cross tools.
 */
function compileAddon({ directory, nodeArch, nodeHome, triplet }: Platform, name: string): void {
  const copy = join(directory, "node_modules", name);
  cpSync(join(root, "node_modules", name), copy, { recursive: true });
  const [, gyp = ""] = /^npm_config_node_gyp=(.*)$/m.exec(run(["npm", "run", "env"], { cwd: root })) ?? [];
  const tools = { CC: `${triplet}-gcc`, CXX: `${triplet}-g++`, AR: `${triplet}-ar` };
  run([process.execPath, gyp, "rebuild", `--arch=${nodeArch}`, "--loglevel=warn"], {
    cwd: copy,
    env: { ...process.env, ...tools, npm_config_nodedir: nodeHome },
  });
}

/** Debian 12's amd64 loader is an absolute symlink, which would lead out of the sysroot to a file that arm64 lacks. */
function relinkLoader({ loader, sysroot }: Platform): void {
  const link = join(sysroot, loader);
  const target = readlinkSync(link);
  if (isAbsolute(target)) run(["ln", "--symbolic", "--relative", "--force", join(sysroot, target), link]);
}
