import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { mkdir, readFile, rename, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { importPodImage } from "../../../scripts/image/names.ts";
import { parsePlatforms } from "../../../scripts/image/platform.ts";
import { pauseImage } from "../cluster/node-config.ts";
import { run, runOrThrow } from "../host/run.ts";
import { cacheDir, sourceDir } from "../paths.ts";
import { type KubernetesVersion, kubernetesVersions } from "../plan.ts";
import { missingGo } from "../prerequisites.ts";
import { type ArchivedImage, type ArchiveFile, dockerArchive } from "./archive.ts";
import { condaSource, firstAvailable, prebuiltKubernetes, type Source } from "./prebuilt.ts";

export type LogProgress = (line: string) => void;

/** Prints progress on standard error, after a prefix. */
export function progressLogger(prefix: string): LogProgress {
  return (line) => process.stderr.write(`${prefix}: ${line}\n`);
}

export const backendImage = "lab.local/backend:1";
const traefikImage = "lab.local/traefik:1";

interface Module {
  readonly directory: string;
  /** The module file next to the sources. Its checksums are in the .sum file of the same name. */
  readonly dependencies: string;
  readonly output: string;
  readonly ldflags: string;
  /** The package to pass to `go build`. "tool" means the program that go.mod's tool directive names. */
  readonly program: string;
  /** Further flags for `go build`. */
  readonly flags?: readonly string[];
  /** Whether the program contains C code, which needs a C compiler. */
  readonly cgo?: boolean;
}

const releases: Readonly<Record<KubernetesVersion, string>> = {
  "1.31": "v1.31.0",
  "1.36": "v1.36.3",
  "1.37": "v1.37.3",
};

/** Clients parse the version, and k8s.io/kubernetes has none of its own when it is built as a module. */
function clusterModule(version: KubernetesVersion): Module {
  return {
    directory: join(sourceDir, "go", "cluster"),
    dependencies: version === kubernetesVersions[0] ? "go.mod" : `go-${version}.mod`,
    output: "cluster",
    ldflags: `-s -w -X k8s.io/component-base/version.gitVersion=${releases[version]}`,
    program: ".",
  };
}

const toolsModule: Module = {
  directory: join(sourceDir, "go", "tools"),
  dependencies: "go.mod",
  output: "tools",
  ldflags: "-s -w",
  program: ".",
};

function buildEnvironment({ cgo }: Module): NodeJS.ProcessEnv {
  return { ...process.env, CGO_ENABLED: cgo ? "1" : "0", GOGC: "400", GOWORK: "off" };
}

/** The cache key of a build, which covers every input that affects its output. */
export function buildKey(files: ReadonlyMap<string, Uint8Array>, goVersion: string, flags: string): string {
  const hash = createHash("sha256").update(JSON.stringify([goVersion, flags]));
  for (const name of [...files.keys()].sort()) {
    const content = files.get(name) ?? new Uint8Array();
    hash.update(JSON.stringify([name, content.length])).update(content);
  }
  return hash.digest("hex");
}

function sourcesOf({ directory, dependencies }: Module): Map<string, Uint8Array> {
  const named = [dependencies, dependencies.replace(/mod$/, "sum")];
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" }).filter(
    (name) => named.includes(name) || (name.endsWith(".go") && !name.endsWith("_test.go")),
  );
  return new Map(names.map((name) => [name, readFileSync(join(directory, name))]));
}

async function goVersion(): Promise<string> {
  const missing = missingGo();
  if (missing !== undefined) throw new BerthError("os", `compiling needs ${missing}`);
  return (await runOrThrow(["go", "version"])).trim();
}

function cachePath(module: Module, version: string): string {
  const flags = [module.ldflags, ...(module.flags ?? []), ...(module.cgo ? ["cgo"] : [])].join(" ");
  return join(cacheDir(), buildKey(sourcesOf(module), version, flags), module.output);
}

/** Builds a Go module unless it is cached, and returns the binary's path. */
async function build(module: Module, version: string, log: LogProgress): Promise<string> {
  const path = cachePath(module, version);
  if (existsSync(path)) return path;
  await mkdir(dirname(path), { recursive: true });
  const partial = `${path}.partial`;
  await compile(module, partial, log);
  await rename(partial, path);
  return path;
}

