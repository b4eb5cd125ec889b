/** What `make release` is asked for: a version, and the name under which a registry has the image. */

export interface ReleaseOptions {
  /** Without a leading v. */
  readonly version: string;
  /** With its registry, without a tag. */
  readonly image: string;
}

/** Semantic versioning 2.0.0 without build metadata: the version is the image's tag too, which has no "+". */
const versionPattern =
  /^(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}(-(0|[1-9]\d*|\d*[a-z-][\da-z-]*)(\.(0|[1-9]\d*|\d*[a-z-][\da-z-]*))*)?$/i;
/** A node takes a first part without a dot or a port for a path on a public registry: the name in the manifest would be another one's. */
const hostPattern = /^(localhost|[a-z\d-]+(\.[a-z\d-]+)+|[a-z\d.-]+:\d{1,5})$/;
/** As the distribution specification has names of repositories. */
const pathPattern = /^[a-z\d]+((\.|_|__|-+)[a-z\d]+)*(\/[a-z\d]+((\.|_|__|-+)[a-z\d]+)*)*$/;
const example = "make release VERSION=1.2.3 IMAGE=registry.example.com/berth";

/** Checks both; else what is wrong, and the way out. */
export function parseReleaseOptions(version: string, image: string): ReleaseOptions | string {
  if (!versionPattern.test(version) || version.length > 128) {
    return `VERSION="${version}" is invalid: must be a version such as 1.2.3 or 1.2.3-rc.1, without a leading v. Example: ${example}`;
  }
  const [host = "", ...path] = image.split("/");
  if (!hostPattern.test(host) || !pathPattern.test(path.join("/"))) {
    return `IMAGE="${image}" is invalid: must be a registry host followed by a lowercase path, without a tag. Example: ${example}`;
  }
  return { version, image };
}
