/**
 * Programs of any Debian release, for tests against older and newer versions than the machine's. They come from the
 * machine's own Debian mirror, and run with their release's loader and libraries. Nothing is installed, and no root is
 * needed. The cache never expires, so delete its `debian-sid-*` directories to get newer versions.
 */
import { spawnSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { runOrThrow, shellQuote, writeScript } from "../host/run.ts";
import { cacheDir } from "../paths.ts";
import { cachedDirectory } from "./cache.ts";
import { libraryPath, pathsIn, privateApt } from "./packages.ts";

export type DebianRelease = "bullseye" | "bookworm" | "trixie" | "sid";

const KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg";

/** The URI of Debian's archive in the machine's apt sources. Undefined on other distributions, including Ubuntu. */
export function debianMirror(): string | undefined {
  if (!existsSync(KEYRING)) return undefined;
  const list = ["indextargets", "--no-release-info", "--format", "$(RELEASE) $(REPO_URI)", "Component: main"];
  const sources = spawnSync("apt-get", list, { encoding: "utf8" }).stdout ?? "";
  // Other vendors also name their suites after Debian's releases, but have no suite for updates.
  return /^(?:(?:bullseye|bookworm|trixie|forky|stable|testing)-updates|sid|unstable) (\S+)$/m.exec(sources)?.[1];
}

async function unpack(release: DebianRelease, packages: readonly string[], tree: string, scratch: string) {
  const mirror = debianMirror();
  if (mirror === undefined) throw new BerthError("os", "this machine's apt sources have no Debian mirror");
  const sources = join(scratch, "sources.list");
  writeFileSync(sources, `deb [signed-by=${KEYRING}] ${mirror} ${release} main\n`);
  // Without the list of installed packages, apt also downloads the C library.
  const ignored = ["State::status", "Etc::SourceParts", "Etc::Preferences", "Etc::PreferencesParts"];
  const settings = [`Dir::Etc::SourceList=${sources}`, ...ignored.map((name) => `Dir::${name}=/dev/null`)];
  const apt = [...privateApt(scratch), ...settings.flatMap((setting) => ["-o", setting]), "-o", "Debug::NoLocking=1"];
  const options = { timeoutMs: 600_000 };
  await runOrThrow([...apt, "update", "--error-on=any"], options);
  const download = ["install", "--yes", "--download-only", "--no-install-recommends"];
  await runOrThrow([...apt, ...download, ...packages], options);
  for (const archive of pathsIn(scratch, "archives/*.deb")) await runOrThrow(["dpkg", "-x", archive, tree], options);
}

/**
 * Unpacks a release's packages with all their dependencies into the cache, and returns the root of the tree. apt
 * verifies their signatures. BerthError "os" names the packages if that fails.
 */
export async function releasePackages(release: DebianRelease, packages: readonly string[]): Promise<string> {
  const directory = join(cacheDir(), ["debian", release, ...packages].join("-"));
  try {
    return await cachedDirectory(directory, (tree, scratch) => unpack(release, packages, tree, scratch));
  } catch (thrown) {
    const message = `cannot download ${packages.join(" ")} from Debian ${release}: ${BerthError.from(thrown).message}`;
    throw new BerthError("os", message, { cause: thrown });
  }
}

/** The command prefix that runs a tree's programs with these libraries, and with the tree's loader if it has one. */
export function loaderCommand(tree: string, libraries = libraryPath(tree).split(delimiter)): string[] {
  const [loader] = pathsIn(tree, "{usr/,}lib/*-linux-gnu/ld-linux*.so.?");
  const path = libraries.join(delimiter);
  return loader === undefined ? ["env", `LD_LIBRARY_PATH=${path}`] : [loader, "--library-path", path];
}

/** Like `releasePackages`, but returns a directory for the PATH, with a wrapper for each of the named programs. */
export async function releasePrograms(
  release: DebianRelease,
  packages: readonly string[],
  programs: readonly string[],
): Promise<string> {
  const tree = await releasePackages(release, packages);
  const wrappers = join(tree, "wrappers");
  for (const name of programs) {
    const [program] = pathsIn(tree, `{usr/,}{s,}bin/${name}`);
    if (program === undefined) throw new BerthError("os", `${tree} has no program ${name}`);
    const command = [...loaderCommand(tree), program].map(shellQuote).join(" ");
    writeScript(join(wrappers, name), `#!/bin/sh\nexec ${command} "$@"\n`);
  }
  return wrappers;
}