/** Classifies a line of `go build -v` output as a fetched module, a compiled package or something else. */
export function buildStep(line: string): "fetched" | "compiled" | "other" {
  if (line.startsWith("go: downloading ")) return "fetched";
  return /^[\w.~-]+(\/[\w.~-]+)*$/.test(line) ? "compiled" : "other";
}

/** Reports progress by counting the packages and modules that `go build -v` prints. */
async function compile(module: Module, output: string, log: LogProgress): Promise<void> {
  const startedAt = performance.now();
  const seconds = (): string => `${Math.round((performance.now() - startedAt) / 1000)} s`;
  let fetched = 0;
  let compiled = 0;
  let total: number | undefined;
  let rest = "";
  const errors: string[] = [];
  const onLine = (line: string): void => {
    const step = buildStep(line);
    if (step === "fetched") fetched += 1;
    else if (step === "compiled") compiled += 1;
    else if (line !== "" && errors.length < 50) errors.push(line);
  };
  log(`building ${module.output} from Go source (takes minutes on the first run, then cached)`);
  const timer = setInterval(() => {
    const of = total === undefined ? "" : ` of at most ${total}`;
    log(`building ${module.output}: ${fetched} modules fetched, ${compiled}${of} packages compiled, ${seconds()}`);
  }, 5000);
  const dependencies = `-modfile=${module.dependencies}`;
  const listing = run(["go", "list", "-C", module.directory, dependencies, "-deps", module.program], {
    env: buildEnvironment(module),
    timeoutMs: 600_000,
  });
  void listing.then((list) => {
    total = list.code === 0 ? list.stdout.split("\n").length : undefined;
  });
  const flags = [dependencies, "-v", "-trimpath", ...(module.flags ?? []), "-ldflags", module.ldflags];
  const args = ["build", "-C", module.directory, ...flags, "-o", output, module.program];
  const child = spawn("go", args, { env: buildEnvironment(module), stdio: ["ignore", "ignore", "pipe"] });
  child.stderr.setEncoding("utf8").on("data", (chunk: string) => {
    const lines = (rest + chunk).split("\n");
    rest = lines.pop() ?? "";
    lines.forEach(onLine);
  });
  const code = await new Promise<number>((resolve, reject) => {
    child.on("error", reject).on("close", (code_) => resolve(code_ ?? -1));
  }).finally(() => clearInterval(timer));
  if (code !== 0) throw new BerthError("os", `go build of ${module.output} failed:\n${errors.join("\n")}`);
  log(`built ${module.output}: ${compiled} packages compiled, ${seconds()}`);
}

/** Builds a program of the Go module in a directory unless it is cached, and returns its path. */
export async function goProgram(
  directory: string,
  output: string,
  log: LogProgress,
  program = ".",
  flags: readonly string[] = [],
): Promise<string> {
  return build({ ...toolsModule, directory, output, program, flags }, await goVersion(), log);
}

/** Returns the source directory and version of a dependency of the Go module in `directory`. */
export async function goDependency(directory: string, name: string): Promise<{ path: string; version: string }> {
  const output = await runOrThrow(["go", "-C", directory, "mod", "download", "-json", name], { timeoutMs: 120_000 });
  const module = JSON.parse(output) as { readonly Dir: string; readonly Version: string };
  return { path: module.Dir, version: module.Version };
}

async function compiledSource(module: Module, log: LogProgress): Promise<Source> {
  const cached = missingGo() === undefined && existsSync(cachePath(module, await goVersion()));
  return { name: "Go source", cached, obtain: async () => build(module, await goVersion(), log) };
}

/** The path of a program from conda-forge, or else compiled from the Go module of the same name in this folder. */
async function thirdPartyProgram(name: string, condaPackage: string, log: LogProgress): Promise<string> {
  const module = { ...toolsModule, directory: join(sourceDir, "go", name), output: name, program: "tool" };
  const sources = [condaSource(condaPackage, name, log), await compiledSource(module, log)];
  return (await firstAvailable(name, sources, log)).path;
}

