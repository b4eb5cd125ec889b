/**
 * A private mount namespace for each node. Whatever their configuration, the kubelet and containerd write to fixed
 * paths (/var/lib/kubelet, /var/log/containers, /run/containerd) and to sysctls that apply to the whole machine.
 */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { cacheDir, dataDir, nodePaths, runDir } from "../paths.ts";
import { type ProgramSpec, programProcess } from "./programs.ts";
import { shellQuote } from "./run.ts";

const PRIVATE_DIRECTORIES = ["/run", "/var/log", "/var/lib"];

/** The kubelet exits unless it can set these, so it gets ordinary files in their place. */
const KUBELET_SYSCTLS = [
  "kernel/panic",
  "kernel/panic_on_oops",
  "kernel/keys/root_maxbytes",
  "kernel/keys/root_maxkeys",
  "vm/overcommit_memory",
  "vm/panic_on_oom",
];

const keeperName = (node: string): string => `mounts-${node}`;
const privateRoot = (node: string): string => join(nodePaths(node).dir, "root");
const readyPath = (node: string): string => join(privateRoot(node), "ready");

function setupScript(node: string): string {
  const own = (path: string): string => shellQuote(join(privateRoot(node), path));
  const directories = PRIVATE_DIRECTORIES.flatMap((directory) => [
    `mkdir -p ${own(directory)}`,
    ...[runDir, dataDir, cacheDir()]
      .filter((shared) => shared.startsWith(`${directory}/`))
      .flatMap((shared) => [`mkdir -p ${own(shared)}`, `mount -n --bind ${shellQuote(shared)} ${own(shared)}`]),
    `mount -n --rbind ${own(directory)} ${directory}`,
  ]);
  const sysctls = KUBELET_SYSCTLS.map((name) => `/proc/sys/${name}`).flatMap((path) => [
    `mkdir -p ${own(dirname(path))}`,
    `cat ${path} >${own(path)}`,
    `mount -n --bind ${own(path)} ${path}`,
  ]);
  return [
    ...directories,
    // `make install` expects ctr and containerd's socket in their usual places. Of the usual directories for programs,
    // only NixOS's is private to the node.
    "mkdir -p /run/containerd /run/current-system/sw/bin",
    `ln -s ${shellQuote(nodePaths(node).socket)} /run/containerd/containerd.sock`,
    'ln -s "$(command -v ctr)" /run/current-system/sw/bin/ctr',
    // /proc/sys/net belongs to the network namespace, so it stays writable.
    'for path in /proc/sys/* /sys/module; do [ "$path" = /proc/sys/net ] || mount -n -o bind,ro "$path" "$path"; done',
    ...sysctls,
    // The kubelet expects shared mounts. They were made private first, so nothing propagates to the host.
    "mount -n --make-rshared /",
    `touch ${shellQuote(readyPath(node))}`,
    "exec sleep infinity",
  ].join("\n");
}

/** The process that creates a node's mount namespace and keeps it alive while the node's daemons restart. */
export function mountsKeeper(node: { readonly name: string; readonly namespace: string }): ProgramSpec {
  const argv = ["unshare", "--mount", "--propagation", "private", "sh", "-ec", setupScript(node.name)];
  return { name: keeperName(node.name), namespace: node.namespace, argv };
}

export function mountsReady(node: string): boolean {
  return existsSync(readyPath(node));
}

/** The argv that runs a command in a node's mount namespace. BerthError "os" unless that is completely set up. */
export function inNodeMounts(node: string, argv: readonly string[]): string[] {
  const keeper = programProcess(keeperName(node));
  if (keeper === undefined || !mountsReady(node))
    throw new BerthError("os", `node ${node} has no mount namespace; run \`make lab-down\` and start the lab again`);
  return ["nsenter", `--mount=/proc/${keeper.pid}/ns/mnt`, "--", ...argv];
}
