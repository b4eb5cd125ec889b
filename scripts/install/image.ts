/** Builds the image for the nodes, and pushes it to a registry or imports it on each node. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { KubeApi } from "../../lib/kube/api.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { fields, items } from "../../lib/model/decode.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { findProgram } from "../../test/lab/host/run.ts";
import { ensurePackages } from "../../test/lab/toolchain/packages.ts";
import { buildInstallImage } from "../image/install-image.ts";
import { importPodImage, installArchivePath, localRepository } from "../image/names.ts";
import { platformNames } from "../image/platform.ts";
import { type LinuxNode, readNodes } from "./checks.ts";
import { command, type Tools, warn } from "./commands.ts";

const POD_LABEL = "berth.dev/import-image";
const POD_START_MS = 180_000;

/** The image to install. It is built and imported, built and pushed, or exists already. */
export type ImageSource =
  | { readonly kind: "import"; readonly repository: string }
  | { readonly kind: "push"; readonly repository: string; readonly isPlainHttp: boolean }
  | { readonly kind: "existing"; readonly repository: string; readonly tag: string };
type Registry = Extract<ImageSource, { kind: "push" }>;

export const IMPORTED: ImageSource = { kind: "import", repository: localRepository };

/** Parses INSTALL_IMAGE and REGISTRY. Without either, the previous run's choice remains. */
export function chooseImageSource(image: string, registry: string, previous: ImageSource = IMPORTED): ImageSource {
  if (image === "") return parseRegistry(registry) ?? previous;
  if (image === "none") return parseRegistry(registry) ?? (previous.kind === "existing" ? IMPORTED : previous);
  if (registry !== "")
    throw new BerthError(
      "bad-flag",
      `INSTALL_IMAGE builds nothing to push to REGISTRY=${registry}. Set only one of them`,
    );
  const [, repository, tag] =
    /^((?:[\w.[\]:-]+\/)?[a-z\d][a-z\d._/-]*):(\w[\w.-]*(?:@sha256:[a-f\d]{64})?)$/.exec(image) ?? [];
  if (repository !== undefined && tag !== undefined) return { kind: "existing", repository, tag };
  const remedy = "Use a name with a tag, such as registry.example.com/berth:1.2.3";
  throw new BerthError("bad-flag", `INSTALL_IMAGE: invalid value "${image}". ${remedy}`);
}

