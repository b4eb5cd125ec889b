/** Installs, configures and removes a real MetalLB in the lab. */
import type { Metallb } from "../lab/addons/metallb.ts";
import type { Berth } from "./berth.ts";

export const metallbNamespace = "metallb-system";

export function metallbObject(kind: string, name: string, spec: object): object {
  const apiVersion = `metallb.io/${kind === "BGPPeer" ? "v1beta2" : "v1beta1"}`;
  return { apiVersion, kind, metadata: { name, namespace: metallbNamespace }, spec };
}

/** Returns once MetalLB runs and has accepted the configuration. Berth must not manage its Services. */
export async function installMetallb(berth: Berth, metallb: Metallb, configuration: readonly object[]): Promise<void> {
  const { lab } = berth;
  for (const image of metallb.images) await lab.loadImage(image);
  await lab.apply(metallb.manifest);
  for (const program of ["deployment/controller", "daemonset/speaker"])
    await berth.kubectl("-n", metallbNamespace, "rollout", "status", program, "--timeout=180s");
  await lab.waitFor("MetalLB's webhook", () => berth.apply(...configuration).then(() => true), { timeoutMs: 120_000 });
}

export async function uninstallMetallb(berth: Berth, metallb: Metallb): Promise<void> {
  await berth.kubectl("delete", "-f", metallb.manifest, "--ignore-not-found", "--timeout=120s");
}
