import { BerthError } from "../../lib/runtime/errors.ts";
import { flannelProgram, startFlannel } from "./flannel.ts";
import { stopLab } from "./lab.ts";
import { kubernetesVersions } from "./plan.ts";
import { type SharedLab, withLab } from "./shared.ts";
import { readState, standingOf } from "./state.ts";

/** Jest loads setup and teardown apart from each other, in one process; this is the way from the one to the other. */
export const handOver = globalThis as { berthLab?: SharedLab };

/** One of the values that a variable of the environment takes, so that the same stories run in several labs; undefined if unset. */
function chosen<T extends string>(name: string, values: readonly T[]): T | undefined {
  const wanted = process.env[name];
  if (wanted === undefined) return undefined;
  const found = values.find((value) => value === wanted);
  if (found === undefined) throw new BerthError("bad-flag", `${name} is "${wanted}": it takes ${values.join(", ")}`);
  return found;
}

/** In CI nobody could end a lab that somebody has left running (`make lab-up`, `make demo`); elsewhere it may be in use. */
async function endForgottenLab(): Promise<void> {
  const { CI: ci, BERTH_LAB: wanted } = process.env;
  if (ci === undefined || wanted === "keep" || standingOf(readState()) !== "kept") return;
  console.error("a lab was left running on this machine: ending it");
  await stopLab();
}

/** jest globalSetup of the e2e tests: one lab for all files. */
export default async function setup(): Promise<void> {
  await endForgottenLab();
  const flanneld =
    chosen("BERTH_LAB_NETWORK", ["routes", "flannel"]) === "flannel" ? await flannelProgram() : undefined;
  handOver.berthLab = await withLab({
    proxyMode: chosen("BERTH_LAB_PROXY", ["nftables", "iptables"] as const) ?? "nftables",
    kubernetes: chosen("BERTH_LAB_KUBERNETES", kubernetesVersions),
  });
  if (flanneld !== undefined) await startFlannel(handOver.berthLab.lab, flanneld);
}
