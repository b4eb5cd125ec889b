/**
 * Runs `npm audit` on the npm packages in a release's SBOM, and exits with its status. In the repository itself,
 * `npm audit` would include the test tools, and `npm audit --omit=dev` would check nothing.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Component } from "./release/sbom.ts";

function audit(sbomPath: string): number {
  const { components } = JSON.parse(readFileSync(sbomPath, "utf8")) as { readonly components: readonly Component[] };
  const shipped = components.filter(({ purl }) => purl.startsWith("pkg:npm/"));
  if (shipped.length === 0) {
    console.error(`${sbomPath} lists no npm package. Pass the SBOM that make release wrote to dist/.`);
    return 1;
  }
  const project = { dependencies: Object.fromEntries(shipped.map(({ name, version }) => [name, version])) };
  const locked = Object.fromEntries(shipped.map(({ name, version }) => [`node_modules/${name}`, { version }]));
  const lock = { lockfileVersion: 3, packages: { "": project, ...locked } };
  const directory = mkdtempSync(join(tmpdir(), "berth-audit-"));
  try {
    writeFileSync(join(directory, "package.json"), JSON.stringify(project));
    writeFileSync(join(directory, "package-lock.json"), JSON.stringify(lock));
    console.log(`Auditing ${shipped.length} npm packages`);
    const { status, error } = spawnSync("npm", ["audit"], { cwd: directory, stdio: "inherit" });
    if (error !== undefined) throw error;
    return status ?? 1;
  } finally {
    rmSync(directory, { recursive: true });
  }
}

const [sbomPath] = process.argv.slice(2);
if (sbomPath === undefined) console.error("usage: audit.ts dist/berth-VERSION.cdx.json");
process.exitCode = sbomPath === undefined ? 2 : audit(sbomPath);