/** Downloads or builds Helm unless it is cached, and returns its path. */
export function helmProgram(log: LogProgress): Promise<string> {
  return thirdPartyProgram("helm", "kubernetes-helm=4.2", log);
}

/** Builds kine, k3s's datastore, unless it is cached, and returns its path. Its SQLite driver is written in C. */
export async function kineProgram(log: LogProgress): Promise<string> {
  const { path } = await goDependency(join(sourceDir, "go", "kine"), "github.com/k3s-io/kine");
  return build({ ...toolsModule, directory: path, output: "kine", cgo: true }, await goVersion(), log);
}

/** Writes an image archive next to a built program unless it exists, and returns its path. */
export async function archiveOf(
  program: string,
  images: readonly ArchivedImage[],
  otherFiles: readonly ArchiveFile[] = [],
): Promise<string> {
  const path = `${program}.tar`;
  if (existsSync(path)) return path;
  const layer = [{ path: basename(program), content: await readFile(program), mode: 0o755 }, ...otherFiles];
  const partial = `${path}.partial`;
  await writeFile(partial, dockerArchive(layer, images));
  await rename(partial, path);
  return path;
}

/** Downloads or builds Traefik unless it is cached, and returns the path of an archive with its image. */
export async function traefikArchive(log: LogProgress): Promise<string> {
  const program = await thirdPartyProgram("traefik", "traefik=3.6", log);
  // conda-forge's build is position-independent: it needs the dynamic loader, though no library.
  const loaders = (parsePlatforms("") ?? []).map(({ loader }) => ({
    path: loader.slice(1),
    content: readFileSync(loader),
    mode: 0o755,
  }));
  return archiveOf(program, [{ name: traefikImage, entrypoint: ["/traefik"], user: "65532:65532" }], loaders);
}

export interface Toolchain {
  /** A program that runs etcd or any Kubernetes program, as its first argument says. */
  readonly cluster: string;
  /** The version that runs and where it came from, such as "Kubernetes v1.34.3 from conda-forge". */
  readonly description: string;
  /** The static program from test/lab/go/tools, which runs in any namespace. */
  readonly tools: string;
  /** docker-archive with the sandbox image, the backend image and a stand-in for busybox. */
  readonly images: string;
  /** Only in a lab whose datastore is kine. */
  readonly kine?: string;
}

/** Downloads Kubernetes and etcd unless they are cached. It needs Go only to compile them if every download fails. */
export async function prepareKubernetes(
  log: LogProgress,
  requested?: KubernetesVersion,
): Promise<Pick<Toolchain, "cluster" | "description">> {
  const version = requested ?? kubernetesVersions[0];
  const sources = [
    ...prebuiltKubernetes(requested, releases[version], log),
    await compiledSource(clusterModule(version), log),
  ];
  const { path: cluster, source } = await firstAvailable("Kubernetes", sources, log);
  const description = `${(await runOrThrow([cluster, "kubelet", "--version"])).trim()} from ${source}`;
  log(description);
  return { cluster, description };
}

/**
 * Builds or downloads everything that the lab runs, unless it is cached. Throws BerthError "os" with the compiler's
 * output on failure.
 */
export async function prepareToolchain(log: LogProgress, requested?: KubernetesVersion): Promise<Toolchain> {
  const version = await goVersion();
  // Download and compile in parallel, and wait for both even if one fails.
  const work = [prepareKubernetes(log, requested), build(toolsModule, version, log)] as const;
  await Promise.allSettled(work);
  const [kubernetes, tools] = await Promise.all(work);
  const toolImages = [
    { name: pauseImage, entrypoint: ["/tools", "pause"] },
    { name: backendImage, entrypoint: ["/tools", "backend"], user: "65532:65532" },
    // The lab cannot pull the real one (see test/lab/go/tools/busybox.go).
    { name: importPodImage, entrypoint: [] },
  ];
  const scripts = ["sleep", "chroot"].map((name) => ({
    path: `bin/${name}`,
    content: Buffer.from(`#!/tools ${name}\n`),
    mode: 0o755,
  }));
  const images = await archiveOf(tools, toolImages, scripts);
  return { ...kubernetes, tools, images };
}
