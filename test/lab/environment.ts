/** Starts the lab that the variables BERTH_LAB_… describe, so that the same tests and benchmarks run in different labs. */
import { BerthError } from "../../lib/runtime/errors.ts";
import { prepareCilium, startCilium } from "./addons/cilium.ts";
import { flannelProgram, startFlannel } from "./addons/flannel.ts";
import type { Lab, StartLabOptions } from "./lab.ts";
import { datastores, kubernetesVersions } from "./plan.ts";
import { type SharedLab, withLab } from "./shared.ts";

/** Returns an environment variable that must be one of `values`, or undefined if it is unset. */
function envChoice<T extends string>(name: string, values: readonly T[]): T | undefined {
  const wanted = process.env[name];
  if (wanted === undefined) return undefined;
  const found = values.find((value) => value === wanted);
  if (found === undefined)
    throw new BerthError("bad-flag", `invalid ${name} "${wanted}". Expected one of: ${values.join(", ")}`);
  return found;
}

/** Builds the pod network that BERTH_LAB_NETWORK names, and returns the function that starts it. */
async function preparePodNetwork(): Promise<((lab: Lab) => Promise<void>) | undefined> {
  const network = envChoice("BERTH_LAB_NETWORK", ["routes", "flannel", "cilium"]);
  if (network === "flannel") {
    const flanneld = await flannelProgram();
    return (lab) => startFlannel(lab, flanneld);
  }
  if (network !== "cilium") return undefined;
  const cilium = await prepareCilium();
  return (lab) => startCilium(lab, cilium);
}

/** Like `withLab`. The options override the variables. */
export async function withConfiguredLab(options: StartLabOptions = {}): Promise<SharedLab> {
  const startPodNetwork = await preparePodNetwork();
  const shared = await withLab({
    proxyMode: envChoice("BERTH_LAB_PROXY", ["nftables", "iptables"] as const) ?? "nftables",
    servers: Number(envChoice("BERTH_LAB_SERVERS", ["0", "1", "3"]) ?? 0),
    datastore: envChoice("BERTH_LAB_DATASTORE", datastores) ?? "etcd",
    kubernetes: envChoice("BERTH_LAB_KUBERNETES", kubernetesVersions),
    ...options,
  });
  await startPodNetwork?.(shared.lab);
  return shared;
}