/** Accepts HOST[:PORT][/PATH], also as a URL and with the final /berth. */
export function parseRegistry(text: string): Registry | undefined {
  if (text === "") return undefined;
  const prefix = text.replace(/^https?:\/\//i, "").replace(/(\/berth)?\/*$/, "");
  if (!/^[\w.[\]:-]+(\/[a-z\d._-]+)*$/.test(prefix))
    throw new BerthError("bad-flag", `REGISTRY: invalid value "${text}". Use a form such as registry.example.com/team`);
  return { kind: "push", repository: `${prefix}/berth`, isPlainHttp: /^http:/i.test(text) };
}

/** Returns the tag, which is derived from the image's digest. */
export async function buildImage(nodes: readonly LinuxNode[]): Promise<string> {
  for (const { name, info } of nodes) {
    if (platformNames.includes(`linux/${info["architecture"]}`)) continue;
    const remedy = `Berth runs on ${platformNames.join(" and ")}. On a Raspberry Pi, install a 64-bit OS`;
    throw new BerthError("bad-config", `cannot build an image for ${name} (${info["architecture"]}). ${remedy}`);
  }
  const list = [...new Set(nodes.map(({ info }) => `linux/${info["architecture"]}`))].sort().join(",");
  console.log(`Building the image for ${list}`);
  return buildInstallImage(list);
}

/** Returns the tag of an image that the nodes have or can pull. The cluster changes only after a successful build. */
export async function provideImage(
  api: KubeApi,
  tools: Tools,
  nodes: readonly LinuxNode[],
  source: ImageSource,
  options: Omit<ImportOptions, "tag">,
): Promise<string> {
  if (source.kind === "import") {
    requireImportable(nodes);
    const tag = await buildImage(nodes);
    await importImage(api, tools, nodes, { ...options, tag });
    return tag;
  }
  for (const { name, isReady } of nodes) if (!isReady) warn(`${name} is not Ready. It pulls the image when it is back`);
  if (source.kind === "push") return buildAndPush(source, nodes);
  console.log(`Using ${source.repository}:${source.tag}. To build the image instead, add INSTALL_IMAGE=none`);
  return source.tag;
}

async function buildAndPush({ repository, isPlainHttp }: Registry, nodes: readonly LinuxNode[]): Promise<string> {
  await ensurePackages(console.log, { skopeo: "skopeo" }).catch((cause) => {
    const remedy = "Install it with your package manager, such as brew, dnf or pacman";
    throw new BerthError("not-found", `REGISTRY needs skopeo, which is not on the PATH. ${remedy}`, { cause });
  });
  const tag = await buildImage(nodes);
  console.log(`Pushing ${repository}:${tag}`);
  // The policy concerns the signature of the source, which was just built here.
  const skopeo = command(findProgram("skopeo") ?? "skopeo", "--insecure-policy");
  const flags = ["--all", "--quiet", `--dest-tls-verify=${!isPlainHttp}`];
  await skopeo(["copy", ...flags, `oci-archive:${installArchivePath}`, `docker://${repository}:${tag}`]).catch(
    (cause) => {
      const remedy = "Log in with skopeo login or docker login. For a plain HTTP registry, write REGISTRY=http://HOST";
      throw new BerthError("os", `cannot push to ${repository}: ${BerthError.from(cause).message}\n${remedy}`);
    },
  );
  return tag;
}

/** Throws "bad-config" unless every node runs k3s or plain containerd. */
export function requireImportable(nodes: readonly LinuxNode[]): void {
  for (const { name, labels, info } of nodes) {
    // Only a label identifies MicroK8s. A ctr on its PATH would belong to another containerd, such as Docker's.
    const isMicroK8s = "microk8s.io/cluster" in labels;
    const setup = [info["containerRuntimeVersion"], info["kubeletVersion"], info["osImage"]].join(", ");
    if (isMicroK8s || !setup.startsWith("containerd://") || /\+rke2|\+k0s|Talos|Bottlerocket/.test(setup))
      throw new BerthError("bad-config", `cannot import an image on ${name} (${setup}). Add REGISTRY=HOST/PATH`);
  }
}

/**
 * Runs in the node's root file system, with the archive as its input. The kubelet deletes an unpinned image from a
 * filling disk, and could not pull this one again. The installed image stays pinned for a rollback.
 */
const IMPORT_SCRIPT = `PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin:/run/current-system/sw/bin
images="$1 --namespace k8s.io images"
$images import -
$images label "$2" io.cri-containerd.pinned=pinned
[ "$2" != "$3" ] || exit 0
for old in $($images list --quiet 'name~=^${localRepository}:build-'); do
  [ "$old" = "$2" ] || [ "$old" = "$3" ] || $images label "$old" io.cri-containerd.pinned=
done`;

interface ImportOptions {
  readonly tag: string;
  readonly installedTag: string | undefined;
  readonly podImage: string | undefined;
}

/** The pods run in kube-system, which Pod Security normally exempts. They end by themselves if this process is killed. */
function importPod(node: string, image: string): object {
  const container = {
    name: "import",
    image,
    imagePullPolicy: "IfNotPresent",
    command: ["sleep", "900"],
    securityContext: { privileged: true },
    volumeMounts: [{ name: "host", mountPath: "/host" }],
  };
  const spec = {
    ...{ nodeName: node, hostNetwork: true, tolerations: [{ operator: "Exists" }], restartPolicy: "Never" },
    ...{ automountServiceAccountToken: false, terminationGracePeriodSeconds: 0, activeDeadlineSeconds: 900 },
    containers: [container],
    volumes: [{ name: "host", hostPath: { path: "/" } }],
  };
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { generateName: "berth-import-", labels: { [POD_LABEL]: "" } },
    spec,
  };
}

