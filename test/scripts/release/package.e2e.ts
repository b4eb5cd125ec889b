/** The npm package, installed elsewhere as a user would: from the archive of `npm pack`, and from a git repository. */
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "@jest/globals";
import { packageVersion, root } from "../../../scripts/image/names.ts";

const directory = mkdtempSync(join(tmpdir(), "berth-package-"));
const packed = join(directory, `berth-${packageVersion}.tgz`);
const repository = join(directory, "repository");
// An install from git installs the devDependencies, in a clone that npm makes.
const installTimeoutMs = 900_000;

/** The environment of a shell with Node 26 first on the PATH. */
const env = { ...process.env, PATH: `${dirname(process.execPath)}${delimiter}${process.env["PATH"]}` };

function run(cwd: string, program: string, ...args: readonly string[]): string {
  return execFileSync(program, args, { cwd, env, encoding: "utf8", stdio: "pipe", maxBuffer: 64 * 1024 ** 2 });
}

/** Copies the tracked and untracked files, including uncommitted changes, to a new repository. */
function copyToRepository(): void {
  const paths = run(root, "git", "ls-files", "--cached", "--others", "--exclude-standard", "-z").split("\0");
  for (const path of paths.filter((one) => one !== "" && existsSync(join(root, one)))) {
    cpSync(join(root, path), join(repository, path));
  }
  run(repository, "git", "init", "--quiet");
  run(repository, "git", "add", "--all");
  run(repository, "git", "-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "--quiet", "-m", "all");
}

beforeAll(copyToRepository, 120_000);
afterAll(() => rmSync(directory, { recursive: true, force: true }));

test("npm pack includes the required files and leaves the working tree unchanged", () => {
  const status = () => run(root, "git", "status", "--porcelain");
  const before = status();
  run(root, "npm", "pack", "--pack-destination", directory);
  expect(status()).toBe(before);
  const paths = run(directory, "tar", "--list", "--file", packed).trim().split("\n");
  const own = paths.filter((path) => !path.startsWith("package/build/package/linux-"));
  expect(own.sort()).toEqual([
    "package/LICENSE",
    "package/README.md",
    "package/build/package/berth-controller.cjs",
    "package/build/package/berth-speaker.cjs",
    "package/build/package/kubectl-berth.cjs",
    "package/package.json",
  ]);
}, 120_000);

test(
  "npm install leaves a fresh clone unchanged",
  () => {
    const clone = join(directory, "clone");
    run(directory, "git", "clone", "--quiet", repository, clone);
    run(clone, "npm", "install", "--prefer-offline");
    expect(run(clone, "git", "status", "--porcelain")).toBe("");
  },
  installTimeoutMs,
);

test(
  "a global install from git provides the plugin",
  () => {
    const prefix = join(directory, "global");
    run(directory, "npm", "install", "--global", "--prefix", prefix, "--prefer-offline", `git+file://${repository}`);
    expect(run(directory, join(prefix, "bin/kubectl-berth"), "--version")).toBe(`${packageVersion}\n`);
  },
  installTimeoutMs,
);

describe.each([
  // Nothing may be run, compiled or fetched: the cache is empty.
  ["the packed one", () => ["--offline", "--ignore-scripts", "--cache", join(directory, "no-cache"), packed]],
  ["one from git", () => ["--prefer-offline", `git+file://${repository}`]],
])("%s", (name, source) => {
  const home = join(directory, name.replaceAll(" ", "-"));
  const bin = join(home, "node_modules/.bin");

  beforeAll(() => {
    mkdirSync(home);
    run(home, "npm", "install", ...source());
  }, installTimeoutMs);

  test("installs no other packages", () => {
    expect(readdirSync(join(home, "node_modules")).filter((entry) => !entry.startsWith("."))).toEqual(["berth"]);
    expect(readdirSync(bin).sort()).toEqual(["berth-controller", "berth-speaker", "kubectl-berth"]);
  });

  describe.each([["berth-controller"], ["berth-speaker", "--node-name", "n1"]])("%s", (program, ...flags) => {
    test("prints its flags and its version", () => {
      expect(run(home, join(bin, program), "--help")).toContain(`Usage: ${program} [options]`);
      expect(run(home, join(bin, program), "--version")).toBe(`${packageVersion}\n`);
    });

    test("explains what to do when there is no cluster", () => {
      // Run in a network namespace without interfaces, so that it cannot reach anything.
      const command = ["--net", join(bin, program), ...flags];
      const { status, stdout } = spawnSync("unshare", command, {
        env: { PATH: env.PATH, HOME: home },
        encoding: "utf8",
        timeout: 30_000,
      });
      expect(status).toBe(1);
      expect(JSON.parse(stdout)).toMatchObject({
        error: { code: "bad-config", message: expect.stringContaining("--kubeconfig FILE") },
      });
    });
  });
});
