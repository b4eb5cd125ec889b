/** The plain manifest: the parts in deploy/parts and the CRDs, which have a place of their own, as one file. The chart has it too. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { imageName } from "../image/names.ts";

const root = join(import.meta.dirname, "../..");
export const manifestPath = join(root, "deploy/berth.yaml");
/** The chart lays its values over this copy. No link: Flux leaves links out of what it takes from a repository. */
export const chartManifestPath = join(root, "charts/berth/files/berth.yaml");

const description = "everything it takes to run, except an IPPool (examples/first-pool.yaml).";
const header = `# Berth: ${description}
# Made by \`make manifest\` from crds/ and deploy/parts/; change those. The image is the one \`make image\` builds.
`;

/** The text of both. The CRDs come second: namespace, CRDs, then whatever uses them. */
export function buildManifest(): string {
  const [namespace = "", ...others] = globSync("deploy/parts/*.yaml", { cwd: root }).sort();
  const crds = globSync("crds/*.yaml", { cwd: root }).sort();
  const parts = [namespace, ...crds, ...others].map((path) => {
    const text = readFileSync(join(root, path), "utf8").trim();
    return `---\n${text.replace(/^---\n/, "")}\n`;
  });
  return `${header}${parts.join("")}`;
}

/** The same for a release, which has an image of its own. */
export function buildReleaseManifest(version: string, image: string): string {
  const text = buildManifest().replace(header, `# Berth ${version}: ${description}\n`);
  return text.replaceAll(`image: ${imageName}\n`, `image: ${image}\n`);
}
