/**
 * Records the parts of the machine that a test cluster could change, so that a test run can prove that it changed none:
 * sysctls, packages, kubelet files, network namespaces and cgroups.
 */
import { globSync, lstatSync, readFileSync } from "node:fs";
import { join } from "node:path";

export interface HostState {
  /**
   * Kernel settings by path. Only paths present both before and after the run are compared, because loading a kernel
   * module adds new ones.
   */
  readonly settings: ReadonlyMap<string, string>;
  /** Packages, modules and files that must neither appear nor disappear. */
  readonly inventory: ReadonlySet<string>;
  /**
   * The directories, network namespaces, interfaces and cgroups that tests create, all named berth*. New ones must not
   * be left behind. Old ones may disappear, because a run removes what an interrupted earlier run left.
   */
  readonly temporary: ReadonlySet<string>;
}

const SETTINGS = [
  "proc/sys/{fs,kernel,user,vm}/**",
  "proc/sys/net/{bridge,core,ipv4,netfilter}/*",
  "proc/sys/net/ipv{4,6}/conf/{all,default}/*",
  "sys/module/{nf_*,ip_vs*,overlay}/parameters/*",
  // On cgroup v2, the test cluster enables cgroup controllers in this file, and must disable them when it stops.
  "sys/fs/cgroup/cgroup.subtree_control",
];

/** The kernel or a power manager changes these at any time. */
const VOLATILE = /\/(tainted|perf_event_max_sample_rate|laptop_mode|nmi_watchdog|dirty_\w+)$/;

/** Where a kubelet, containerd and the CNI plugins write by default. */
const NODE_FILES = [
  "var/lib/{cni,containerd,kubelet}",
  "var/lib/kubelet/device-plugins/*.sock",
  "var/log/{containers,pods}",
  "run/{containerd,flannel}",
  "etc/{cni,containerd}",
  "opt/{cni,containerd}",
  "usr/libexec/kubernetes",
];

const TEMPORARY = ["{run,run/netns,var/lib,var/log,sys/class/net,sys/fs/cgroup,sys/fs/cgroup/*}/berth*"];

/** Empty for a file that is absent, or that the kernel refuses to read. */
function read(path: string): string {
  try {
    return readFileSync(path, "utf8").trim();
  } catch {
    return "";
  }
}

function installedPackages(status: string): string[] {
  return status.split("\n\n").flatMap((entry) => {
    const name = /^Package: (.*)/m.exec(entry)?.[1];
    return name !== undefined && /^Status: .* installed$/m.test(entry) ? [`package ${name}`] : [];
  });
}

export function readHostState(root = "/"): HostState {
  const find = (patterns: string[]): string[] =>
    globSync(patterns, { cwd: root })
      .map((path) => `/${path}`)
      .sort();
  const stat = (path: string) => lstatSync(join(root, path), { throwIfNoEntry: false });
  // Settings are regular files with mode 0644. Files with other modes are read-only counters, write-only triggers or
  // secrets.
  const settings = find(SETTINGS).filter((path) => stat(path)?.mode === 0o100644 && !VOLATILE.test(path));
  // A socket that was deleted and created again has lost its listener, although its path is the same.
  const identity = (path: string): string =>
    path.endsWith(".sock") ? `${path} (created ${stat(path)?.mtime.toISOString()})` : path;
  return {
    settings: new Map(settings.map((path) => [path, read(join(root, path))])),
    inventory: new Set([
      ...installedPackages(read(join(root, "var/lib/dpkg/status"))),
      ...find(NODE_FILES).map(identity),
      // br_netfilter is the only kernel module tracked. Unlike the drivers that the kernel loads on demand, it changes
      // how the machine's own bridges behave.
      ...find(["sys/module/br_netfilter"]),
    ]),
    temporary: new Set(find(TEMPORARY)),
  };
}

/** One line for each difference; empty if the machine is as it was. */
export function hostChanges(before: HostState, after: HostState): string[] {
  const onlyIn = (set: ReadonlySet<string>, other: ReadonlySet<string>) => [...set].filter((item) => !other.has(item));
  const settings = [...before.settings].flatMap(([path, old]) => {
    const value = after.settings.get(path) ?? old;
    return value === old ? [] : [`${path} changed from ${old} to ${value}`];
  });
  return [
    ...settings,
    ...onlyIn(before.inventory, after.inventory).map((item) => `${item} was removed`),
    ...onlyIn(after.inventory, before.inventory).map((item) => `${item} was added`),
    ...onlyIn(after.temporary, before.temporary).map((item) => `${item} was left behind`),
  ];
}
