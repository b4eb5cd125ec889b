/** The platforms that images are built for, by the names that containerd, Node, Debian and QEMU have for each. */
import { join } from "node:path";
import { imageDirectory, nativeRootFs, root } from "./names.ts";

interface Processor {
  /** As image-spec and Debian say it, after Go's GOARCH. */
  readonly architecture: string;
  /** As Node says it: process.arch. */
  readonly nodeArch: string;
  readonly triplet: string;
  /** The C library's loader, where the ABI of this processor has it. */
  readonly loader: string;
  /** The oldest model that clusters have, by QEMU's name: an image for another processor than this machine's is tried on it. */
  readonly oldestCpu: string;
}

const processors: readonly Processor[] = [
  {
    architecture: "amd64",
    nodeArch: "x64",
    triplet: "x86_64-linux-gnu",
    loader: "/lib64/ld-linux-x86-64.so.2",
    oldestCpu: "Nehalem",
  },
  {
    architecture: "arm64",
    nodeArch: "arm64",
    triplet: "aarch64-linux-gnu",
    loader: "/lib/ld-linux-aarch64.so.1",
    // Raspberry Pi 3: ARMv8.0, without the atomic instructions of 8.1. QEMU's model has the AES and SHA instructions that the board lacks, so
    // their absence is not tried: Node has them in its cryptographic libraries alone, which ask the kernel for them first.
    oldestCpu: "cortex-a53",
  },
];

/** Where the parts of an image for one platform come from, and how its programs are started on this machine. */
export interface Platform extends Processor {
  /** As users and image-spec write it: "linux/arm64". */
  readonly name: string;
  /** This machine's own: everything is here already. */
  readonly native: boolean;
  /** What other platforms need besides `node_modules`: see cross.ts. */
  readonly directory: string;
  /** The root file system of the image. */
  readonly rootFs: string;
  /** Node as its npm package has it. */
  readonly nodeHome: string;
  /** Where the shared libraries lie, by the paths that they have in the image. */
  readonly sysroot: string;
  /** Directories with packages that have native code; the first one that has a package counts. */
  readonly moduleDirectories: readonly string[];
}

/**
 * The platforms in a list such as "linux/amd64,linux/arm64", always in the same order; none named is this machine's own.
 * Undefined if one is named that no image can be built for.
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
