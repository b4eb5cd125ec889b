/** Lists what each test file needs from the machine, and finds out what is missing by trying it. */
import { existsSync } from "node:fs";
import { delimiter, matchesGlob } from "node:path";
import { runOrThrow, searchPath } from "../../test/lab/host/run.ts";
import {
  missingForLab,
  missingForNetworkNamespaces,
  missingForUserNamespace,
  missingGo,
} from "../../test/lab/prerequisites.ts";
import { findBrowser } from "../../test/lab/toolchain/browser.ts";
import { debianMirror } from "../../test/lab/toolchain/debian-release.ts";
import { cniPlugins, ensurePackages, missingPackages } from "../../test/lab/toolchain/packages.ts";
import { prepareKubernetes } from "../../test/lab/toolchain/toolchain.ts";
import { root } from "./stages.ts";

/** Returns undefined, or a phrase that completes "needs …". */
type Probe = () => Promise<string | undefined> | string | undefined;

/** A probe that passes unless `attempt` rejects. */
const tries =
  (phrase: string, attempt: () => Promise<unknown>): Probe =>
  () =>
    attempt().then(
      () => undefined,
      () => phrase,
    );
const runs = (phrase: string, ...argv: string[]): Probe => tries(phrase, () => runOrThrow(argv, { cwd: root }));

const apt = runs("apt-get, to download Debian packages", "apt-get", "--version");
const checkout = runs("git and a Git checkout", "git", "rev-parse", "HEAD");
const addon = runs(
  "the raw-socket addon (install python3, make and g++, then run npm run build)",
  process.execPath,
  "--eval",
  'require("raw-socket")',
);
const browser = tries("an installed Chrome or Chromium", async () => runOrThrow([await findBrowser(), "--version"]));
const shells = tries("zsh, fish and script to be installed", async () => {
  await ensurePackages(console.log, { zsh: "zsh", fish: "fish" });
  for (const program of ["zsh", "fish", "script"]) await runOrThrow([program, "--version"]);
});
const kubernetes = tries("a download of Kubernetes, or Go to compile it", () => prepareKubernetes(console.log));
const labPrograms: Probe = () => {
  const names = missingPackages(searchPath.split(delimiter), existsSync).join(", ");
  return tries(`the packages ${names}`, () => ensurePackages(console.log))();
};
const mirror: Probe = () => (debianMirror() === undefined ? "a Debian mirror in the apt sources" : undefined);
const network = [missingForNetworkNamespaces, labPrograms, addon];
const lab = [missingForLab, labPrograms, tries("the CNI plugins", () => cniPlugins(console.log)), addon];

/** The first matching pattern applies. A file that matches none runs everywhere. */
export const REQUIREMENTS: Readonly<Record<string, readonly Probe[]>> = {
  "scripts/image.ts": [addon],
  "test/{rules/house-rules,scripts/progress}.test.ts": [checkout],
  "test/speaker/{bgp/bgp-speaker,bgp/resets,eligibility/uplink,layer2/io/protocol}.test.ts": [addon],
  "test/cli/kubectl.e2e.ts": [kubernetes],
  "test/cli/shells.e2e.ts": [shells],
  "test/controller/web-ui/browser.e2e.ts": [browser],
  "test/demo/*.e2e.ts": [...network, missingForUserNamespace, apt, kubernetes],
  "test/deploy/alerts.e2e.ts": [apt, addon],
  "test/deploy/chart/*.e2e.ts": [missingGo],
  "test/docs/frr/*.e2e.ts": [...network, mirror],
  "test/e2e/{allocation,crds,matrix,smoke}.e2e.ts": lab,
  "test/e2e/*.e2e.ts": [...lab, apt],
  "test/guest/*.e2e.ts": [...network, apt, kubernetes],
  "test/lab/toolchain/go-tools.e2e.ts": [missingGo],
  "test/scripts/container/*.e2e.ts": [...network, mirror],
  "test/scripts/makefile.test.ts": [runs("make", "make", "--version")],
  "test/scripts/release/{audit,other-systems}.e2e.ts": [],
  "test/scripts/release/{machines,release}.e2e.ts": [addon, apt],
  "test/scripts/release/platforms.e2e.ts": [...network, apt],
  "test/scripts/release/workflows.e2e.ts": [runs("micromamba", "micromamba", "--version")],
  "test/speaker/network/{bgp,dhcp}*.e2e.ts": [...network, apt],
  "test/speaker/nftables/versions/*.e2e.ts": [...network, mirror],
  "test/**/*.e2e.ts": network,
};

/** Bounded by the probes above, each of which runs once. */
const results = new Map<Probe, ReturnType<Probe>>();

/** Returns the first thing that the machine lacks to run a file, as a phrase that completes "needs …". */
export async function missingFor(file: string): Promise<string | undefined> {
  const [, probes = []] = Object.entries(REQUIREMENTS).find(([pattern]) => matchesGlob(file, pattern)) ?? [];
  for (const probe of probes) {
    if (!results.has(probe)) results.set(probe, probe());
    const missing = await results.get(probe);
    if (missing !== undefined) return missing;
  }
  return undefined;
}
