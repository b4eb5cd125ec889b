import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "@jest/globals";
import { longTest } from "../../long-test.ts";
import { run, writeScript } from "../host/run.ts";
import { firstAvailable, type Source } from "./prebuilt.ts";

describe("choosing a source", () => {
  const working = (name: string, cached = false): Source => ({ name, cached, obtain: async () => `/${name}` });
  const broken = (name: string): Source => ({
    name,
    cached: false,
    obtain: () => Promise.reject(new Error("offline")),
  });

  test("takes the first that works and reports why the earlier ones failed", async () => {
    const lines: string[] = [];
    const chosen = await firstAvailable("helm", [broken("a"), working("b"), working("c")], (line) => lines.push(line));
    expect(chosen).toEqual({ path: "/b", source: "b" });
    expect(lines).toEqual(["helm is not available from a: offline"]);
  });

  test("prefers the cache to a download", async () => {
    expect(await firstAvailable("helm", [working("a"), working("b", true)], () => {})).toMatchObject({ source: "b" });
  });

  test("names every failure if none works", async () => {
    await expect(firstAvailable("helm", [broken("a"), broken("b")], () => {})).rejects.toThrow(/from a.*\n.*from b/);
  });
});

describe("Kubernetes from conda-forge", () => {
  /** Has only 1.34, and registers the environment in the home directory as the real one does. */
  const micromamba = `#!/bin/sh -e
    case "$*" in *kubernetes-server=1.34*) ;; *) echo no such package >&2; exit 1;; esac
    while [ "$1" != --prefix ]; do shift; done
    mkdir -p "$2/bin" "$HOME/.conda"
    for name in etcd kubelet kubectl kube-apiserver kube-controller-manager kube-scheduler kube-proxy; do
      ln -s /bin/true "$2/bin/$name"
    done\n`;
  let home: string;

  beforeEach(() => {
    home = mkdtempSync(join(tmpdir(), "berth-conda-"));
    writeScript(join(home, "bin/micromamba"), micromamba);
  });
  afterEach(() => rmSync(home, { recursive: true }));

  /** In a process of its own, because the PATH is read when the modules load. */
  function obtain(version: string | undefined) {
    const script = `import { firstAvailable, prebuiltKubernetes } from "./prebuilt.ts";
      const sources = prebuiltKubernetes(${JSON.stringify(version)}, "v1.36.3", () => {});
      console.log((await firstAvailable("Kubernetes", sources, () => {})).source);`;
    const environment = ["env", "-i", `HOME=${home}`, `PATH=${home}/bin:/usr/bin:/bin`];
    return run([...environment, process.execPath, "--input-type=module", "-e", script], { cwd: import.meta.dirname });
  }

  test("is used when no version is requested, and writes only to the cache", async () => {
    expect(await obtain(undefined)).toMatchObject({ code: 0, stdout: "conda-forge\n" });
    expect(readdirSync(home).sort()).toEqual([".cache", "bin"]);
  });

  longTest("never replaces a requested version, even from the cache", async () => {
    await obtain(undefined);
    expect(await obtain("1.36")).toMatchObject({ code: 1, stderr: expect.stringContaining("no such package") });
    expect(readdirSync(join(home, ".cache/berth/lab"))).toHaveLength(1);
  });
});
