/**
 * Tests the CLI in a terminal: completion in real shells, and the progress display. Needs root to run the shells from
 * the cache.
 */

import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "@jest/globals";
import { runOrThrow } from "../lab/host/run.ts";
import { ensurePackages } from "../lab/toolchain/packages.ts";
import { vip } from "../objects.ts";
import { HEALTHY_CLUSTER } from "./fixtures.ts";
import { CliRunner } from "./program.ts";

let program: CliRunner;

beforeAll(async () => {
  await ensurePackages(console.log, { zsh: "zsh", fish: "fish" });
  program = await CliRunner.build();
  const vips = [...(HEALTHY_CLUSTER["virtualips"] ?? []), vip("fd00::10", "other")];
  await program.cluster("kubeconfig", { ...HEALTHY_CLUSTER, virtualips: vips });
  await program.cluster("slow", HEALTHY_CLUSTER, { delayMs: 1_500 });
  program.write("pools.yaml", "");
}, 600_000);
afterAll(() => program.remove());

/** Runs a shell that prints the completed line between < and >. */
type Shell = (line: string) => Promise<string>;

/** The keys that move the cursor to the start and the end of the line. */
const [START, END] = ["\u0001", "\u0005"];

function shell(argv: readonly string[], input = ""): Promise<string> {
  const { directory } = program;
  const env = { HOME: directory, KUBECONFIG: join(directory, "kubeconfig"), TERM: "dumb" };
  return runOrThrow(argv, { env, cwd: directory, input, timeoutMs: 60_000 });
}

/** Types the lines into the command, which runs interactively in its own pseudo-terminal. */
function typedInto(command: string, lines: readonly string[]): Promise<string> {
  return shell(["script", "--quiet", "--return", "--command", command, "/dev/null"], `${lines.join("\n")}\n`);
}

const path = (separator: string): string => {
  return [program.directory, dirname(process.execPath), "/usr/bin", "/bin"].join(separator);
};

const SHELLS: Readonly<Record<string, Shell>> = {
  bash: (line) =>
    typedInto("bash --norc --noprofile -i", [
      `PS1= PATH=${path(":")}; bind 'set enable-bracketed-paste off'; source <(kubectl-berth completion bash)`,
      `${line}\t${START}echo "<${END}>"`,
      "exit",
    ]),
  zsh: (line) =>
    typedInto("zsh -f -i", [
      // By default zsh inserts a pasted tab as text instead of completing.
      `PS1= PATH=${path(":")}; unsetopt zle_bracketed_paste; bindkey -e; zstyle ':completion:*' insert-tab false`,
      "source <(kubectl-berth completion zsh)",
      `${line}\t${START}print -r -- "<${END}>"`,
      "exit",
    ]),
  fish: (line) =>
    shell([
      "fish",
      "--no-config",
      "--command",
      `set -x PATH ${path(" ")}; kubectl-berth completion fish | source
       echo "<"(complete --do-complete "${line}" | string split --fields 1 \\t)">"`,
    ]),
};

describe.each(Object.keys(SHELLS))("%s", (name) => {
  test.each([
    ["undr", "undrain"],
    ["renumber ", "lan"],
    ["explain svc/", "svc/web"],
    ["explain fd00::", "fd00::10"],
    ["status --output=j", "--output=json"],
    ["import metallb ./po", "./pools.yaml"],
    ["status --kubeconfig ./kubeco", "./kubeconfig"],
  ])("%s", async (typed, completed) => {
    const shown = await (SHELLS[name] as Shell)(`kubectl-berth ${typed}`);
    const words = /^<(.*?) ?>\r?$/m.exec(shown)?.[1]?.split(" ");
    expect(words?.at(-1)).toBe(completed);
  });
});

test("shows progress for a slow operation on a terminal, then erases it", async () => {
  const command = `${process.execPath} ${program.path} status --kubeconfig slow`;
  const shown = await typedInto(command, []);
  expect(shown).toContain("reading the cluster … 1 s\u001b[1G\u001b[2K");
  expect(shown.slice(shown.lastIndexOf("\u001b[2K"))).toContain("No problems found");
  expect((await program.run(["status", "--kubeconfig", "slow"])).error).toBe("");
});
