/**
 * The image of `make install` from real container engines, on an imitation of macOS: process.platform is faked, and the
 * PATH has only BSD tar and the engines. Each test continues the previous one.
 */
import { appendFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, jest, test } from "@jest/globals";
import { parsePlatforms, platformNames } from "../../../scripts/image/platform.ts";
import { emulatorPrefix, run } from "../../../scripts/image/tools.ts";
import { findProgram } from "../../lab/host/run.ts";
import { useCrossTools } from "../../lab/toolchain/cross-tools.ts";
import { ensurePackages } from "../../lab/toolchain/packages.ts";
import { BuildMachine } from "../build-machine.ts";
import { setUpEngines } from "./engines.ts";

jest.setTimeout(1_200_000);
const PLATFORMS = platformNames.join(",");
let machine: BuildMachine;
let engines: Awaited<ReturnType<typeof setUpEngines>>;
let tag: string | undefined;

beforeAll(async () => {
  machine = new BuildMachine("077");
  engines = await setUpEngines(join(machine.directory, "engines"));
  await ensurePackages(() => {}, { "libarchive-tools": "bsdtar", skopeo: "skopeo" });
  await useCrossTools();
});
afterAll(() => machine[Symbol.dispose]());

/** Docker is installed too, but does not work. */
function buildWith(engine: keyof typeof engines) {
  const PATH = machine.pathWith({ tar: findProgram("bsdtar"), docker: "/bin/false", [engine]: engines[engine] });
  return machine.build(PLATFORMS, { PATH }, "darwin");
}

function tagFrom(engine: keyof typeof engines): string | undefined {
  const { status, stdout, stderr } = buildWith(engine);
  if (status !== 0) throw new Error(stdout.slice(-2000) + stderr);
  return stdout.trim().split("\n").at(-1);
}

test("Buildah builds an archive that names the image by the returned tag", () => {
  tag = tagFrom("buildah");
  const index = run(["tar", "-xOf", machine.archive, "index.json"]);
  expect(index).toContain(`"io.containerd.image.name": "localhost/berth:${tag}"`);
});

test.each([...(parsePlatforms(PLATFORMS) ?? [])])("the speaker and nft of $name start", (platform) => {
  const { architecture } = platform;
  const image = join(machine.directory, architecture);
  const source = `oci-archive:${machine.archive}`;
  run(["skopeo", "--insecure-policy", `--override-arch=${architecture}`, "copy", source, `dir:${image}`]);
  const files = join(image, "files");
  mkdirSync(files);
  for (const { digest } of JSON.parse(readFileSync(join(image, "manifest.json"), "utf8")).layers)
    run(["tar", "-xf", join(image, digest.replace("sha256:", "")), "-C", files]);
  const start = (program: string, ...args: readonly string[]): string =>
    platform.native
      ? run(["chroot", "--userspec=65532:65532", files, program, ...args])
      : run([...emulatorPrefix(platform, files), join(files, program), ...args], { cwd: files });
  expect(start("/usr/local/bin/node", "app/speaker.js", "--help")).toMatch(/^Usage: /);
  // nft opens a netlink socket first, which QEMU does not emulate, so this only loads it with its libraries.
  const nft = "./usr/local/bin/nft";
  expect(start(platform.loader, "--list", nft)).toMatch(/libnftables.so.1 => \/lib/);
});

test("a cached build gives the same tag", () => expect(tagFrom("buildah")).toBe(tag));

test("Podman gives the same tag, and keeps no container or named image", () => {
  expect(tagFrom("podman")).toBe(tag);
  expect(run([engines.podman, "ps", "--all", "--quiet"])).toBe("");
  expect(run([engines.podman, "images"])).not.toContain("berth");
});

test("a failed build is an error, and does not leave the previous archive", () => {
  appendFileSync(join(machine.clone, "package-lock.json"), "not JSON");
  const { status, stderr } = buildWith("buildah");
  expect({ status, stderr }).toEqual({ status: 1, stderr: expect.stringContaining("buildah: the build failed") });
  expect(existsSync(machine.archive)).toBe(false);
});
