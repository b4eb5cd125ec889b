/**
 * Installs, upgrades and uninstalls the Helm chart without `-n` and without `pools`, so that the release is stored in
 * the default namespace and owns berth-system. helm-install.e2e.ts and helm-upgrade.e2e.ts cover the other forms.
 */
import { copyFile, mkdtempDisposable, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "@jest/globals";
import { root } from "../../scripts/image/names.ts";
import { chartPath, type Helm, prepareHelm } from "../lab/addons/helm.ts";
import { RELEASED_COMMITS, type Release, releasedBerth } from "../lab/toolchain/released.ts";
import { berthNamespace, manifestPath } from "./berth.ts";
import { useTenantWithoutBerth } from "./fixture.ts";
import { manualPool, service } from "./manifests.ts";
import { expectNoDisruption } from "./undisturbed.ts";

const [BEFORE_THE_CHART] = RELEASED_COMMITS;
const ns = "helm";
const annotations = { "berth.dev/pool": ns };
const CRDS = ["bgppeers", "ippools", "virtualips"].map(
  (name) => `customresourcedefinition.apiextensions.k8s.io/${name}.berth.dev`,
);
const POOL = manualPool(ns, ["10.99.0.224/30", "fd99::224/126"]);

describe("the chart", () => {
  const { lab, berth, tenant, onCleanUp } = useTenantWithoutBerth(ns);
  let helm: Helm;
  let readme: string;
  let released: Release;

  /** Runs a command from the README without its namespace flag. It must succeed. Returns its output. */
  async function documented(command: string, ...more: readonly string[]): Promise<string> {
    expect(readme.replaceAll(" -n berth-system", "")).toContain(`\n    ${command}`);
    const [, ...args] = command.replace("charts/berth", chartPath).split(" ");
    const { code, stdout, stderr } = await helm(...args, ...more);
    expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
    return stdout;
  }

  const during = async (name: string, change: () => Promise<unknown>): Promise<void> => {
    const addresses = await tenant.addresses("web", 2);
    await expectNoDisruption({ berth, ns, annotations, addresses }, name, async () => void (await change()));
  };

  /** Lists the manifest's objects that exist in the cluster. */
  const installed = (): Promise<string> => berth.kubectl("get", "-f", manifestPath, "--ignore-not-found", "-o", "name");

  beforeAll(async () => {
    readme = await readFile(join(root, "charts/berth/README.md"), "utf8");
    released = await releasedBerth(BEFORE_THE_CHART);
    helm = await prepareHelm(lab.kubeconfigPath);
    await tenant.deploy("web", ["n2", "n3"]);
  }, 1_500_000);

  onCleanUp(async () => {
    for (const name of ["default", berthNamespace])
      await helm("uninstall", "berth", "-n", name, "--wait", "--ignore-not-found");
  });

  test("installs with one command, and a Service gets addresses once a pool exists", async () => {
    expect(await documented("helm install berth charts/berth")).toContain("kind: IPPool");
    await berth.ready();
    const labels = await berth.kubectl("get", "namespace", berthNamespace, "-o", "jsonpath={.metadata.labels}");
    expect(JSON.parse(labels)).toMatchObject({ "pod-security.kubernetes.io/enforce": "privileged" });
    // The API server has added or changed nothing, so Argo CD would report everything as in sync.
    expect(await lab.kubectl(["diff", "-f", manifestPath])).toMatchObject({ code: 0, stdout: "" });
    await berth.apply(POOL, service("web", { namespace: ns, annotations, families: "RequireDualStack" }));
    await berth.expectReachable(...(await tenant.addresses("web", 2)));
  }, 300_000);

  test("Kustomize produces the same objects from the plain manifest, and sets the image of both programs", async () => {
    await using folder = await mkdtempDisposable(join(tmpdir(), "berth-kustomize-"));
    const kustomize = (more: object) =>
      writeFile(join(folder.path, "kustomization.yaml"), JSON.stringify({ resources: ["berth.yaml"], ...more }));
    await copyFile(manifestPath, join(folder.path, "berth.yaml"));
    await kustomize({});
    expect(await lab.kubectl(["diff", "-k", folder.path])).toMatchObject({ code: 0, stdout: "" });
    await kustomize({ images: [{ name: "localhost/berth", newName: "example.com/berth", newTag: "1" }] });
    const images = (await berth.kubectl("kustomize", folder.path)).match(/(?<=^ +image: ).*/gm);
    expect(images).toEqual(["example.com/berth:1", "example.com/berth:1"]);
  }, 120_000);

  test("an upgrade and a rollback do not disrupt traffic", async () => {
    const changed = ["--set=controller.logLevel=debug,speaker.logLevel=debug", "--wait"];
    await during("upgraded", () => documented("helm upgrade berth charts/berth", ...changed));
    await during("back", () => documented("helm rollback berth", "--wait"));
  }, 600_000);

  test("pools survive an uninstall on request, and the Service gets its addresses back", async () => {
    const before = await tenant.addresses("web", 2);
    await documented("helm upgrade berth charts/berth --reset-then-reuse-values --set crds.keep=true");
    await documented("helm uninstall berth --wait");
    expect((await installed()).trim().split("\n").sort()).toEqual(CRDS);
    await documented("helm install berth charts/berth", "--wait");
    await berth.expectReachable(...before);
    expect(await tenant.addresses("web", 2)).toEqual(before);
  }, 400_000);

  test("an uninstall leaves nothing", async () => {
    await documented("helm uninstall berth --wait");
    expect(await installed()).toBe("");
    expect(await berth.kubectl("get", "secret", "-A", "-l", "owner=helm", "-o", "name")).toBe("");
  }, 200_000);

  test(`${BEFORE_THE_CHART}, installed by kubectl apply, migrates to the chart without disruption and can then be upgraded`, async () => {
    await lab.loadImage(released.archivePath);
    await lab.apply(released.manifestPath);
    await berth.ready();
    await berth.apply(POOL);
    await berth.expectReachable(...(await tenant.addresses("web", 2)));
    const move = "helm install berth charts/berth --take-ownership --server-side=false";
    await during("moved", () => documented(move, "-n", berthNamespace, "--set=controller.replicas=1", "--wait"));
    // kubectl is still the field manager of the fields that the migration did not touch.
    const changed = "--set=controller.resources.requests.cpu=21m,speaker.resources.requests.cpu=51m";
    await during("after", () => documented("helm upgrade berth charts/berth", "-n", berthNamespace, changed, "--wait"));
  }, 600_000);
});