/** Returns false if the node went down first. */
async function untilRunning(api: KubeApi, node: string, pod: string): Promise<boolean> {
  for (const deadline = Date.now() + POD_START_MS; ; await sleep(1_000)) {
    const status = fields(
      fields(await api.get(apiPath("v1", "pods", { namespace: "kube-system", name: pod })))["status"],
    );
    if (status["phase"] === "Running") return true;
    if (!(await readNodes(api)).some(({ name, isReady }) => name === node && isReady)) return false;
    const waiting = fields(fields(fields(items(status["containerStatuses"])[0])["state"])["waiting"]);
    if (/Image/.test(`${waiting["reason"]}`) || status["phase"] === "Failed" || Date.now() > deadline) {
      const cause = waiting["message"] ?? status["message"] ?? `it is ${status["phase"]}`;
      throw new BerthError("os", `its pod does not start: ${cause}\nIMPORT_IMAGE=NAME replaces the pod's image`);
    }
  }
}

async function importImage(api: KubeApi, tools: Tools, nodes: readonly LinuxNode[], options: ImportOptions) {
  const { tag, installedTag, podImage = importPodImage } = options;
  const kubectl: Tools["kubectl"] = (args, input) => tools.kubectl(["--namespace=kube-system", ...args], input);
  const archive = readFileSync(installArchivePath);
  const importOn = async ({ name, isReady, info }: LinuxNode): Promise<void> => {
    const create = ["create", "--filename=-", "--output=jsonpath={.metadata.name}"];
    const pod = isReady ? await kubectl(create, JSON.stringify(importPod(name, podImage))) : undefined;
    if (pod === undefined || !(await untilRunning(api, name, pod)))
      return warn(`${name} is not Ready, so it gets no image and no speaker. Run make install again when it is back`);
    const ctr = info["containerRuntimeVersion"]?.includes("-k3s") ? "k3s ctr" : "ctr";
    const script = ["-ec", IMPORT_SCRIPT, "sh", ctr, ...[tag, installedTag].map((one) => `${localRepository}:${one}`)];
    await kubectl(["exec", "--stdin", pod, "--", "chroot", "/host", "/bin/sh", ...script], archive);
    console.log(`Imported and pinned on ${name}`);
  };
  console.log(`Importing ${localRepository}:${tag} through a short-lived privileged pod on each node (${podImage})`);
  await withPodRemoval(tools.context, async () => {
    const failures: string[] = [];
    const queue = nodes.values();
    const importQueued = async (): Promise<void> => {
      for (const node of queue)
        await importOn(node).catch((thrown) => failures.push(`${node.name}: ${BerthError.from(thrown).message}`));
    };
    await Promise.all(Array.from({ length: 4 }, importQueued));
    if (failures.length > 0)
      throw new BerthError(
        "os",
        `cannot import the image on ${failures[0]}\nTo push it instead, add REGISTRY=HOST/PATH`,
      );
  });
}

/** Deletes the import pods afterwards or on a signal, including those of a run that was killed. */
async function withPodRemoval(context: string, work: () => Promise<void>): Promise<void> {
  const remove = (): void => {
    const args = ["--namespace=kube-system", "delete", "pods", `--selector=${POD_LABEL}`, "--force"];
    // In its own session, so that a second Ctrl+C does not reach it.
    const options = { detached: true, timeout: 60_000 };
    const { status } = spawnSync("kubectl", [`--context=${context}`, ...args], options);
    if (status !== 0) warn(`the import pods were not removed. Run: kubectl ${args.join(" ")}`);
  };
  const interrupt = (): void => {
    remove();
    process.exit(130);
  };
  const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
  for (const signal of signals) process.on(signal, interrupt);
  await work().finally(remove);
  for (const signal of signals) process.off(signal, interrupt);
}
