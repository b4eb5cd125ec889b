/** Checks that package-lock.json also installs on other systems, which a mirror or `npm install` can break. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "@jest/globals";
import { root } from "../../scripts/image/names.ts";

interface LockEntry {
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly os?: readonly string[];
  readonly cpu?: readonly string[];
  readonly gypfile?: boolean;
}

const { packages } = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8")) as {
  readonly packages: Readonly<Record<string, LockEntry>>;
};

test.each([
  ["darwin", "arm64"],
  ["darwin", "x64"],
  ["win32", "x64"],
  ["linux", "arm64"],
])("every prebuilt package in package-lock.json has its variant for %s %s", (os, cpu) => {
  const hasVariant = ({ optionalDependencies = {} }: LockEntry, os: string, cpu: string): boolean =>
    Object.keys(optionalDependencies).some((name) => {
      const variant = packages[`node_modules/${name}`];
      return variant?.os?.includes(os) && variant.cpu?.includes(cpu);
    });
  const prebuilt = Object.entries(packages).filter(([, entry]) => hasVariant(entry, "linux", "x64"));
  expect(prebuilt.map(([path]) => path)).toContain("node_modules/esbuild");
  expect(prebuilt.filter(([, entry]) => !hasVariant(entry, os, cpu)).map(([path]) => path)).toEqual([]);
});

test('raw-socket has "gypfile": false in package-lock.json, so that npm needs no compiler (`npm run lock` restores it)', () => {
  expect(packages["node_modules/raw-socket"]?.gypfile).toBe(false);
});
