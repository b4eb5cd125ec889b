import { fail, ok, type Result } from "../../../lib/runtime/result.ts";

/** How this machine mounts its cgroups: v1 (with or without v2 alongside), or v2 only. */
export interface CgroupLayout {
  readonly version: 1 | 2;
  /** The hierarchy in which the lab tracks its processes. Any process in the lab's cgroup there belongs to the lab. */
  readonly recordRoot: string;
  /** Every hierarchy in which the container runtime may leave groups behind. */
  readonly roots: readonly string[];
}

/** The lab's group, below the root of each hierarchy. */
export const labGroup = "berth-lab";
/**
 * The cgroup of the lab's programs. It is a leaf, because v2 allows no process in a cgroup whose children have
 * controllers.
 */
export const programsGroup = `${labGroup}/programs`;

interface Mount {
  readonly path: string;
  readonly type: string;
  readonly options: readonly string[];
}

/** Parses /proc/PID/mountinfo (proc_pid_mountinfo(5)), decoding the octal escapes in paths. */
function parseMounts(mountinfo: string): Mount[] {
  return mountinfo.split("\n").flatMap((line) => {
    const [before, after] = line.split(" - ");
    const path = before?.split(" ")[4];
    const [type, , options] = after?.split(" ") ?? [];
    if (path === undefined || type === undefined) return [];
    return [{ path: unescapePath(path), type, options: options?.split(",") ?? [] }];
  });
}

function unescapePath(path: string): string {
  return path.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}

/** Chooses the layout from the text of /proc/self/mountinfo; pure. */
export function chooseCgroups(mountinfo: string): Result<CgroupLayout> {
  const mounts = parseMounts(mountinfo);
  const unified = mounts.find((mount) => mount.type === "cgroup2");
  const legacy = mounts.filter((mount) => mount.type === "cgroup");
  const pids = legacy.find((mount) => mount.options.includes("pids"));
  // Alongside v1, the unified hierarchy has no controllers, so the kubelet and runc use v1.
  if (legacy.some((mount) => mount.options.includes("memory"))) {
    if (pids === undefined)
      return fail("cgroup version 1 is mounted without its pids controller, which the kubelet needs");
    const roots = [...legacy.map((mount) => mount.path), ...(unified === undefined ? [] : [unified.path])];
    return ok({ version: 1, recordRoot: pids.path, roots });
  }
  if (unified === undefined) return fail("no cgroup file system is mounted");
  return ok({ version: 2, recordRoot: unified.path, roots: [unified.path] });
}

/**
 * Returns the mount points in `mountinfo` that are below one of `parents`, deepest first, which is the order for
 * unmounting.
 */
export function mountsBelow(mountinfo: string, parents: readonly string[]): string[] {
  return parseMounts(mountinfo)
    .map((mount) => mount.path)
    .filter((path) => parents.some((parent) => path.startsWith(`${parent}/`)))
    .reverse();
}
