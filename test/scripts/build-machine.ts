/** A copy of the repository, in which tests build the image as another machine would. */
import { type SpawnSyncReturns, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { root } from "../../scripts/image/names.ts";
import { run } from "../../scripts/image/tools.ts";

/** The step of `make install` that builds the image. The last line of its output is the tag. */
const BUILD = `const { buildInstallImage } = await import("./scripts/image/install-image.ts");
const [, platforms, system] = process.argv;
Object.defineProperty(process, "platform", { value: system });
await buildInstallImage(platforms).then(console.log, ({ message }) => {
  console.error(message);
  process.exitCode = 1;
});`;

export class BuildMachine {
  readonly directory = mkdtempSync(join(tmpdir(), "berth-build-"));
  readonly clone = join(this.directory, "clone");
  readonly archive = join(this.clone, "build/image/berth-install.tar");
  readonly #withUmask: readonly string[];

  constructor(umask: string) {
    this.#withUmask = ["-c", `umask ${umask} && exec "$@"`, "sh"];
    mkdirSync(this.clone);
    const entries = readdirSync(root).filter((name) => !["build", "dist", ".git"].includes(name));
    run(["sh", ...this.#withUmask, "cp", "--recursive", ...entries, this.clone], { cwd: root });
  }

  /** Returns a PATH with only these programs, which are given by their name and their path. */
  pathWith(programs: Readonly<Record<string, string | undefined>>): string {
    const directory = mkdtempSync(join(this.directory, "bin-"));
    for (const [name, path] of Object.entries(programs)) symlinkSync(path ?? "", join(directory, name));
    return directory;
  }

  node(args: readonly string[], variables: NodeJS.ProcessEnv = {}): SpawnSyncReturns<string> {
    const env = { ...process.env, ...variables };
    const command = [...this.#withUmask, process.execPath, ...args];
    return spawnSync("/bin/sh", command, { cwd: this.clone, env, encoding: "utf8" });
  }

  build(platforms: string, variables: NodeJS.ProcessEnv, system = "linux"): SpawnSyncReturns<string> {
    return this.node(["--input-type=module", "--eval", BUILD, platforms, system], variables);
  }

  [Symbol.dispose](): void {
    rmSync(this.directory, { recursive: true });
  }
}
