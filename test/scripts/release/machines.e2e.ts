/** The image build without a container engine, on machines that are set up differently or lack something. */
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, jest, test } from "@jest/globals";
import { findOnPath, run } from "../../../scripts/image/tools.ts";
import { writeScript } from "../../lab/host/run.ts";
import { BuildMachine } from "../build-machine.ts";

jest.setTimeout(300_000);
const PLATFORM = `linux/${process.arch === "x64" ? "amd64" : process.arch}`;
const TOOLS = ["apt-get", "dpkg", "dpkg-deb", "sh", "strip", "tar"];
let machine: BuildMachine;

beforeAll(() => {
  machine = new BuildMachine("077");
});
afterAll(() => machine[Symbol.dispose]());

const pathWith = (names: readonly string[]) =>
  machine.pathWith(Object.fromEntries(names.map((name) => [name, findOnPath(name)])));

/** Returns an APT_CONFIG with a broken source, and with the machine's own sources if `keepOthers` is set. */
function breakAptSource(keepOthers: boolean): string {
  const [sources, config] = [join(machine.directory, `sources-${keepOthers}`), join(machine.directory, "apt.conf")];
  const list = join(sources, "broken.list");
  cpSync("/etc/apt/sources.list.d", sources, { recursive: true });
  writeFileSync(list, `deb file:${machine.directory}/missing stable main\n`);
  const only = `Dir::Etc::SourceList "${list}"; Dir::Etc::SourceParts "/dev/null";`;
  writeFileSync(config, `${keepOthers ? `Dir::Etc::SourceParts "${sources}";` : only}\n`);
  return config;
}

test("without apt, make image names the features that need nft", () => {
  const { status, stdout } = machine.node(["scripts/image.ts"], { PATH: pathWith(["strip", "tar"]) });
  expect({ status, stdout }).toEqual({ status: 0, stdout: expect.stringMatching(/^avoidDeadNodes.*has no apt-get/) });
});

test("without apt, make install says what each way to build lacks", () => {
  const docker = join(machine.directory, "docker");
  writeScript(docker, "#!/bin/sh\necho Cannot connect to the Docker daemon >&2; exit 1\n");
  const { status, stderr } = machine.build(PLATFORM, { PATH: machine.pathWith({ docker }) });
  expect(status).toBe(1);
  expect(stderr.trim().split("\n")).toEqual([
    `cannot build the image for ${PLATFORM}, so nothing was changed.`,
    "  without a container: this machine has no apt-get",
    "  docker: Cannot connect to the Docker daemon",
    "  podman: not installed",
    "  buildah: not installed",
    expect.stringMatching(/Docker, Podman or Buildah.*INSTALL_IMAGE=/),
  ]);
});

test("if no apt source works, make install does not settle for an image without nft", () => {
  const { status, stderr } = machine.build(PLATFORM, { PATH: pathWith(TOOLS), APT_CONFIG: breakAptSource(false) });
  expect({ status, stderr }).toEqual({ status: 1, stderr: expect.stringContaining("cannot download nftables") });
});

test("umask 077 and a broken apt source do not change the archive", () => {
  const { status, stdout, stderr } = machine.build(PLATFORM, { APT_CONFIG: breakAptSource(true) });
  expect({ status, stderr }).toEqual({ status: 0, stderr: expect.stringMatching(/^warning: .*\/missing/) });
  expect(stdout).toMatch(/^build-\w{12}\n$/);
  // The Dockerfile copies this directory with its modes.
  expect(run(["find", join(machine.clone, "build/image/root"), "!", "-perm", "-o=r"])).toBe("");
  using usual = new BuildMachine("022");
  expect(usual.build(PLATFORM, {}).stdout).toBe(stdout);
  run(["cmp", usual.archive, machine.archive]);
});

test("the lab downloads packages despite a broken apt source", () => {
  const script = 'import("./test/lab/toolchain/packages.ts").then((lab) => lab.unpackedPackages("ethtool"))';
  const variables = { APT_CONFIG: breakAptSource(true), XDG_CACHE_HOME: machine.directory };
  expect(machine.node(["--eval", script], variables)).toMatchObject({ status: 0, stderr: "" });
});

test("without a compiler, make install names it and looks for a container engine", () => {
  rmSync(join(machine.clone, "node_modules/raw-socket/build"), { recursive: true });
  const { stderr } = machine.build(PLATFORM, { PATH: pathWith(TOOLS) });
  expect(stderr).toMatch(/g\+\+, then run: npm run build\n {2}docker: not installed/);
});

test.each([
  ["a compiler", TOOLS, /^.*npm run build\n$/],
  ["GNU tar", [], /^.*Install the package tar.\n$/],
])("without %s, make image prints one line with the remedy", (_, tools, line) => {
  const { status, stderr } = machine.node(["scripts/image.ts"], { PATH: pathWith(tools) });
  expect({ status, stderr }).toEqual({ status: 1, stderr: expect.stringMatching(line) });
});
