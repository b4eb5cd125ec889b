/** Tests that Berth can be uninstalled with one command at any time, as docs/install.md says. */
import { readFile } from "node:fs/promises";
import { beforeAll, describe, expect, test } from "@jest/globals";
import { recommendedManifestPath } from "../../scripts/deploy/manifest.ts";
import { runOrThrow } from "../lab/host/run.ts";
import { sourceDir } from "../lab/paths.ts";
import { steeringReport } from "./avoid-dead-nodes.ts";
import { berthNamespace, manifestPath, target } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool, namespace } from "./manifests.ts";
import { Tenant } from "./tenant.ts";

const POOL = manualPool("leaving", ["10.99.0.72-10.99.0.79"]);

describe("removing Berth", () => {
  const { lab, berth, tenant: shop, onCleanUp } = useTenant("leaving-shop");
  const blog = new Tenant(berth, "leaving-blog");

  beforeAll(async () => {
    await berth.apply(namespace(blog.ns), POOL);
    await Promise.all([shop.deployBackends(), blog.deployBackends()]);
  }, 600_000);

  onCleanUp(() => berth.install());

  /** Deletes the manifest's objects, waits until they are gone, and returns the seconds that took. */
  async function remove(): Promise<number> {
    const from = performance.now();
    await berth.kubectl("delete", "-f", manifestPath, "--timeout=60s");
    const left = await berth.kubectl("get", "crd,namespace,flowschema,prioritylevelconfiguration", "-o", "name");
    expect(left.split("\n").filter((name) => /berth/.test(name))).toEqual([]);
    return (performance.now() - from) / 1_000;
  }

  test("uninstalls with one command while addresses are in use and no controller runs, and a reinstall keeps every address", async () => {
    for (const name of ["a", "b", "c"])
      await berth.apply(shop.serviceManifest(name, "leaving"), blog.serviceManifest(name, "leaving"));
    // Free the lowest address once all Services have theirs, so that any fresh allocation would pick it.
    await Promise.all([shop, blog].flatMap((tenant) => ["a", "b", "c"].map((name) => tenant.address(name))));
    const gap = await shop.address("a");
    await shop.remove("a");
    await berth.untilReleased(gap);
    const currentAddresses = async () => Promise.all(["b", "c"].map((name) => shop.address(name)));
    const before = await currentAddresses();
    await berth.expectReachable(...before);
    const client = lab.connect("c1", target(before[0] ?? ""));
    await client.untilOk(20);
    await berth.stopControllers();

    expect(await remove()).toBeLessThan(60);
    await client.finish();
    for (const address of before) expect(await berth.replyingMacs(address)).toEqual([]);
    await berth.kubectl("delete", "namespace", blog.ns, "--wait=true", "--timeout=60s");

    await berth.install();
    await berth.apply(POOL);
    await berth.expectReachable(...before);
    expect(await currentAddresses()).toEqual(before);
  }, 400_000);

  test("when the speakers are removed first, Services report that there is none, and nothing waits for them", async () => {
    const before = await shop.address("b");
    await berth.kubectl("-n", berthNamespace, "delete", "daemonset/berth-speaker");
    const findEvent = async () =>
      (await berth.events("b", "NoSpeaker", shop.ns)).find(({ message }) => message.startsWith(before));
    await lab.waitFor("the event NoSpeaker", findEvent, { timeoutMs: 90_000, everyMs: 1_000 });
    await berth.kubectl("delete", "namespace", berthNamespace, "--timeout=60s");
    await berth.kubectl("delete", "-f", manifestPath, "--ignore-not-found", "--timeout=60s");
    await berth.install();
    await berth.apply(POOL);
    await berth.expectReachable(before);
    expect(await shop.address("b")).toBe(before);
  }, 400_000);

  test("the command from docs/install.md clears the Services' addresses, and they still get them back", async () => {
    const before = await shop.address("b");
    expect(await remove()).toBeLessThan(60);
    const page = await readFile(`${sourceDir}../../docs/install.md`, "utf8");
    const command = /^ {4}(kubectl get svc -A -o go-template=.*\n.*)$/m.exec(page)?.[1] ?? "";
    const kubectl = `kubectl() { '${lab.kubectlPath}' "$@"; }`;
    await runOrThrow(["sh", "-c", `${kubectl}\n${command}`], { timeoutMs: 60_000 });
    expect(await berth.ingress("b", shop.ns)).toEqual([]);
    await berth.install();
    await berth.apply(POOL);
    await berth.expectReachable(before);
    expect(await shop.address("b")).toBe(before);
  }, 400_000);

  test("the recommended manifest turns avoidDeadNodes on, the plain one turns it off, and an uninstall leaves nothing", async () => {
    await remove();
    await berth.kubectl("apply", "-f", recommendedManifestPath);
    await berth.ready();
    await berth.apply(POOL);
    await lab.eventually("every speaker to be able to steer", async () => {
      for (const { name } of lab.nodes) expect(await steeringReport(berth, name)).toMatchObject({ isWorking: true });
    });
    await berth.expectReachable(await shop.address("b"));

    await berth.kubectl("apply", "-f", manifestPath);
    const daemonSet = await berth.kubectl(
      "-n",
      berthNamespace,
      "get",
      "daemonset/berth-speaker",
      "-o=jsonpath={.spec}",
    );
    expect(daemonSet).not.toMatch(/NET_ADMIN|AVOID_DEAD_NODES/);
    await berth.ready();
    await berth.kubectl("delete", "--ignore-not-found", "-f", recommendedManifestPath, "--timeout=60s");
    expect(await berth.kubectl("get", "clusterrole,clusterrolebinding", "-o", "name")).not.toContain("berth-avoid");
  }, 400_000);
});
