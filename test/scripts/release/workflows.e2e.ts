/** Lints the GitHub workflows with conda-forge's actionlint. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "@jest/globals";
import { root } from "../../../scripts/image/names.ts";
import { condaPrograms } from "../../lab/toolchain/conda.ts";

test("actionlint finds no error in the workflows", async () => {
  const tools = await condaPrograms(["actionlint=1.7"], ["actionlint"], console.log);
  const workflows = [".github/workflows/ci.yaml", ".github/workflows/release.yaml"];
  const { status, stdout, stderr } = spawnSync(join(tools, "actionlint"), workflows, { cwd: root, encoding: "utf8" });
  expect({ status, output: stdout + stderr }).toEqual({ status: 0, output: "" });
}, 900_000);
