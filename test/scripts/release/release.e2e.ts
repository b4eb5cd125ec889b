/** Builds a release for this machine's architecture twice. platforms.e2e.ts covers the multi-platform image. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "@jest/globals";
import { parsePlatforms } from "../../../scripts/image/platform.ts";
import { run } from "../../../scripts/image/tools.ts";
import { buildRelease } from "../../../scripts/release/build.ts";

interface Index {
  readonly manifests: readonly { readonly digest: string; readonly annotations: Readonly<Record<string, string>> }[];
}

const directory = mkdtempSync(join(tmpdir(), "berth-release-"));
const dist = join(directory, "dist");
const text = (file: string): string => readFileSync(join(dist, file), "utf8");
const wanted = { version: "1.2.3", image: "registry.example.com/berth" };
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

test("the manifests use the image names of the archive and of a registry", () => {
  const index = run(["tar", "--extract", "--to-stdout", "--file", join(dist, "berth-image-1.2.3.tar"), "index.json"]);
  const [image] = (JSON.parse(index) as Index).manifests;
  const named = (file: string) => [...text(file).matchAll(/^\s+image: (.*)$/gm)].map(([, name]) => name);
  const tagged = "registry.example.com/berth:1.2.3";
  expect(image?.annotations["io.containerd.image.name"]).toBe(tagged);
  expect(named("berth.yaml")).toEqual([tagged, tagged]);
  const byDigest = `${wanted.image}@${image?.digest}`;
  expect(named("berth-registry.yaml")).toEqual([byDigest, byDigest]);
});

test("the npm package installs with the release's version", () => {
  run(["npm", "install", "--offline", "--ignore-scripts", join(dist, "berth-npm-1.2.3.tgz")], { cwd: directory });
  const command = join(directory, "node_modules/.bin/berth-controller");
  expect(run([process.execPath, command, "--version"])).toBe("1.2.3\n");
});

test("is reproducible byte for byte", async () => {
  const sums = text("SHA256SUMS");
  await build();
  expect(text("SHA256SUMS")).toBe(sums);
}, 300_000);
