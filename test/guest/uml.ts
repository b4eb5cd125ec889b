/**
 * Debian's User Mode Linux: a kernel with VLANs, bonds and IPVS that runs as an ordinary process. The guest mounts the
 * host's root directory read-only, so every program has the same path on both sides.
 *
 * The tests need amd64, root and `make image`, and log to build/test/guest-logs.
 */
import { globSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { BerthError } from "../../lib/runtime/errors.ts";
import { inNamespace, runOrThrow, searchPath, shellQuote, waitFor, writeScript } from "../lab/host/run.ts";
import type { Spawned } from "../lab/network/spawned.ts";
import { libraryPath, unpackedPackages } from "../lab/toolchain/packages.ts";
import { logDir, startDaemon } from "./processes.ts";

const SHELL_PORT = "23";
const SUCCESS = "script succeeded\n";

interface GuestOptions {
  /** The result of `guestPackages`. */
  readonly packages: string;
  /** A temporary directory, which the caller removes. */
  readonly directory: string;
  /** The network namespace with the tap devices. It must be isolated: the guest's shell has no authentication. */
  readonly namespace: string;
  /** They become eth0, eth1 and so on. */
  readonly taps: readonly string[];
  /** The guest's IPv4 address on eth0, in a /24. */
  readonly address: string;
}

/** Unpacks the kernel and the guest's programs into the cache, and returns the root of that tree. */
export function guestPackages(): Promise<string> {
  return unpackedPackages("guest", ["user-mode-linux", "busybox-static", "kmod", "ipset", "iptables"]);
}

/** The path of a program in the tree from `guestPackages`. */
export function packagedProgram(packages: string, name: string): string {
  const [path] = globSync(`{usr/,}{s,}bin/${name}`, { cwd: packages });
  if (path === undefined) throw new BerthError("not-found", `${packages} has no ${name}; delete it and try again`);
  return join(packages, path);
}

/** Writes the guest's init script and the launchers that it needs, and returns the script's path. */
function writeInit({ packages, directory, address }: GuestOptions): string {
  const program = (name: string): string => shellQuote(packagedProgram(packages, name));
  const bin = join(directory, "bin");
  const libraries = `LD_LIBRARY_PATH=${shellQuote(libraryPath(packages))}`;
  const writeLauncher = (name: string, command: string): void =>
    writeScript(join(bin, name), `#!/bin/bash\n${libraries} exec -a ${name} ${command} "$@"\n`);
  symlinkSync(join(packages, "usr/lib/uml"), join(directory, "lib"));
  writeLauncher("modprobe", `${program("kmod")} --config /dev/null --dirname ${shellQuote(directory)}`);
  writeLauncher("ipset", program("ipset"));
  // This kernel has no NAT for nftables.
  for (const name of ["iptables", "ip6tables"])
    for (const suffix of ["", "-save", "-restore"]) writeLauncher(name + suffix, program("xtables-legacy-multi"));
  const init = join(directory, "init");
  writeScript(
    init,
    `#!/bin/sh -e
    export PATH=${shellQuote(`${bin}:/usr/sbin:/usr/bin:${searchPath}`)}
    export XTABLES_LIBDIR="$(echo ${shellQuote(packages)}/usr/lib/*/xtables)"
    mount -n -t proc proc /proc
    mount -n -t sysfs sysfs /sys
    mount -n -t tmpfs tmpfs /run
    command -v modprobe >/proc/sys/kernel/modprobe
    modprobe ipv6
    ip link set lo up
    ip address add ${address}/24 dev eth0
    ip link set eth0 up
    exec ${program("busybox")} nc -ll -p ${SHELL_PORT} -e /bin/sh\n`,
  );
  return init;
}

export class Guest {
  readonly process: Spawned;
  readonly #options: GuestOptions;

  /** Starts the kernel. The caller stops `process`. */
  constructor(options: GuestOptions) {
    this.#options = options;
    const memory = join(options.directory, "memory");
    mkdirSync(memory);
    const cpu = /^Cpus_allowed_list:\s*(\d+)/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1] ?? "0";
    this.process = startDaemon("guest", options.namespace, [
      // The guest's memory is a file in TMPDIR. /dev/shm may be too small for it, or mounted noexec.
      ...["sh", "-ec", 'mount -n -t tmpfs tmpfs "$0"; TMPDIR="$0" setsid --wait "$@"', memory],
      // Every system call of the guest switches between two host processes, which is much faster on one CPU.
      ...["taskset", "--cpu-list", cpu, "nice", "-n", "-10", packagedProgram(options.packages, "linux.uml")],
      ...["mem=1G", `uml_dir=${memory}`, "con=null", "con0=null,fd:1"],
      ...["root=/dev/root", "rootfstype=hostfs", "rootflags=/", "ro", `init=${writeInit(options)}`],
      ...options.taps.map((tap, index) => `eth${index}=tuntap,${tap}`),
    ]);
  }

  /** Waits for the guest's shell. BerthError "os" with the end of the console output if the kernel exits. */
  async booted(): Promise<void> {
    let hasExited = false;
    void this.process.wait().then(() => {
      hasExited = true;
    });
    await waitFor("the guest to boot", async () => hasExited || this.shell("true"), { timeoutMs: 180_000 });
    if (!hasExited) return;
    const output = readFileSync(join(logDir, "guest.log"), "utf8").slice(-3000);
    throw new BerthError("os", `User Mode Linux exited while booting:\n${output}`);
  }

  /** Runs a script in the guest and returns its output. BerthError "os" if one of its commands fails. */
  async shell(script: string): Promise<string> {
    const { packages, namespace, address } = this.#options;
    const connect = inNamespace(namespace, [packagedProgram(packages, "busybox"), "nc", address, SHELL_PORT]);
    const input = `sh -ec ${shellQuote(script)} </dev/null 2>&1 && echo ${SUCCESS}`;
    const output = await runOrThrow(connect, { input, timeoutMs: 120_000 });
    if (!output.endsWith(SUCCESS)) throw new BerthError("os", `the guest failed to run ${script}:\n${output}`);
    return output.slice(0, -SUCCESS.length);
  }

  /** Starts a daemon in the guest. Its output goes to the console, and so to the guest's log. */
  async start(name: string, argv: readonly string[]): Promise<void> {
    await this.shell(`setsid ${argv.map(shellQuote).join(" ")} >/dev/console 2>&1 & echo $! >/run/${name}.pid`);
  }

  async stop(name: string): Promise<void> {
    await this.shell(`kill -KILL "$(cat /run/${name}.pid)"`);
  }
}
