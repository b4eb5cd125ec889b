/** Runs the real `nft` in an empty network namespace. Needs root. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, expect, test } from "@jest/globals";
import { root } from "../../../scripts/image/names.ts";
import { searchPath, writeScript } from "../../lab/host/run.ts";
import { ensurePackages } from "../../lab/toolchain/packages.ts";

beforeAll(() => ensurePackages(console.log), 600_000);

/** Evaluates an expression in a new process, with the exports of kernel.ts as `kernel`. */
function evaluate(expression: string, wrapper: readonly string[] = []): unknown {
  const program = `import * as kernel from "${root}/speaker/nftables/io/kernel.ts";
    console.log(JSON.stringify(await (${expression})));`;
  const argv = ["--net", ...wrapper, process.execPath, "--input-type=module", "--eval", program];
  return JSON.parse(execFileSync("unshare", argv, { env: { PATH: searchPath }, encoding: "utf8" }));
}

test("a valid script succeeds", () => {
  expect(evaluate('kernel.runNft("add table ip berth")')).toEqual({ ok: true, value: "" });
});

test("hasNetAdmin tells whether the process has that capability", () => {
  const without = ["setpriv", "--bounding-set=-net_admin", "--inh-caps=-net_admin"];
  expect([evaluate("kernel.hasNetAdmin()"), evaluate("kernel.hasNetAdmin()", without)]).toEqual([true, false]);
});

test.each([
  ["the kernel refuses the script", "0", "rejected", "No such file"],
  ["nft is missing", 'process.env.PATH = "/nonexistent"', "aborted", "ENOENT"],
  ["spawning throws", 'process.env.HUGE = "x".repeat(4_000_000)', "aborted", "E2BIG"],
])("the failure has the right kind if %s", (_, prepare, kind, cause) => {
  expect(evaluate(`${prepare}, kernel.runNft("delete table ip berth")`)).toEqual({
    ok: false,
    reason: { kind, message: expect.stringContaining(cause) },
  });
});

test("a long script arrives whole and as a regular file, since nft 1.0.9 refuses a socket", () => {
  const directory = mkdtempSync(join(tmpdir(), "berth-nft-"));
  try {
    writeScript(join(directory, "nft"), "#!/bin/sh\ntest -f /dev/stdin && cat | wc -c\n");
    const run = `process.env.PATH = "${directory}:" + process.env.PATH, kernel.runNft("#".repeat(3_000_000))`;
    expect(evaluate(run)).toEqual({ ok: true, value: "3000000\n" });
  } finally {
    rmSync(directory, { recursive: true });
  }
});
