/** Debian's Buildah and Podman with a private image store, which holds a stand-in for the Dockerfile's base image. */
import { cpSync, mkdirSync, realpathSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { findProgram, runOrThrow, searchPath, shellQuote, writeScript } from "../../lab/host/run.ts";
import { cacheDir } from "../../lab/paths.ts";
import { cachedDirectory } from "../../lab/toolchain/cache.ts";
import { debianMirror } from "../../lab/toolchain/debian-release.ts";
import { unpackedPackages } from "../../lab/toolchain/packages.ts";

const BASE_IMAGE = "docker.io/library/node:26-bookworm-slim";
const CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt";
const slow = { timeoutMs: 600_000 };

/** A minimal Debian 12 with Node and npm, like the real base image, so that the tests need no container registry. */
function baseFiles(tree: string): Promise<string> {
  return cachedDirectory(join(cacheDir(), `node-${process.versions.node}-bookworm`), async (files) => {
    const flags = ["--mode=root", "--variant=apt", "--skip=chroot/mount", "--include=libatomic1"];
    await runOrThrow([join(tree, "usr/bin/mmdebstrap"), ...flags, "bookworm", files, debianMirror() ?? ""], slow);
    cpSync(process.execPath, join(files, "usr/local/bin/node"));
    const npm = "/usr/local/lib/node_modules/npm";
    cpSync(join(realpathSync(findProgram("npm") ?? "npm"), "../.."), join(files, npm), { recursive: true });
    symlinkSync(join(npm, "bin/npm-cli.js"), join(files, "usr/local/bin/npm"));
  });
}

/** Writes the configuration into `home`, and returns the variables that select it. */
function configure(home: string): Record<string, string> {
  const directory = join(home, ".config/containers");
  mkdirSync(directory, { recursive: true });
  const write = (name: string, ...lines: readonly string[]): string => {
    writeFileSync(join(directory, name), `${lines.join("\n")}\n`);
    return join(directory, name);
  };
  write("policy.json", '{ "default": [{ "type": "insecureAcceptAnything" }] }');
  const store = ["[storage]", 'driver="overlay"', `graphroot="${home}/store"`, `runroot="${home}/run"`];
  const settings = [
    ...["[containers]", 'netns="host"', 'cgroups="disabled"', "default_ulimits=[]"],
    ...["[network]", 'network_backend="cni"', `network_config_dir="${home}/networks"`],
    ...["[engine]", 'cgroup_manager="cgroupfs"', 'events_logger="none"', 'lock_type="file"', `tmp_dir="${home}/tmp"`],
  ];
  return {
    HOME: home,
    PATH: searchPath,
    CONTAINERS_STORAGE_CONF: write("storage.conf", ...store),
    CONTAINERS_CONF: write("containers.conf", ...settings),
    // This creates no cgroup, bridge or firewall rule on the machine.
    BUILDAH_ISOLATION: "chroot",
  };
}

/** Returns the paths of the two programs, which keep all their state in `home`. Needs root. */
export async function setUpEngines(home: string): Promise<{ readonly buildah: string; readonly podman: string }> {
  const tree = await unpackedPackages("container-engines", ["buildah", "podman", "crun", "mmdebstrap"]);
  const exports = Object.entries(configure(home)).map(([name, value]) => `export ${name}=${shellQuote(value)}\n`);
  const isolate = [
    // The build installs QEMU, which must not register itself with the kernel.
    "mount -n -o remount,bind,ro /proc",
    // Buildah restarts itself without LD_LIBRARY_PATH.
    `mount -n -t overlay -o "lowerdir=/usr:${tree}/usr" overlay /usr`,
    // Both programs have caches at fixed paths.
    ...["/var/lib", "/var/cache"].map((path) => `mount -n -t tmpfs tmpfs ${path}`),
    'exec "$0" "$@"',
  ].join("; ");
  const launcher = (name: string): string => {
    writeScript(
      join(home, name),
      `#!/bin/sh\n${exports.join("")}exec unshare --mount sh -ec '${isolate}' ${name} "$@"\n`,
    );
    return join(home, name);
  };
  const buildah = launcher("buildah");
  const registry = (await runOrThrow(["npm", "config", "get", "registry"])).trim();
  for (const args of [
    ["from", "--name=base", "scratch"],
    ["copy", "base", await baseFiles(tree), "/"],
    // The machine may reach npm's packages only through a mirror.
    ["copy", "base", CERTIFICATES, "/mirror.crt"],
    ["config", "--env=NODE_EXTRA_CA_CERTS=/mirror.crt", `--env=npm_config_registry=${registry}`, "base"],
    ["commit", "--rm", "base", BASE_IMAGE],
  ])
    await runOrThrow([buildah, ...args], slow);
  return { buildah, podman: launcher("podman") };
}
