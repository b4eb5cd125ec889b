/** The platforms that images are built for, with the names that containerd, Node, Debian and QEMU use for each. */
import { join } from "node:path";
import { imageDirectory, nativeRootFs, root } from "./names.ts";

interface Processor {
  /** The name in image-spec and Debian, which follows Go's GOARCH. */
  readonly architecture: string;
  /** The name in Node's process.arch. */
  readonly nodeArch: string;
  /** The GNU target triplet, which prefixes the names of the cross compiler's tools. */
  readonly triplet: string;
  /** The path of the dynamic loader in this architecture's ABI. */
  readonly loader: string;
  /** QEMU's name for the oldest CPU model that Berth expects to run on. Cross-built images are smoke-tested on it. */
  readonly oldestCpu: string;
}

const processors: readonly Processor[] = [
  {
    architecture: "amd64",
    nodeArch: "x64",
    triplet: "x86_64-linux-gnu",
    loader: "/lib64/ld-linux-x86-64.so.2",
    // A common default for virtual machines. It lacks x86-64-v2, for which koffi is compiled, so some of koffi's
    // features, such as structs with explicit alignment, crash on it.
    oldestCpu: "kvm64",
  },
  {
    architecture: "arm64",
    nodeArch: "arm64",
    triplet: "aarch64-linux-gnu",
    loader: "/lib/ld-linux-aarch64.so.1",
    // The CPU of the Raspberry Pi 3: ARMv8.0, without the atomic instructions of 8.1. QEMU's model has AES and SHA
    // instructions that the real board lacks, so the smoke test cannot show that Node runs without them. That is safe,
    // because Node uses them only in its cryptographic libraries, which first ask the kernel whether they are
    // available.
    oldestCpu: "cortex-a53",
  },
];

/** Where the parts of one platform's image come from, and how to run its programs on this machine. */
export interface Platform extends Processor {
  /** The name that users and image-spec use, such as "linux/arm64". */
  readonly name: string;
  /** True for this machine's own platform, for which nothing needs to be fetched. */
  readonly native: boolean;
  /** Holds the files fetched for a cross build (see cross.ts). */
  readonly directory: string;
  /** The root file system of the image. */
  readonly rootFs: string;
  /** The directory of Node's npm package for this platform. */
  readonly nodeHome: string;
  /** The root under which the shared libraries have the same paths as in the image. */
  readonly sysroot: string;
  /** The node_modules directories to search for native packages, in order. */
  readonly moduleDirectories: readonly string[];
}

/**
 * Parses a list such as "linux/amd64,linux/arm64" into platforms in a fixed order. An empty list means this machine's
 * platform. Returns undefined if any platform is unsupported.
 */
export function parsePlatforms(list: string, hostArch: string = process.arch): readonly Platform[] | undefined {
  const names = list.split(/[\s,]+/).filter((name) => name !== "");
  const requested = names.map((name) => {
    const [, short = ""] = /^(?:linux\/)?(\w+)(?:\/v8)?$/.exec(name) ?? [];
    return processors.find(({ architecture, triplet }) => architecture === short || triplet.startsWith(`${short}-`));
  });
  if (names.length === 0) requested.push(processors.find(({ nodeArch }) => nodeArch === hostArch));
  if (requested.includes(undefined)) return undefined;
  return processors
    .filter((processor) => requested.includes(processor))
    .map((processor) => createPlatform(processor, processor.nodeArch === hostArch));
}

const platformName = ({ architecture }: Processor): string => `linux/${architecture}`;
export const platformNames: readonly string[] = processors.map(platformName);

function createPlatform(processor: Processor, native: boolean): Platform {
  const directory = join(imageDirectory, processor.architecture);
  const installed = join(root, "node_modules");
  const fetched = join(directory, "node_modules");
  const nodePackage = `node-linux-${processor.nodeArch}`;
  return {
    ...processor,
    name: platformName(processor),
    native,
    directory,
    rootFs: native ? nativeRootFs : join(directory, "root"),
    nodeHome: join(native ? join(installed, "node/node_modules") : fetched, nodePackage),
    sysroot: native ? "/" : join(directory, "system"),
    moduleDirectories: native ? [installed] : [fetched, installed],
  };
}
