/** MetalLB for the lab's cluster, as the load balancer to migrate from. */
import { join } from "node:path";
import { sourceDir } from "../paths.ts";
import { archiveOf, goDependency, goProgram, progressLogger } from "../toolchain/toolchain.ts";

const directory = join(sourceDir, "go", "metallb");
const MODULE = "go.universe.tf/metallb";

export interface Metallb {
  /** Archives for loadImage, with the image names that the manifest uses. */
  readonly images: readonly string[];
  readonly manifest: string;
}

/** Builds MetalLB unless it is cached, which takes minutes. */
export async function prepareMetallb(): Promise<Metallb> {
  const { path, version } = await goDependency(directory, MODULE);
  const log = progressLogger("metallb");
  const images: string[] = [];
  for (const name of ["controller", "speaker"]) {
    const program = await goProgram(directory, name, log, `${MODULE}/${name}`);
    images.push(await archiveOf(program, [{ name: `quay.io/metallb/${name}:${version}`, entrypoint: [`/${name}`] }]));
  }
  return { images, manifest: join(path, "config/manifests/metallb-native.yaml") };
}
