/** CoreDNS as the DNS of the lab's cluster. A pod must name it in its `dnsConfig`. */
import { join } from "node:path";
import type { Lab } from "../lab.ts";
import { sourceDir } from "../paths.ts";
import { condaPrograms } from "../toolchain/conda.ts";
import { archiveOf, progressLogger } from "../toolchain/toolchain.ts";

/** As in coredns.yaml. */
export const CLUSTER_DNS = { IPv4: "10.96.0.10", IPv6: "fd96::a" } as const;

/** Does not wait for the DaemonSet kube-system/coredns. Throws BerthError "os" if the download needs micromamba. */
export async function installCoreDns(lab: Lab): Promise<void> {
  const directory = await condaPrograms(["coredns=1.8"], ["coredns"], progressLogger("coredns"));
  const image = { name: "lab.local/coredns:1", entrypoint: ["/coredns"], user: "65532:65532" };
  await lab.loadImage(await archiveOf(join(directory, "coredns"), [image]));
  await lab.apply(join(sourceDir, "addons", "coredns.yaml"));
}
