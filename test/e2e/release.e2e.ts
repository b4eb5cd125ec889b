/** Installs the output of `make release` with the commands from CONTRIBUTING.md, with and without a registry. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "@jest/globals";
import { root } from "../../scripts/image/names.ts";
import { platformNames } from "../../scripts/image/platform.ts";
import { preparePlatforms } from "../../scripts/image/tools.ts";
import { buildRelease } from "../../scripts/release/build.ts";
import { prepareHelm } from "../lab/addons/helm.ts";
import { Registry, registryHost } from "../lab/addons/registry.ts";
import { runOrThrow } from "../lab/host/run.ts";
import { nodePaths } from "../lab/paths.ts";
import { apiPort } from "../lab/plan.ts";
import { useCrossTools } from "../lab/toolchain/cross-tools.ts";
import { berthNamespace, manifestPath, target } from "./berth.ts";
import { useTenantWithoutBerth } from "./fixture.ts";
import { manualPool, service } from "./manifests.ts";

const ns = "release";
const annotations = { "berth.dev/pool": ns };
const VERSION = "1.2.3";
/** The image name used in CONTRIBUTING.md. */
const EXAMPLE = "registry.example.com/berth";

describe("a release", () => {
  const dist = mkdtempSync(join(tmpdir(), "berth-dist-"));
  const page = readFileSync(join(root, "CONTRIBUTING.md"), "utf8");
  const { lab, berth, tenant, onCleanUp } = useTenantWithoutBerth(ns);
  let registry: Registry;
  let image: string;
  let digest: string;

  /** Returns the arguments of a documented command, adapted to this release. */
  function documented(command: string): readonly string[] {
    expect(page).toContain(`\n    ${command}\n`);
    return command.replaceAll("dist/", `${dist}/`).replace(EXAMPLE, image).split(" ").slice(1);
  }

  const ctr = (node: string, ...args: readonly string[]): Promise<string> =>
    runOrThrow(["ctr", "--address", nodePaths(node).socket, ...args], { timeoutMs: 180_000 });

  const onEveryNode = (act: (node: string) => Promise<unknown>): Promise<unknown> =>
    Promise.all(lab.nodes.map(({ name }) => act(name)));

  /** Removes the image from a node under all of its names, including the one that the node gave it. */
  async function removeImage(node: string): Promise<void> {
    const names = await ctr(node, "-n", "k8s.io", "image", "list", "-q", `target.digest==${digest}`);
    await ctr(node, "-n", "k8s.io", "image", "remove", "--sync", ...names.trim().split("\n"));
  }

  async function uninstall(manifest: string): Promise<void> {
    await berth.kubectl("delete", "-f", manifest, "--ignore-not-found", "--timeout=60s");
  }

  beforeAll(async () => {
    image = `${registryHost(lab, "c2")}/berth`;
    await useCrossTools();
    const platforms = preparePlatforms(platformNames.join(","));
    if (typeof platforms === "string") throw new Error(platforms);
    await buildRelease({ version: VERSION, image }, platforms, new Date(0), dist);
    digest = /sha256:\w{64}/.exec(readFileSync(join(dist, "berth-registry.yaml"), "utf8"))?.[0] ?? "";
    registry = await Registry.start(lab, "c2");
    await tenant.deploy("web", ["n2", "n3"]);
  }, 900_000);

  onCleanUp(async () => {
    await registry?.stop();
    rmSync(dist, { recursive: true });
  });

  /**
   * Applies one of the manifests, checks that a Service is reachable, and uninstalls again.
   * @param shownAs the field of the pod's status that has the manifest's image name
   */
  async function serves(command: string, shownAs: "image" | "imageID"): Promise<void> {
    const apply = documented(command);
    const manifest = apply.at(-1) ?? "";
    await berth.kubectl(...apply);
    await berth.ready();
    const named = [...readFileSync(manifest, "utf8").matchAll(/^ +image: (.*)$/gm)].map(([, name]) => name);
    const images = `jsonpath={.items[*].status.containerStatuses[*].${shownAs}}`;
    const shown = await berth.kubectl("-n", berthNamespace, "get", "pods", "-o", images);
    expect(new Set(shown.split(" "))).toEqual(new Set(named));
    const addresses = manualPool(ns, ["10.99.0.228/31"]);
    await berth.apply(addresses, service("web", { namespace: ns, annotations }));
    const address = await tenant.address("web");
    await berth.holder(address);
    await berth.waitUntilReachable("c1", target(address));
    await berth.kubectl("-n", ns, "delete", "service", "web");
    await uninstall(manifest);
    await onEveryNode(removeImage);
  }

  test("installs without a registry: the archive is imported on every node", async () => {
    const command = documented("ctr -n k8s.io image import dist/berth-image-1.2.3.tar");
    await onEveryNode((node) => ctr(node, ...command));
    await serves("kubectl apply -f dist/berth-recommended.yaml", "image");
  }, 400_000);

  test("installs from a registry, by the digest that it serves", async () => {
    const command = `skopeo copy --all --preserve-digests oci-archive:dist/berth-image-1.2.3.tar docker://${EXAMPLE}:1.2.3`;
    expect(await registry.skopeo(...documented(command), "--dest-tls-verify=false")).toMatchObject({ code: 0 });
    // A node knows the registry's digest only for an image that it pulled.
    await serves("kubectl apply -f dist/berth-recommended-registry.yaml", "imageID");
  }, 400_000);

  test("installs the chart from a registry, with the image that the previous test pushed", async () => {
    // Helm runs on the registry's host, because the registry is reachable only inside the lab.
    const helm = await prepareHelm(lab.kubeconfigPath, { execute: (argv, options) => lab.exec("c2", argv, options) });
    const cluster = ["-n", berthNamespace, `--kube-apiserver=https://${lab.host("cp").ipv4}:${apiPort}`];
    const charts = `oci://${image}/charts`;
    expect(await helm("push", join(dist, `berth-${VERSION}.tgz`), charts, "--plain-http")).toMatchObject({ code: 0 });
    const pools = "--set=pools[0].name=default,pools[0].addresses[0]=10.99.0.228";
    const install = ["install", "berth", `${charts}/berth`, "--version", VERSION, "--plain-http", "--create-namespace"];
    // A null repository means the release's image, not the development image.
    expect(await helm(...install, ...cluster, pools, "--set=image.repository=null")).toMatchObject({ code: 0 });
    await berth.apply(service("web", { namespace: ns }));
    await berth.holder(await berth.address("web", ns, 90_000), undefined, 90_000);
    await berth.waitUntilReachable("c1", target("10.99.0.228"));
    const output = "jsonpath={..spec.containers[*].image}";
    const images = await berth.kubectl("-n", berthNamespace, "get", "pods", "-o", output);
    expect(new Set(images.split(" "))).toEqual(new Set([`${image}:${VERSION}`]));
    expect(await helm("uninstall", "berth", "--wait", ...cluster)).toMatchObject({ code: 0 });
    await uninstall(manifestPath);
  }, 400_000);
});
