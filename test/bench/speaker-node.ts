import { readFileSync } from "node:fs";
import { join } from "node:path";
import { load } from "js-yaml";
import { nativeRootFs, root } from "../../scripts/image/names.ts";

interface DaemonSet {
  readonly spec: { template: { spec: { containers: [{ command: readonly string[] }] } } };
}

/** The built image's Node.js binary, followed by the flags that the manifest gives it in the speaker's pod. */
export function speakerNodeCommand(): [string, ...string[]] {
  const { spec } = load(readFileSync(join(root, "deploy/parts/4-speaker.yaml"), "utf8")) as DaemonSet;
  const [binary = "", ...args] = spec.template.spec.containers[0].command;
  return [join(nativeRootFs, binary), ...args.filter((arg) => arg.startsWith("--"))];
}
