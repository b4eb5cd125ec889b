/** Updates a cluster whose Services got their addresses from a released version. */
import { readFile } from "node:fs/promises";
import { beforeAll, expect, test } from "@jest/globals";
import { recommendedManifestPath } from "../../scripts/deploy/manifest.ts";
import { imageName } from "../../scripts/image/names.ts";
import { RELEASED_COMMITS, type Release, releasedBerth } from "../lab/toolchain/released.ts";
import { isPodReady } from "./api-objects.ts";
import { untilAvoidDeadNodesIs } from "./avoid-dead-nodes.ts";
import { type Berth, berthNamespace, manifestPath, optionalManifestPath, target } from "./berth.ts";
import { useTenantWithoutBerth } from "./fixture.ts";
import { backend, onlyOn, pool, service } from "./manifests.ts";
import { untilNodeWatchesResume } from "./node-watches.ts";
import { expectNoDisruption } from "./undisturbed.ts";

/** Creates the pool, which is named like the namespace, and its Services. Returns their addresses once they work. */
async function createServices(berth: Berth, ns: string, hasSelector: boolean): Promise<readonly string[]> {
  const annotations = { "berth.dev/pool": ns };
  const shares = { ...annotations, "berth.dev/sharing-key": "one" };
  const options = { namespace: ns, app: "web" } as const;
  await berth.apply(
    pool(ns, ["10.99.0.216/30", "fd99::214/126"], { autoAssign: false, ...(hasSelector && { l2: onlyOn("n2") }) }),
    backend("web", ["n2", "n3"], ns),
    service("both", { ...options, annotations, families: "RequireDualStack" }),
    // The CRDs of the first two releases drop the controller's copy of the source ranges.
    service("local", {
      ...options,
      annotations,
      policy: "Local",
      spec: { loadBalancerSourceRanges: ["10.99.0.0/24"] },
    }),
    service("http", { ...options, annotations: shares }),
    service("more", { ...options, annotations: shares, ports: [8080] }),
  );
  await berth.rollout("web", ns);
  const [both, ...others] = await Promise.all([
    berth.addresses("both", 2, ns),
    ...["local", "http", "more"].map((name) => berth.address(name, ns)),
  ]);
  const addresses = [...new Set([...both, ...others])];
  expect(addresses).toHaveLength(4);
  await berth.expectReachable(...addresses);
  return addresses;
}

/** Applies a manifest while n1 is dead, and waits until the other nodes run its image. */
async function applyOnLiveNodes(berth: Berth, manifest: string, image: string): Promise<void> {
  const { lab } = berth;
  await lab.apply(manifest);
  const check = async () => {
    const pods = [...(await berth.pods("speaker")), ...(await berth.pods("controller"))];
    const live = pods.filter(({ spec }) => spec.nodeName !== "n1");
    const states = live.map((pod) => [pod.spec.containers[0]?.image, isPodReady(pod)]);
    expect(states).toEqual(Array(4).fill([image, true]));
  };
  await lab.eventually(`two speakers and two controllers to run ${image}`, check, { timeoutMs: 180_000 });
}

export function testUpdateFrom(commit: string): void {
  /** If the pool selects one node, the other speakers leave the layer 2 group, which the first two releases lack. */
  const hasSelector = commit !== RELEASED_COMMITS[0];
  const isLatest = commit === RELEASED_COMMITS.at(-1);
  /** The first four releases have no recommended manifest. */
  const isRecommended = RELEASED_COMMITS.slice(4).some((one) => one === commit);
  const newManifestPath = isRecommended ? recommendedManifestPath : manifestPath;
  const ns = `update-${commit}`;
  const annotations = { "berth.dev/pool": ns };
  const { lab, berth, onCleanUp } = useTenantWithoutBerth(ns);
  let released: Release;
  let addresses: readonly string[];

  async function installReleased(): Promise<void> {
    await lab.apply(released.manifestPath);
    await berth.ready();
    if (isRecommended) await untilAvoidDeadNodesIs(berth, true);
  }

  const during = (name: string, change: () => Promise<void>): Promise<void> =>
    expectNoDisruption({ berth, ns, annotations, addresses }, name, change);

  beforeAll(async () => {
    released = await releasedBerth(commit);
    await lab.loadImage(released.archivePath);
    await installReleased();
    addresses = await createServices(berth, ns, hasSelector);
  }, 1_500_000);

  onCleanUp(() => berth.kubectl("delete", "--ignore-not-found", "-f", optionalManifestPath("avoid-dead-nodes")));

  test("causes no disruption, and leaves no finalizer on idle objects", async () => {
    await during("after-update", () => berth.install(newManifestPath));
    if (isRecommended) await untilAvoidDeadNodesIs(berth, true);
    const kept = await berth.kubectl("get", "service,virtualip,ippool", "-A", "-o", "jsonpath={..finalizers}");
    expect(kept).toBe("");
    await berth.untilLayer2GroupIs(...(hasSelector ? ["n2"] : ["n1", "n2", "n3"]));
  }, 400_000);

  test("can be rolled back without disruption", async () => {
    await during("after-return", installReleased);
    // The released speaker on n3 may have inherited the label that hid its Lease, and must still be able to take over.
    await berth.patchSpec(`ippool/${ns}`, { l2: onlyOn("n3") });
    for (const address of addresses) {
      await berth.holder(address, (node) => node === "n3");
      await berth.waitUntilReachable("c1", target(address));
    }
  }, 400_000);

  if (isLatest)
    test("the live nodes can be updated and rolled back without disruption while a node is dead", async () => {
      // n1 has no backend and holds no address. Kubernetes skips its pods in a rollout only once it is NotReady.
      await lab.pullCable("n1");
      try {
        await berth.kubectl("wait", "node/n1", "--for=condition=Ready=Unknown", "--timeout=120s");
        await during("dead-update", () => applyOnLiveNodes(berth, newManifestPath, imageName));
        await during("dead-return", () => applyOnLiveNodes(berth, released.manifestPath, `localhost/berth:${commit}`));
      } finally {
        await lab.plugCable("n1");
      }
      await untilNodeWatchesResume(berth);
      await berth.ready();
    }, 900_000);

  // The first manifest has the fewest permissions and CRD fields, and the latest has the most settings.
  if (isLatest || commit === RELEASED_COMMITS[0])
    test("the released manifest works with the new image", async () => {
      const manifest = await readFile(released.manifestPath, "utf8");
      await during("after-new-image", async () => {
        await lab.apply(manifest.replaceAll(`localhost/berth:${commit}`, imageName));
        await berth.ready();
      });
      const getImages = ["get", "daemonset,deployment", "-o", "jsonpath={..image}"];
      expect(await berth.kubectl("-n", berthNamespace, ...getImages)).toBe(`${imageName} ${imageName}`);
    }, 400_000);
}
