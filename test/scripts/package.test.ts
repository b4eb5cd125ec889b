import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "@jest/globals";
import { writeLauncher } from "../../scripts/package/build.ts";

let directory = "";
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "berth-command-"));
  writeLauncher(directory, "speaker");
});
afterEach(() => rmSync(directory, { recursive: true }));

/** Writes a program for this machine's architecture to its place in the package. */
function writeProgram(text: string): void {
  const app = join(directory, `${process.platform}-${process.arch}`, "app");
  mkdirSync(app, { recursive: true });
  writeFileSync(join(app, "speaker.js"), text);
}

/** Starts the command. `before` is code that runs first in the same process. */
function start(before = ""): { readonly status: number | null; readonly output: string } {
  const first = join(directory, "first.cjs");
  writeFileSync(first, before);
  const args = ["--require", first, join(directory, "berth-speaker.cjs"), "--flag"];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
  return { status, output: stdout + stderr };
}

describe("a command of the npm package", () => {
  test("starts the program for this machine with its flags", () => {
    writeProgram("console.log(process.argv[2]); process.exitCode = 3;");
    expect(start()).toEqual({ status: 3, output: "--flag\n" });
  });

  test("reports a Node.js version that is too old, and how to use another", () => {
    writeProgram("await syntax that it cannot read");
    const { status, output } = start(
      'Object.defineProperty(process, "versions", { value: { ...process.versions, node: "20.1.0" } });',
    );
    expect(status).toBe(1);
    expect(output).toContain("berth-speaker: Node 20.1.0 (");
    expect(output).toContain(`/path/to/node ${join(directory, "berth-speaker.cjs")}`);
  });

  test("reports that it needs Linux on another system", () => {
    const { status, output } = start('Object.defineProperty(process, "platform", { value: "darwin" });');
    expect(status).toBe(1);
    expect(output).toContain("berth-speaker: this program runs only on Linux, not on darwin.");
  });

  test("lists the supported architectures when run on another one", () => {
    mkdirSync(join(directory, "linux-other"));
    const { status, output } = start();
    expect(status).toBe(1);
    expect(output).toContain(`failed to load the program for ${process.platform}-${process.arch}: Cannot find module`);
    expect(output).toContain("built for linux-other, with glibc and Node 26");
  });

  test("names the addon that does not load", () => {
    writeProgram('throw new Error("raw.node: libc.musl-x86_64.so.1: cannot open\\nmore");');
    expect(start().output).toContain(
      `failed to load the program for ${process.platform}-${process.arch}: raw.node: libc.musl-x86_64.so.1: cannot open\nThis package`,
    );
  });
});
