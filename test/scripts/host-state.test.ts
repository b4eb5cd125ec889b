import { chmodSync, mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "@jest/globals";
import { type HostState, hostChanges, readHostState } from "../../scripts/testing/host-state.ts";

describe("comparing the host before and after", () => {
  const socket = "var/lib/kubelet/device-plugins/kubelet.sock";
  let root: string;
  let before: HostState;

  function write(path: string, text = ""): void {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
    chmodSync(join(root, path), 0o644);
  }
  const changes = (): string[] => hostChanges(before, readHostState(root));

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "berth-host-"));
    for (const path of ["proc/sys/kernel/panic", "proc/sys/kernel/tainted", "run/netns/berth-old", socket])
      write(path, "0\n");
    utimesSync(join(root, socket), 0, 0);
    before = readHostState(root);
  });
  afterEach(() => rmSync(root, { recursive: true }));

  test.each([
    ["proc/sys/kernel/panic", "10\n", "/proc/sys/kernel/panic changed from 0 to 10"],
    ["var/lib/dpkg/status", "Package: zsh\nStatus: install ok installed\n", "package zsh was added"],
    ["sys/module/br_netfilter/refcnt", "", "/sys/module/br_netfilter was added"],
    ["var/log/pods/web", "", "/var/log/pods was added"],
    ["run/netns/berth-n1", "", "/run/netns/berth-n1 was left behind"],
    ["sys/fs/cgroup/pids/berth-lab/tasks", "", "/sys/fs/cgroup/pids/berth-lab was left behind"],
  ])("reports a write to %s", (path, text, expected) => {
    write(path, text);
    expect(changes()).toEqual([expected]);
  });

  test.each(["", "memory pids"])("reports a cgroup v2 controller that was left enabled in addition to '%s'", (old) => {
    const path = "sys/fs/cgroup/cgroup.subtree_control";
    const enabled = `cpuset ${old}`.trim();
    write(path, `${old}\n`);
    before = readHostState(root);
    expect(changes()).toEqual([]);
    write(path, `${enabled}\n`);
    expect(changes()).toEqual([`/${path} changed from ${old} to ${enabled}`]);
  });

  test("reports a kubelet's socket that was replaced", () => {
    rmSync(join(root, socket));
    write(socket);
    expect(changes()).toContain(`/${socket} (created 1970-01-01T00:00:00.000Z) was removed`);
  });

  test("ignores volatile values, a new module's settings and the removal of an old lab", () => {
    write("proc/sys/kernel/tainted", "512");
    write("proc/sys/net/netfilter/nf_conntrack_max", "65536");
    rmSync(join(root, "run/netns/berth-old"));
    expect(changes()).toEqual([]);
  });
});
