/** Runs the Makefile with `make -n` in a directory of its own, so that nothing is installed. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "@jest/globals";
import { root } from "../../scripts/image/names.ts";

let cwd: string;
beforeEach(() => {
  cwd = mkdtempSync(join(tmpdir(), "berth-make-"));
  mkdirSync(join(cwd, "node_modules"));
  for (const path of ["Makefile", "package-lock.json", "scripts/mark-installed.mjs"])
    cpSync(join(root, path), join(cwd, path));
});
afterEach(() => rmSync(cwd, { recursive: true }));

const make = (...args: readonly string[]) =>
  spawnSync("make", ["-n", ...args], { cwd, env: { PATH: process.env["PATH"] }, encoding: "utf8" });

test.each(["10.0.0.64 - 10.0.0.75", "10.0.0.64, 10.0.0.75"])("POOL=%s needs quotes, or nothing runs", (pool) => {
  expect(make("install", ...`POOL=${pool}`.split(" "))).toMatchObject({
    status: 2,
    stdout: "",
    stderr: expect.stringMatching(/"10\.0\.0\.75" is not a target.*Quote/),
  });
  expect(make("install", `POOL=${pool}`)).toMatchObject({ status: 0, stdout: expect.stringContaining("install.ts") });
});

test.each([
  [{ npm_command: "install" }, false],
  [{ npm_command: "ci" }, false],
  [{ npm_command: "pack" }, true],
  [{ npm_command: "install", npm_config_global: "true" }, true],
])("after npm has run with %j, whether make runs npm ci is %s", (env, runsNpm) => {
  expect(spawnSync(process.execPath, ["scripts/mark-installed.mjs"], { cwd, env }).status).toBe(0);
  expect(make("deps").stdout.includes("npm ci")).toBe(runsNpm);
});
