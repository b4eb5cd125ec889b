/** Builds the software bill of materials for a release image, as CycloneDX 1.6 (ECMA-424) JSON. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { ReleaseOptions } from "./options.ts";

/** The contents of one platform's image. */
export interface ImageContents {
  /** The architecture as named by the OCI image specification, such as "amd64". */
  readonly architecture: string;
  /** Directories of npm packages. */
  readonly packages: readonly string[];
  /** The Debian packages that provide nft and the shared libraries, one per line: the name, a tab and the version. */
  readonly libraries: string;
}

export interface Component {
  readonly type: "library" | "platform";
  readonly name: string;
  readonly version: string;
  /** The package URL, which is also used as the `bom-ref`. */
  readonly purl: string;
  readonly cpe?: string;
  readonly licenses?: readonly { readonly expression: string }[];
}

/** @param osRelease The text of /etc/os-release, which identifies the distribution of the libraries. */
export function buildSbom(
  { version, image }: ReleaseOptions,
  { digest, createdAt }: { readonly digest: string; readonly createdAt: Date },
  contents: readonly ImageContents[],
  osRelease: string,
): object {
  const all = [
    nodeComponent(process.versions.node),
    ...contents.flatMap(({ packages }) => packages.map(npmComponent)),
    ...contents.flatMap(({ libraries, architecture }) => debianComponents(libraries, architecture, osRelease)),
  ];
  const byPurl = new Map(all.map((component) => [component.purl, component]));
  const components = [...byPurl.values()].sort((a, b) => (a.purl < b.purl ? -1 : 1));
  const name = image.split("/").at(-1) ?? image;
  const purl = `pkg:oci/${name}@${encodeURIComponent(digest)}?repository_url=${encodeURIComponent(image)}&tag=${version}`;
  return {
    $schema: "http://cyclonedx.org/schema/bom-1.6.schema.json",
    bomFormat: "CycloneDX",
    specVersion: "1.6",
    version: 1,
    metadata: {
      timestamp: createdAt.toISOString(),
      component: {
        type: "container",
        "bom-ref": purl,
        name: image,
        version,
        purl,
        licenses: [{ expression: "Apache-2.0" }],
      },
    },
    components: components.map((component) => ({ ...component, "bom-ref": component.purl })),
  };
}

function nodeComponent(version: string): Component {
  return {
    type: "platform",
    name: "node",
    version,
    purl: `pkg:github/nodejs/node@v${version}`,
    cpe: `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*`,
    licenses: [{ expression: "MIT" }],
  };
}

function npmComponent(directory: string): Component {
  const { name, version, license } = JSON.parse(readFileSync(join(directory, "package.json"), "utf8")) as {
    readonly name: string;
    readonly version: string;
    readonly license?: string;
  };
  const purl = `pkg:npm/${name.replace("@", "%40")}@${version}`;
  return { type: "library", name, version, purl, ...(license && { licenses: [{ expression: license }] }) };
}

function debianComponents(libraries: string, architecture: string, osRelease: string): Component[] {
  const [id, release] = ["ID", "VERSION_ID"].map((key) => new RegExp(`^${key}="?([^"\n]+)`, "m").exec(osRelease)?.[1]);
  return libraries
    .trim()
    .split("\n")
    .map((line) => {
      const [name = "", version = ""] = line.split(/(?::\w+)?\t/);
      const coordinates = `${encodeURIComponent(name)}@${encodeURIComponent(version)}`;
      const purl = `pkg:deb/${id}/${coordinates}?arch=${architecture}&distro=${id}-${release}`;
      return { type: "library", name, version, purl };
    });
}
