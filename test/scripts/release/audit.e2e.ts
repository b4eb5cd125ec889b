/** scripts/audit.ts with the real npm, against a fake registry that has one advisory. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { gunzipSync } from "node:zlib";
import { afterAll, beforeAll, expect, test } from "@jest/globals";
import { root } from "../../../scripts/image/names.ts";

const directory = mkdtempSync(join(tmpdir(), "berth-audit-test-"));
const advisory = { id: 1, title: "Crash on long input", severity: "high", vulnerable_versions: "<2.0.0" };
let audited: unknown;
let isDown = false;

const registry = createServer(async (request, response) => {
  if (isDown || !request.url?.endsWith("/advisories/bulk")) return void response.writeHead(404).end("{}");
  audited = JSON.parse(gunzipSync(await buffer(request)).toString());
  response.end(JSON.stringify({ parser: [advisory] }));
});

beforeAll(() => once(registry.listen(0, "127.0.0.1"), "listening"));
afterAll(() => {
  registry.close();
  rmSync(directory, { recursive: true });
});

function audit(npmPackages: Readonly<Record<string, string>>): Promise<{ status: unknown; output: string }> {
  const components = [
    { name: "libc6", version: "2.36", purl: "pkg:deb/debian/libc6@2.36" },
    ...Object.entries(npmPackages).map(([name, version]) => ({ name, version, purl: `pkg:npm/${name}@${version}` })),
  ];
  const sbom = join(directory, "sbom.json");
  writeFileSync(sbom, JSON.stringify({ components }));
  const env = {
    PATH: process.env["PATH"],
    HOME: directory,
    npm_config_registry: `http://127.0.0.1:${(registry.address() as AddressInfo).port}`,
    npm_config_update_notifier: "false",
  };
  return new Promise((resolve) => {
    execFile(process.execPath, [join(root, "scripts/audit.ts"), sbom], { env }, (error, stdout, stderr) =>
      resolve({ status: error?.code ?? 0, output: stdout + stderr }),
    );
  });
}

test("audits exactly the SBOM's npm packages", async () => {
  expect(await audit({ parser: "2.0.0", "@scope/client": "1.0.0" })).toMatchObject({ status: 0 });
  expect(audited).toEqual({ parser: ["2.0.0"], "@scope/client": ["1.0.0"] });
});

test("fails on a vulnerable version", async () => {
  expect(await audit({ parser: "1.0.0" })).toEqual({ status: 1, output: expect.stringContaining(advisory.title) });
});

test("fails if the SBOM has no npm package", async () => {
  expect(await audit({})).toEqual({ status: 1, output: expect.stringContaining("lists no npm package") });
});

test("fails if the registry cannot audit", async () => {
  isDown = true;
  expect(await audit({ parser: "2.0.0" })).toMatchObject({ status: 1 });
});
