import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "@jest/globals";
import { enableControllers, restoreControllers } from "./cgroup-controllers.ts";
import { labGroup } from "./cgroups.ts";

describe("cgroup v2 controllers", () => {
  let root: string;
  let backup: string;
  const control = (group = ""): string => join(root, group, "cgroup.subtree_control");

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "berth-cgroup-"));
    backup = join(root, "backup");
    mkdirSync(join(root, labGroup));
    writeFileSync(join(root, "cgroup.controllers"), "cpu memory pids rdma\n");
    writeFileSync(control(), "memory pids\n");
  });
  afterEach(() => rmSync(root, { recursive: true }));

  test("enables the controllers that the kubelet uses and the kernel has for the nodes' cgroups", () => {
    enableControllers(root, backup);
    for (const group of ["", labGroup]) expect(readFileSync(control(group), "utf8")).toBe("+cpu +memory +pids");
  });

  test("afterwards disables only the controllers that it added", () => {
    enableControllers(root, backup);
    writeFileSync(control(), "cpu memory pids\n");
    restoreControllers(root, backup);
    expect(readFileSync(control(), "utf8")).toBe("-cpu");
  });

  test("disables nothing if no lab ran", () => {
    restoreControllers(root, backup);
    expect(readFileSync(control(), "utf8")).toBe("memory pids\n");
  });
});
