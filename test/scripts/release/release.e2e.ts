/** Builds a release for this machine's architecture twice. platforms.e2e.ts covers the multi-platform image. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "@jest/globals";
import { load } from "js-yaml";
import { nativeRootFs } from "../../../scripts/image/names.ts";
import { parsePlatforms } from "../../../scripts/image/platform.ts";
import { run } from "../../../scripts/image/tools.ts";
import { buildRelease } from "../../../scripts/release/build.ts";

interface Index {
  readonly manifests: readonly { readonly digest: string; readonly annotations: Readonly<Record<string, string>> }[];
}

interface KrewManifest {
  readonly spec: {
    readonly platforms: readonly [{ readonly uri: string; readonly sha256: string; readonly bin: string }];
  };
}

const directory = mkdtempSync(join(tmpdir(), "berth-release-"));
const dist = join(directory, "dist");
const text = (file: string): string => readFileSync(join(dist, file), "utf8");
const wanted = { version: "1.2.3", image: "registry.example.com/berth", downloadUrl: "https://example.com/v1.2.3" };
const createdAt = new Date("2026-01-02T03:04:05Z");
const build = () => buildRelease(wanted, parsePlatforms("") ?? [], createdAt, dist);

beforeAll(build, 300_000);
afterAll(() => rmSync(directory, { recursive: true, force: true }));

test("contains every artefact, with its checksum", () => {
  const files = readdirSync(dist)
    .filter((file) => file !== "SHA256SUMS")
    .sort();
  expect(files).toEqual(
    expect.arrayContaining(["berth-1.2.3.cdx.json", "berth-image-1.2.3.tar", "berth-npm-1.2.3.tgz"]),
  );
  expect(run(["sha256sum", "--check", "SHA256SUMS"], { cwd: dist })).toBe(
    files.map((file) => `${file}: OK\n`).join(""),
  );
});

test("the image has nft with its licence, and the SBOM lists its packages", () => {
  for (const file of ["usr/local/bin/nft", "licenses/nftables", "licenses/common-licenses/GPL-2"])
    expect([file, existsSync(join(nativeRootFs, file))]).toEqual([file, true]);
  for (const name of ["nftables", "libnftables1", "libmnl0"])
    expect(text("berth-1.2.3.cdx.json")).toMatch(RegExp(`pkg:deb/\\w+/${name}@`));
});

test("the SBOM lists the npm packages that only the plugin bundles", () => {
  expect(text("berth-1.2.3.cdx.json")).toContain("pkg:npm/ws@");
});

test("the manifests use the image names of the archive and of a registry", () => {
  const index = run(["tar", "--extract", "--to-stdout", "--file", join(dist, "berth-image-1.2.3.tar"), "index.json"]);
  const [image] = (JSON.parse(index) as Index).manifests;
  const named = (file: string) => [...text(file).matchAll(/^\s+image: (.*)$/gm)].map(([, name]) => name);
  const tagged = "registry.example.com/berth:1.2.3";
  expect(image?.annotations["io.containerd.image.name"]).toBe(tagged);
  expect(named("berth.yaml")).toEqual([tagged, tagged]);
  const byDigest = `${wanted.image}@${image?.digest}`;
  expect(named("berth-registry.yaml")).toEqual([byDigest, byDigest]);
  expect(named("berth-recommended.yaml")).toEqual([tagged, tagged]);
  expect(named("berth-recommended-registry.yaml")).toEqual([byDigest, byDigest]);
});

test("only the recommended manifests have avoidDeadNodes on", () => {
  const files = readdirSync(dist).filter((file) => file.endsWith(".yaml") && text(file).includes("AVOID_DEAD_NODES"));
  expect(files.sort()).toEqual(["berth-recommended-registry.yaml", "berth-recommended.yaml"]);
});

test("the npm package installs with the release's version", () => {
  run(["npm", "install", "--offline", "--ignore-scripts", join(dist, "berth-npm-1.2.3.tgz")], { cwd: directory });
  const command = join(directory, "node_modules/.bin/berth-controller");
  expect(run([process.execPath, command, "--version"])).toBe("1.2.3\n");
});

test("the krew manifest refers to an archive whose plugin runs through a symlink, as krew installs it", () => {
  const [{ uri, sha256, bin }] = (load(text("berth-krew.yaml")) as KrewManifest).spec.platforms;
  expect(uri).toBe("https://example.com/v1.2.3/kubectl-berth-1.2.3.tar.gz");
  expect(text("SHA256SUMS")).toContain(`${sha256}  ${basename(uri)}\n`);
  const home = join(directory, "home");
  mkdirSync(home);
  writeFileSync(join(home, "package.json"), '{ "type": "module" }');
  run(["tar", "--extract", "--gzip", "--file", join(dist, basename(uri))], { cwd: home });
  symlinkSync(join(home, bin), join(home, "kubectl-berth"));
  expect(run([join(home, "kubectl-berth"), "--version"], { env: { PATH: dirname(process.execPath) } })).toBe("1.2.3\n");
});

test("is reproducible byte for byte", async () => {
  const sums = text("SHA256SUMS");
  await build();
  expect(text("SHA256SUMS")).toBe(sums);
}, 300_000);
