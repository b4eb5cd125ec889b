/**
 * Finds out what this machine permits by trying it, since root in a container may lack any capability. Each probe
 * returns undefined, or a phrase that completes "this needs …". The probes leave nothing behind.
 */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { BerthError } from "../../lib/runtime/errors.ts";
import { chooseCgroups } from "./host/cgroups.ts";
import { findProgram, searchPath } from "./host/run.ts";

/** A command prefix. The command becomes PID 1 of new namespaces, and all its processes and mounts end with it. */
export const IN_NEW_NAMESPACES = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child"];
/** The same without privileges. */
export const IN_USER_NAMESPACE = [...IN_NEW_NAMESPACES, "--map-root-user"];

/** Throws BerthError "os" if a probe found something missing. */
export function refuseIfMissing(subject: string, missing: string | undefined): void {
  if (missing !== undefined) throw new BerthError("os", `${subject} needs ${missing}`);
}

function succeeds([program = "", ...args]: readonly string[]): boolean {
  const env = { ...process.env, PATH: searchPath };
  return spawnSync(program, args, { env, stdio: "ignore", timeout: 30_000 }).status === 0;
}

export function missingPlatform(): string | undefined {
  if (process.platform !== "linux") return "Linux";
  return ["unshare", "nsenter", "setpriv", "mount"].every(findProgram) ? undefined : "util-linux";
}

/** Tries to build a network in the temporary network and mount namespaces that `unshare` creates. */
function missingInside(unshare: readonly string[], privilege: string): string | undefined {
  const permits = (script: string): boolean => succeeds([...unshare, "sh", "-ec", script]);
  // Under Ubuntu's AppArmor policy, creating a user namespace succeeds, but using its capabilities fails.
  if (!permits("mount -n -t tmpfs tmpfs /run")) return privilege;
  // If `ip` is missing, the lab downloads it later.
  if (findProgram("ip") !== undefined) {
    if (!permits("mount -n -t tmpfs tmpfs /run; ip netns add probe; ip -n probe link set lo up")) return privilege;
    if (!permits("ip link add type veth; ip link add type bridge")) return "the kernel modules veth and bridge";
  } else if (findProgram("apt-get") === undefined) return "iproute2";
  return permits("echo 1 >/proc/sys/net/ipv4/ip_forward") ? undefined : "a writable /proc/sys (a privileged container)";
}

/** What is missing to create named network namespaces, and interfaces in them. */
export function missingForNetworkNamespaces(): string | undefined {
  const privilege = "root with CAP_SYS_ADMIN and CAP_NET_ADMIN";
  return (
    missingPlatform() ?? (succeeds(["test", "-w", "/run"]) ? missingInside(IN_NEW_NAMESPACES, privilege) : privilege)
  );
}

function missingCgroups(): string | undefined {
  const layout = chooseCgroups(readFileSync("/proc/self/mountinfo", "utf8"));
  if (!layout.ok) return `cgroups (${layout.reason})`;
  const { recordRoot } = layout.value;
  return succeeds(["test", "-w", recordRoot]) ? undefined : `writable cgroups in ${recordRoot}`;
}

/** Since 1.21, Go downloads the newer version that a module requires. */
export function missingGo(): string | undefined {
  const isUsable = succeeds(["sh", "-c", "go version | grep -Eq 'go1[.](2[1-9]|[3-9][0-9])'"]);
  return isUsable ? undefined : "Go 1.26 or newer on the PATH (https://go.dev/doc/install)";
}

/** What is missing to start the lab. */
export function missingForLab(): string | undefined {
  const missing = [missingForNetworkNamespaces() ?? missingCgroups(), missingGo()];
  return missing.filter((phrase) => phrase !== undefined).join(", and ") || undefined;
}

/** What is missing to build a network under IN_USER_NAMESPACE. */
export function missingForUserNamespace(): string | undefined {
  const setting = "apparmor_restrict_unprivileged_userns";
  const isRestricted = succeeds(["grep", "-qx", "1", `/proc/sys/kernel/${setting}`]);
  const remedy = isRestricted ? ` (AppArmor allows them with sysctl kernel.${setting}=0)` : "";
  return missingPlatform() ?? missingInside(IN_USER_NAMESPACE, `unprivileged user namespaces${remedy}`);
}
