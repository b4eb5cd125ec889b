/** Traefik as the Ingress controller of the lab's cluster: its image, its manifest and the Gateway API CRDs. */
import { join } from "node:path";
import { sourceDir } from "../paths.ts";
import { goDependency, progressLogger, traefikArchive } from "../toolchain/toolchain.ts";

const directory = join(sourceDir, "go", "traefik");
export const traefikManifest = join(directory, "install.yaml");

export interface Traefik {
  /** An archive for loadImage. */
  readonly image: string;
  /** A directory of manifests, to be applied before `manifest`; one of them is too long for a client-side apply. */
  readonly gatewayCrds: string;
  readonly manifest: string;
}

/** Downloads Traefik once, or else compiles it, which takes many minutes. */
export async function prepareTraefik(): Promise<Traefik> {
  const image = await traefikArchive(progressLogger("traefik"));
  const gatewayApi = await goDependency(directory, "sigs.k8s.io/gateway-api");
  return {
    image,
    gatewayCrds: join(gatewayApi.path, "config/crd/standard"),
    manifest: traefikManifest,
  };
}
