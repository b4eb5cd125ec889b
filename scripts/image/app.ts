/** The part of the image that is ours: the programs, bundled, and the packages with native code beside them. */
import { existsSync, globSync } from "node:fs";
import { basename, join } from "node:path";
import { build } from "esbuild";
import { bundleOptions } from "./bundle.ts";
import { installFile, installText } from "./files.ts";
import { appDirectory, root } from "./names.ts";
import type { Platform } from "./platform.ts";
import { emulatorPrefix, run } from "./tools.ts";

/**
 * Bundle to source. The worker is a program of its own, since a thread has its own module graph; the speaker looks for it
 * beside itself under this name.
 */
const programs: Readonly<Record<string, string>> = {
  controller: "controller/main.ts",
  speaker: "speaker/main.ts",
  "frame-worker": "speaker/worker/frame-worker.ts",
  "startup-probe": "lib/runtime/startup-probe.ts",
};

/** Files of the packages that are not bundled, since they load native code by its path. */
const nativePackages = ({ nodeArch }: Platform): Readonly<Record<string, readonly string[]>> => ({
  koffi: ["package.json", "index.js", "index.cjs", "src/koffi/**/*.{js,cjs}", "LICENSE.txt"],
  [`@koromix/koffi-linux-${nodeArch}`]: ["package.json", "index.js", `linux_${nodeArch}/koffi.node`],
  "raw-socket": ["package.json", "index.js", "build/Release/raw.node", "README.md"],
});

/** The native addons, as absolute paths. */
export function nativeAddonPaths(platform: Platform): string[] {
  return nativeFiles(platform).flatMap(({ source }) => (source.endsWith(".node") ? [source] : []));
}

/**
 * Bundles the programs and lays them, with licences, into the root tree of a platform. Resolves with the directories of the npm packages that
 * they hold.
 */
export async function installApp(platform: Platform, version?: string): Promise<readonly string[]> {
  const { rootFs } = platform;
  const app = join(rootFs, appDirectory);
  const native = Object.keys(nativePackages(platform));
  const result = await build(bundleOptions(checkedEntryPoints(), app, native, version));
  const bundled = packageNamesOfInputs(Object.keys(result.metafile.inputs));
  for (const name of bundled) {
    for (const licence of globSync(`node_modules/${name}/{LICEN[CS]E,licen[cs]e}*`, { cwd: root })) {
      installFile(join(root, licence), join(rootFs, "licenses", name, basename(licence)), "data");
    }
  }
  for (const { source, path } of nativeFiles(platform)) {
    installFile(source, join(app, "node_modules", path), path.endsWith(".node") ? "program" : "data");
  }
  installText('{ "type": "commonjs" }\n', join(app, "package.json"));
  return [...bundled, ...native].map((name) => join(findModulesDirectory(platform, name), name));
}

/** Loads both addons, and calls the C library by one of them. */
const loadAddonsScript = `require("raw-socket");
if (require("koffi").load(null).func("int abs(int)")(-26) !== 26) throw new Error("koffi failed to call a C function");`;

/**
 * Starts what lies in the tree, far enough to load the addons and to print the programs' flags: an image that cannot start fails here.
 * For another processor QEMU does it, with the libraries of the tree.
 */
export function smokeTestPrograms(platform: Platform): void {
  const { rootFs } = platform;
  const node = join(rootFs, "usr/local/bin/node");
  const cwd = join(rootFs, appDirectory);
  for (const args of [
    ["--eval", loadAddonsScript],
    ["controller.js", "--help"],
    ["speaker.js", "--help"],
  ]) {
    run([...emulatorPrefix(platform, rootFs), node, ...args], { cwd });
  }
}

/** Names of the packages that some inputs of a bundle belong to. */
export function packageNamesOfInputs(inputs: readonly string[]): string[] {
  const names = inputs.flatMap((input) => {
    const tail = input.split("node_modules/").at(-1) ?? "";
    const [, name] = /^((?:@[^/]+\/)?[^/]+)\//.exec(tail) ?? [];
    return input.includes("node_modules/") && name !== undefined ? [name] : [];
  });
  return [...new Set(names)].sort();
}

function checkedEntryPoints(): Readonly<Record<string, string>> {
  const missing = Object.values(programs).filter((source) => !existsSync(join(root, source)));
  if (missing.length > 0) throw new Error(`cannot build the image: source file not found: ${missing.join(", ")}`);
  return programs;
}

/** The node_modules that a package is taken from. */
function findModulesDirectory({ moduleDirectories }: Platform, name: string): string {
  return moduleDirectories.find((directory) => existsSync(join(directory, name))) ?? root;
}

/** Each file with its path in node_modules. */
function nativeFiles(platform: Platform): { readonly source: string; readonly path: string }[] {
  return Object.entries(nativePackages(platform)).flatMap(([name, patterns]) => {
    const modulesDirectory = findModulesDirectory(platform, name);
    return patterns.flatMap((pattern) => {
      const found = globSync(`${name}/${pattern}`, { cwd: modulesDirectory }).sort();
      if (found.length === 0) {
        throw new Error(`node_modules/${name}/${pattern} not found. Run: make deps`);
      }
      return found.map((path) => ({ source: join(modulesDirectory, path), path }));
    });
  });
}
