/** Checks the contents of the multi-platform image archive, and that the oldest CPUs can run it. */
import { execFileSync } from "node:child_process";
import {
  closeSync,
  globSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  readSync,
  realpathSync,
  rmSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "@jest/globals";
import { prepareCrossBuild } from "../../../scripts/image/cross.ts";
import { archivePath, root } from "../../../scripts/image/names.ts";
import { parsePlatforms } from "../../../scripts/image/platform.ts";
import { emulatorPrefix, run } from "../../../scripts/image/tools.ts";
import { useCrossTools } from "../../lab/toolchain/cross-tools.ts";

interface Descriptor {
  readonly digest: string;
  readonly platform?: { readonly os: string; readonly architecture: string };
}
interface Manifest {
  readonly config: Descriptor;
  readonly layers: readonly Descriptor[];
}

/** The ELF machine type, at byte 18 of the header. */
const machines: Readonly<Record<string, number>> = { amd64: 62, arm64: 183 };
const buildTimeoutMs = 600_000;

const directory = mkdtempSync(join(tmpdir(), "berth-platforms-"));
const layout = join(directory, "layout");
const tree = (architecture: string): string => join(directory, architecture);

/** Builds like `make image PLATFORMS=...` and returns the digest that it prints. */
function build(platforms: string): string | undefined {
  const said = run([process.execPath, join(root, "scripts/image.ts"), platforms]);
  return /sha256:\w{64}/.exec(said)?.[0];
}

const read = <T>(path: string): T => JSON.parse(readFileSync(join(layout, path), "utf8")) as T;
const blob = ({ digest }: Descriptor): string => `blobs/sha256/${digest.replace("sha256:", "")}`;

/** The processor of an ELF file; undefined for any other file. */
function machineOf(path: string): number | undefined {
  const header = Buffer.alloc(20);
  const file = openSync(path, "r");
  readSync(file, header);
  closeSync(file);
  return header.toString("latin1", 0, 4) === "\x7fELF" ? header.readUInt16LE(18) : undefined;
}

let digest: string | undefined;
let manifests: readonly Descriptor[] = [];

beforeAll(async () => {
  await useCrossTools();
  digest = build("linux/amd64,linux/arm64");
  mkdirSync(layout);
  execFileSync("tar", ["--extract", "--file", archivePath, "--directory", layout]);
  const [image] = read<{ manifests: Descriptor[] }>("index.json").manifests;
  if (image === undefined) throw new Error("the archive names no image");
  manifests = read<{ manifests: Descriptor[] }>(blob(image)).manifests;
  for (const manifest of manifests) {
    const target = tree(manifest.platform?.architecture ?? "");
    mkdirSync(target);
    for (const layer of read<Manifest>(blob(manifest)).layers) {
      execFileSync("tar", ["--extract", "--gzip", "--file", join(layout, blob(layer)), "--directory", target]);
    }
  }
}, buildTimeoutMs);

afterAll(() => rmSync(directory, { recursive: true, force: true }));

test("the index lists both platforms, and each image's config agrees", () => {
  expect(manifests.map(({ platform }) => platform)).toEqual([
    { architecture: "amd64", os: "linux" },
    { architecture: "arm64", os: "linux" },
  ]);
  for (const manifest of manifests) {
    expect(read(blob(read<Manifest>(blob(manifest)).config))).toMatchObject(manifest.platform ?? {});
  }
});

test.each(["amd64", "arm64"])("all native code in the %s image is for that architecture", (architecture) => {
  const files = globSync("**/*", { cwd: tree(architecture) }).map((path) => join(tree(architecture), path));
  const found = files.filter((path) => lstatSync(path).isFile()).map(machineOf);
  const native = found.filter((machine) => machine !== undefined);
  // Node, two addons, the loader and the C library at least.
  expect(native.length).toBeGreaterThan(5);
  expect(new Set(native)).toEqual(new Set([machines[architecture]]));
});

// Raspberry Pi 4 and 3, and a virtual machine without x86-64-v2. This machine's own architecture is emulated too.
describe.each([
  ["cortex-a72", "arm64"],
  ["cortex-a53", "arm64"],
  ["kvm64", "amd64"],
])("on a %s", (oldestCpu, architecture) => {
  const [platform] = parsePlatforms(architecture) ?? [];
  if (platform === undefined) throw new Error(`${architecture} is not supported`);
  const node = (...args: readonly string[]): string => {
    const start = emulatorPrefix({ ...platform, native: false, oldestCpu }, tree(architecture));
    const [program = "", ...rest] = [...start, join(tree(architecture), "usr/local/bin/node"), ...args];
    return execFileSync(program, rest, { cwd: join(tree(architecture), "app"), encoding: "utf8" });
  };

  test.each(["controller", "speaker"])("the %s starts", (program) => {
    expect(node(`${program}.js`, "--help")).toMatch(/^Usage: /);
  });

  test("koffi calls the C library, and raw-socket loads", () => {
    const script = `const libc = require("koffi").load("libc.so.6");
      const text = libc.func("size_t strlen(const char *)")("berth");
      console.log(process.arch, Number(text), typeof require("raw-socket").createSocket);`;
    expect(node("--eval", script)).toBe(`${platform.nodeArch} 5 function\n`);
  });
});

test("another build gives the same digest", () => expect(build("arm64 amd64")).toBe(digest), buildTimeoutMs);

test(
  "a build for amd64 on arm64 uses the loader that it fetched, not this machine's",
  () => {
    const [amd64] = parsePlatforms("linux/amd64", "arm64") ?? [];
    if (amd64 === undefined) throw new Error("linux/amd64 is not supported");
    prepareCrossBuild(amd64);
    expect(realpathSync(join(amd64.sysroot, amd64.loader))).toContain(realpathSync(amd64.sysroot));
  },
  buildTimeoutMs,
);
