/** Builds the single-file manifest from deploy/parts and the CRDs in crds/, and the Helm chart's generated files. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { imageName } from "../image/names.ts";

const root = join(import.meta.dirname, "../..");
export const manifestPath = join(root, "deploy/berth.yaml");
export const chartManifestPath = join(root, "charts/berth/files/berth.yaml");
/**
 * The files that the chart's templates read, each with the file that it is a copy of. They are not symlinks, because Flux
 * drops symlinks when it fetches a repository.
 */
export const chartCopies: readonly (readonly [copy: string, source: string])[] = [
  [chartManifestPath, manifestPath],
  [join(root, "charts/berth/files/defaults.yaml"), join(root, "charts/berth/values.yaml")],
  [join(root, "charts/berth/files/avoid-dead-nodes.yaml"), join(root, "deploy/optional/avoid-dead-nodes.yaml")],
  [join(root, "charts/berth/files/prometheus-rules.yaml"), join(root, "deploy/optional/prometheus-rules.yaml")],
  [join(root, "charts/berth/files/mark-pods-not-ready.yaml"), join(root, "deploy/optional/mark-pods-not-ready.yaml")],
];

const description = "everything it takes to run, except an IPPool (examples/first-pool.yaml).";
const header = `# Berth: ${description}
# Made by \`make manifest\` from crds/ and deploy/parts/; change those. The image is the one \`make image\` builds.
`;

/**
 * Returns the manifest text in the order in which it must be applied: the namespace, the CRDs, then everything else.
 */
export function buildManifest(): string {
  const [namespace = "", ...others] = globSync("deploy/parts/*.yaml", { cwd: root }).sort();
  const crds = globSync("crds/*.yaml", { cwd: root }).sort();
  const parts = [namespace, ...crds, ...others].map((path) => {
    const text = readFileSync(join(root, path), "utf8").trim();
    return `---\n${text.replace(/^---\n/, "")}\n`;
  });
  return `${header}${parts.join("")}`;
}

/** Returns the manifest for a release, which uses the release's own image. */
export function buildReleaseManifest(version: string, image: string): string {
  const text = buildManifest().replace(header, `# Berth ${version}: ${description}\n`);
  return text.replaceAll(`image: ${imageName}\n`, `image: ${image}\n`);
}
