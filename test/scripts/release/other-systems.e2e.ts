/** The "prepare" script of `npm ci`, with a faked process.platform. The CI workflow runs it on the real systems. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "@jest/globals";
import { packageVersion, root } from "../../../scripts/image/names.ts";

const clone = mkdtempSync(join(tmpdir(), "berth-other-system-"));

beforeAll(() => {
  for (const path of [
    "cli",
    "controller",
    "lib",
    "scripts",
    "speaker",
    "test/lab/host",
    "package.json",
    "tsconfig.json",
  ]) {
    cpSync(join(root, path), join(clone, path), { recursive: true });
  }
  symlinkSync(join(root, "node_modules"), join(clone, "node_modules"));
});
afterAll(() => rmSync(clone, { recursive: true }));

describe.each(["darwin", "win32"])("on %s", (platform) => {
  /** Runs Node without a PATH, so that it finds no compiler. */
  function node(...args: readonly string[]): { readonly status: number | null; readonly output: string } {
    const fake = join(clone, "platform.cjs");
    writeFileSync(fake, `Object.defineProperty(process, "platform", { value: "${platform}" });`);
    const env = {
      PATH: "",
      ESBUILD_BINARY_PATH: join(root, `node_modules/@esbuild/linux-${process.arch}/bin/esbuild`),
    };
    const result = spawnSync(process.execPath, ["--require", fake, ...args], { cwd: clone, env, encoding: "utf8" });
    return { status: result.status, output: result.stdout + result.stderr };
  }

  test("npm ci builds a working plugin, and no native code", () => {
    expect(node("scripts/compile-addon.mjs")).toEqual({ status: 0, output: "" });
    expect(node("scripts/package.ts")).toEqual({ status: 0, output: "" });
    expect(readdirSync(join(clone, "build/package")).sort()).toEqual([
      "berth-controller.cjs",
      "berth-speaker.cjs",
      "kubectl-berth.cjs",
    ]);
    expect(node("build/package/kubectl-berth.cjs", "--version")).toEqual({ status: 0, output: `${packageVersion}\n` });
  }, 120_000);

  test("make image refers to Docker", () => {
    expect(node("scripts/image.ts")).toEqual({
      status: 1,
      output: expect.stringContaining("requires Linux. Run: docker build"),
    });
  }, 120_000);
});
