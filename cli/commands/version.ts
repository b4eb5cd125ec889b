/** Declares `kubectl berth version`. */
import { type Command, Option } from "commander";
import type { KubeApi } from "../../lib/kube/api.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { asText, fields, items } from "../../lib/model/decode.ts";
import { version } from "../../lib/program/version.ts";
import { listItems } from "../cluster/read.ts";
import type { OpenSession } from "../connect/session.ts";
import { type OutputOptions, printResult } from "../output/terminal.ts";
import { escapeControlCharacters } from "../output/text.ts";

/** A component has two images during an upgrade, and none if it has no pods. */
interface ClusterImages {
  readonly controllerImages: readonly string[];
  readonly speakerImages: readonly string[];
}

export function addVersionCommand(program: Command, openSession: OpenSession): void {
  program
    .command("version")
    .description("Print the plugin's version and the images that Berth runs in the cluster")
    .option("--client", "Print only the plugin's version, without contacting the cluster")
    .addOption(new Option("-o, --output <format>", "Output format").choices(["json", "yaml"]))
    .action(async ({ client, output }: OutputOptions & { readonly client?: boolean }) => {
      let images: ClusterImages | undefined;
      try {
        if (!client) images = await readImages((await openSession()).api);
      } finally {
        // Like kubectl, print the client's version even if the cluster cannot be read.
        printResult(output, { clientVersion: version, ...images }, () => renderVersions(images));
      }
    });
}

async function readImages(api: KubeApi): Promise<ClusterImages> {
  const imagesOf = async (component: string): Promise<readonly string[]> => {
    const labelSelector = `app.kubernetes.io/name=berth,app.kubernetes.io/component=${component}`;
    const pods = await listItems(api, apiPath("v1", "pods"), { labelSelector });
    const containers = pods.flatMap((pod) => items(fields(fields(pod)["spec"])["containers"]).map(fields));
    const images = containers.filter(({ name }) => name === component).flatMap(({ image }) => asText(image) ?? []);
    return [...new Set(images)].sort();
  };
  const [controllerImages, speakerImages] = await Promise.all([imagesOf("controller"), imagesOf("speaker")]);
  return { controllerImages, speakerImages };
}

function renderVersions(images: ClusterImages | undefined): string {
  const list = (names: readonly string[]) => escapeControlCharacters(names.join(", ")) || "<none>";
  const cluster = images && [
    `Controller Image: ${list(images.controllerImages)}`,
    `Speaker Image: ${list(images.speakerImages)}`,
  ];
  return [`Client Version: ${version}`, ...(cluster ?? [])].join("\n");
}
