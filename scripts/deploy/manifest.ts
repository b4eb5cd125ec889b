/** Builds the single-file manifest from deploy/parts and the CRDs in crds/, and the Helm chart's generated files. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { imageName } from "../image/names.ts";

const root = join(import.meta.dirname, "../..");
export const manifestPath = join(root, "deploy/berth.yaml");
/** In a folder of its own, so that users who apply all of deploy/ do not gain its permissions in an upgrade. */
export const recommendedManifestPath = join(root, "deploy/recommended/berth.yaml");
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

/**
 * Returns the manifest with avoidDeadNodes on. It is complete, so that one command installs, upgrades or removes it. A
 * patch would have to be repeated after each upgrade, and would restart the speakers twice.
 */
export function buildRecommendedManifest(): string {
  const lastVariable = "- { name: BERTH_STARTUP_SOCKET, valueFrom: { fieldRef: { fieldPath: metadata.uid } } }\n";
  const plain = readFileSync(join(root, "deploy/parts/4-speaker.yaml"), "utf8").trim();
  let speaker = replaceOnce(
    plain,
    lastVariable,
    `${lastVariable}            - { name: BERTH_AVOID_DEAD_NODES, value: "true" }\n`,
  );
  speaker = replaceOnce(speaker, "add: [NET_RAW]", "add: [NET_RAW, NET_ADMIN]");
  speaker = replaceOnce(
    speaker,
    "other capabilities are dropped: it can open packet sockets but cannot change the node's configuration.",
    "other capabilities are dropped, except NET_ADMIN, with which avoidDeadNodes writes nftables rules.",
  );
  // The permissions come first, so that the new speakers find them.
  const permissions = readFileSync(join(root, "deploy/optional/avoid-dead-nodes.yaml"), "utf8").replace(/^#.*\n/gm, "");
  const comment = "# Lets the speakers read Services, which avoidDeadNodes needs.";
  return replaceOnce(buildManifest(), plain, `${comment}\n${permissions}---\n${speaker}`).replace(
    header,
    `${header}# This variant has avoidDeadNodes on, so the speakers have NET_ADMIN and may read all Services.\n`,
  );
}

function replaceOnce(text: string, old: string, replacement: string): string {
  const parts = text.split(old);
  if (parts.length !== 2) throw new Error(`deploy/parts must contain this exactly once: ${old}`);
  return parts.join(replacement);
}

/** Returns a manifest for a release, which uses the release's own image. */
export function buildReleaseManifest(version: string, image: string, manifest = buildManifest()): string {
  const text = manifest.replace(header, `# Berth ${version}: ${description}\n`);
  return text.replaceAll(`image: ${imageName}\n`, `image: ${image}\n`);
}
