/** Runs the manual's commands, mainly those of docs/migrating.md, in the lab. */
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { root } from "../../scripts/image/names.ts";
import { readPage } from "../docs/pages.ts";
import { runOrThrow, shellQuote, writeScript } from "../lab/host/run.ts";
import type { Lab } from "../lab/lab.ts";
import { helmProgram, progressLogger } from "../lab/toolchain/toolchain.ts";
import { withLabSubnets } from "./manifests.ts";

/** Returns a section's blocks of commands and its YAML listing, with the lab's subnets. */
export function documentedSteps(
  heading: string,
  page = "migrating.md",
): { commands: readonly (readonly string[])[]; manifest: string } {
  const sections = withLabSubnets(readPage(page)).split(/^#+ /m);
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? "";
  const blocks = section.replaceAll("\\\n", "").match(/(?<=\n\n)( {4}.*\n)+/g) ?? [];
  return {
    commands: blocks.map((block) => block.trim().split(/\n +/)),
    manifest: /```yaml\n([^`]*)/.exec(section)?.[1] ?? "",
  };
}

/** A user's shell, with kubectl, the plugin and Helm, in a scratch directory that has the chart and the manifest. */
export class UserShell {
  readonly #directory = mkdtempSync(join(tmpdir(), "berth-migration-"));
  readonly #lab: Lab;

  private constructor(lab: Lab) {
    this.#lab = lab;
  }

  static async open(lab: Lab): Promise<UserShell> {
    const shell = new UserShell(lab);
    const path = (name: string) => join(shell.#directory, name);
    for (const name of ["charts", "deploy"]) symlinkSync(join(root, name), path(name));
    symlinkSync(await helmProgram(progressLogger("helm")), path("helm"));
    const plugin = [process.execPath, join(root, "cli/main.ts")].map(shellQuote).join(" ");
    writeScript(path("kubectl-berth"), `#!/bin/sh\nexec ${plugin} "$@"\n`);
    return shell;
  }

  /** Returns the standard output. Rejects if a command fails, or if the manual lacks the expected block. */
  async run(commands: readonly string[] = []): Promise<string> {
    if (commands.length === 0) throw new Error("no commands to run");
    const cwd = this.#directory;
    const env = { HOME: cwd, KUBECONFIG: this.#lab.kubeconfigPath, NO_PROXY: "*" };
    return runOrThrow(["sh", "-ec", ['PATH="$HOME:$PATH"', ...commands].join("\n")], { cwd, env, timeoutMs: 300_000 });
  }

  readFile(name: string): string {
    return readFileSync(join(this.#directory, name), "utf8");
  }

  close(): void {
    rmSync(this.#directory, { recursive: true });
  }
}
