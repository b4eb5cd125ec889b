/** Builds what the conformance specs need besides the lab, from Go modules and Debian packages. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { parseLdd } from "../../scripts/image/base.ts";
import { runOrThrow } from "../lab/host/run.ts";
import { type ArchiveFile, dockerArchive } from "../lab/toolchain/archive.ts";
import { ensurePackages, unpackedPackages } from "../lab/toolchain/packages.ts";
import { goProgram, type LogProgress } from "../lab/toolchain/toolchain.ts";

interface Programs {
  readonly specs: string;
  readonly dns: string;
  /** An archive with the image for the specs' pods, under the name that they expect. */
  readonly image: string;
}

/**
 * The commands taken from Busybox. Its nc and wget lack flags that the specs use, and its shell prefers them to any
 * others.
 */
const APPLETS = ["nslookup", "grep", "sleep", "timeout"];

async function executable(path: string, source: string): Promise<ArchiveFile> {
  return { path, content: await readFile(source), mode: 0o755 };
}

/** Returns the programs' shared libraries and loader, at their paths on this machine. */
async function librariesOf(programs: readonly string[]): Promise<readonly ArchiveFile[]> {
  const listed = await runOrThrow(["ldd", ...programs]);
  const loaders = listed.match(/(?<=^\s+)\/\S+(?= \(0x)/gm) ?? [];
  return Promise.all([...new Set([...parseLdd(listed), ...loaders])].map((path) => executable(path.slice(1), path)));
}

async function writeImage(path: string, name: string, agnhost: string): Promise<void> {
  const debian = await unpackedPackages("conformance", ["busybox-static", "netcat-openbsd", "wget"]);
  const find = async (file: string) => (await runOrThrow(["find", debian, "-path", `*/bin/${file}`])).trim();
  const busybox = await find("busybox");
  const linked = { sh: "/bin/sh", curl: "/usr/bin/curl", nc: await find("nc.openbsd"), wget: await find("wget") };
  const programs = await Promise.all([
    executable("agnhost", agnhost),
    ...Object.entries(linked).map(([command, source]) => executable(`bin/${command}`, source)),
    ...APPLETS.map((applet) => executable(`bin/${applet}`, busybox)),
  ]);
  // Keeps a spec that expects no response from waiting for twenty retries.
  const wgetrc = { path: "etc/wgetrc", content: Buffer.from("tries = 1\n") };
  const files = [...programs, wgetrc, ...(await librariesOf(Object.values(linked)))];
  await writeFile(path, dockerArchive(files, [{ name, entrypoint: ["/agnhost"], args: ["pause"] }]));
}

/** Compiles for minutes unless the result is cached. Writes the image into `directory`. */
export async function preparePrograms(directory: string, log: LogProgress): Promise<Programs> {
  await ensurePackages(log);
  const specs = await goProgram(import.meta.dirname, "specs", log, "./specs");
  const dns = await goProgram(import.meta.dirname, "dns", log, "./dns");
  const agnhost = await goProgram(import.meta.dirname, "agnhost", log, "tool");
  const image = join(directory, "agnhost.tar");
  await writeImage(image, (await runOrThrow([specs, "--image-name"])).trim(), agnhost);
  return { specs, dns, image };
}
