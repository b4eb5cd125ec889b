import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "@jest/globals";
import { runOrThrow } from "../host/run.ts";
import { sourceDir } from "../paths.ts";

test("the lab's Go tools pass their own tests", async () => {
  const module = join(sourceDir, "go", "tools");
  expect(readFileSync(join(module, "go.mod"), "utf8")).not.toContain("require");
  const options = { env: { ...process.env, CGO_ENABLED: "0", GOWORK: "off" }, timeoutMs: 300_000 };
  // With -trimpath, this shares the compiled standard library with the lab's own build.
  expect(await runOrThrow(["go", "test", "-C", module, "-trimpath", "."], options)).toMatch(/^ok\s/);
}, 300_000);
