import { BerthError } from "../../lib/runtime/errors.ts";
import { prepareCilium, startCilium } from "./addons/cilium.ts";
import { flannelProgram, startFlannel } from "./addons/flannel.ts";
import { type Lab, stopLab } from "./lab.ts";
import { kubernetesVersions } from "./plan.ts";
import { type SharedLab, withLab } from "./shared.ts";
import { ownershipOf, readState } from "./state.ts";

/** Passes the lab from setup to teardown, which Jest loads separately in the same process. */
export const jestGlobals = globalThis as { berthLab?: SharedLab };

/**
 * Returns an environment variable that must be one of `values`, or undefined if it is unset. This lets the same tests
 * run in different labs.
 */
function envChoice<T extends string>(name: string, values: readonly T[]): T | undefined {
  const wanted = process.env[name];
  if (wanted === undefined) return undefined;
  const found = values.find((value) => value === wanted);
  if (found === undefined)
    throw new BerthError("bad-flag", `invalid ${name} "${wanted}". Expected one of: ${values.join(", ")}`);
  return found;
}

/**
 * In CI, stops a lab that `make lab-up` or `make demo` left running, since no user could. Elsewhere such a lab may be
 * in use.
 */
async function endForgottenLab(): Promise<void> {
  const { CI: ci, BERTH_LAB: wanted } = process.env;
  if (ci === undefined || wanted === "keep" || ownershipOf(readState()) !== "kept") return;
  console.error("stopping a lab that was left running on this machine");
  await stopLab();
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

/** jest globalSetup of the e2e tests: one lab for all files. */
export default async function setup(): Promise<void> {
  await endForgottenLab();
  const startPodNetwork = await preparePodNetwork();
  jestGlobals.berthLab = await withLab({
    proxyMode: envChoice("BERTH_LAB_PROXY", ["nftables", "iptables"] as const) ?? "nftables",
    servers: Number(envChoice("BERTH_LAB_SERVERS", ["0", "1", "3"]) ?? 0),
    kubernetes: envChoice("BERTH_LAB_KUBERNETES", kubernetesVersions),
  });
  await startPodNetwork?.(jestGlobals.berthLab.lab);
}
