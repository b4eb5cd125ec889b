import { existsSync, mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "@jest/globals";
import { build } from "esbuild";
import { packageNamesOfInputs } from "../../scripts/image/app.ts";
import { bundleOptions, cliOptions } from "../../scripts/image/bundle.ts";
import { installCliInImage } from "../../scripts/image/cli.ts";
import { root } from "../../scripts/image/names.ts";
import { longTest } from "../long-test.ts";

const bundled = (entryPoints: Readonly<Record<string, string>>) =>
  build({ ...bundleOptions(entryPoints, "/nowhere", ["koffi", "raw-socket"]), write: false, logLevel: "silent" });

longTest(
  "no bundle contains a second HTTP client or an unsupported authentication method",
  async () => {
    const { metafile, outputFiles } = await bundled({ controller: "controller/main.ts", speaker: "speaker/main.ts" });
    expect(packageNamesOfInputs(Object.keys(metafile?.inputs ?? {}))).toEqual(
      expect.arrayContaining(["@kubernetes/client-node", "commander", "ip-address", "js-yaml", "pino", "prom-client"]),
    );
    for (const absent of ["undici", "openid-client", "jsonpath-plus", "socks", "hpagent", "@opentelemetry/api"]) {
      expect(packageNamesOfInputs(Object.keys(metafile?.inputs ?? {}))).not.toContain(absent);
    }
    expect(outputFiles).toHaveLength(2);
    for (const { text } of outputFiles ?? []) {
      // A single non-ASCII character makes V8 store the whole source with two bytes per character.
      expect(Buffer.byteLength(text)).toBe(text.length);
      // An ES module that imports node:http loads the HTTP client inside Node.
      expect(text).not.toMatch(/^import[ {"]/m);
    }
    // For a machine under load.
  },
  60_000,
);

longTest(
  "the plugin does not use the Map methods that Node 22 lacks",
  async () => {
    const { outputFiles } = await build({ ...cliOptions("/nowhere/kubectl-berth"), write: false, logLevel: "silent" });
    expect(outputFiles?.map(({ text }) => text.includes(".getOrInsert"))).toEqual([false]);
  },
  60_000,
);

longTest(
  "the image has the licences of the packages that only the plugin bundles, and reports them for the SBOM",
  async () => {
    using rootFs = mkdtempDisposableSync(join(tmpdir(), "berth-licences-"));
    const packages = await installCliInImage(rootFs.path);
    for (const name of ["ws", "isomorphic-ws"]) {
      expect([name, existsSync(join(rootFs.path, "licenses", name, "LICENSE"))]).toEqual([name, true]);
      expect(packages).toContain(join(root, "node_modules", name));
    }
  },
  60_000,
);

test("the build fails if a module that should be excluded is not found", async () => {
  await expect(bundled({ result: "lib/runtime/result.ts" })).rejects.toThrow("matches no import");
});
