/**
 * Tests against a real API server that Services keep their addresses (docs/pools.md), and that the controller
 * understands the server's responses.
 */
import { beforeAll, describe, expect, test } from "@jest/globals";
import { createKubeApi } from "../../lib/kube/client.ts";
import { loadKubeConfig } from "../../lib/kube/kubeconfig.ts";
import { fields } from "../../lib/model/decode.ts";
import { berthNamespace, target } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool } from "./manifests.ts";

const ns = "lasting";

describe("address retention", () => {
  const { lab, berth, tenant } = useTenant(ns);

  beforeAll(async () => {
    await tenant.deployBackends();
    await berth.apply(manualPool("lasting", ["10.99.0.40-10.99.0.43"]));
  }, 600_000);

  test("five restarts with two assigned and two pending Services change no address and keep the counters correct", async () => {
    const names = ["a", "b", "c", "d"];
    await berth.apply(manualPool("two", ["10.99.0.62/31"]));
    for (const name of names.slice(0, 2)) await berth.apply(tenant.serviceManifest(name, "two"));
    for (const name of names.slice(0, 2)) await berth.holder(await tenant.address(name));
    for (const name of names.slice(2)) await berth.apply(tenant.serviceManifest(name, "two"));
    for (const name of names.slice(2)) await tenant.waitForReason(name, "PoolExhausted");
    const status = async () => Promise.all(names.map(async (name) => (await berth.service(name, ns)).status));
    const before = { vips: await berth.snapshot(), status: await status() };
    for (let restart = 1; restart <= 5; restart += 1) {
      const pods = (await berth.pods("controller")).map((pod) => pod.metadata.name);
      await berth.kubectl("-n", berthNamespace, "delete", "pod", ...pods, "--wait=true", "--timeout=60s");
      // Only the new process can correct this.
      await tenant.patch("ippool", "two", { status: { assignedIPv4: 7, availableIPv4: 7 } }, "--subresource=status");
      const isCorrected = async () => {
        const { assignedIPv4, availableIPv4 } = (await tenant.poolObject("two")).status ?? {};
        return assignedIPv4 === 2 && availableIPv4 === 0;
      };
      await lab.waitUntil("the counters to be corrected", isCorrected, { timeoutMs: 60_000 });
    }
    await berth.ready();
    expect({ vips: await berth.snapshot(), status: await status() }).toEqual(before);
  }, 240_000);

  test("shrinking or deleting a pool keeps and reports assigned addresses, and the recreated pool contains them again", async () => {
    await berth.apply(
      manualPool("lot", ["10.99.0.46/31"]),
      tenant.serviceManifest("kept", "lot"),
      tenant.serviceManifest("inside", "lot"),
    );
    const [kept, inside] = [await tenant.address("kept"), await tenant.address("inside")];
    await berth.holder(kept);
    await tenant.patch("ippool", "lot", { spec: { addresses: [`${inside}/32`] } });
    await tenant.waitForPoolCondition(
      "lot",
      "Retained",
      `OutsideSpec: ${kept} (${ns}/kept): retained until their Services are deleted`,
    );
    expect(await tenant.address("kept")).toBe(kept);
    await berth.waitUntilReachable("c1", target(kept));
    const inPool = async () =>
      (await berth.vip(kept)).status?.conditions?.find(({ type }) => type === "InPool")?.status;
    expect(await lab.waitFor("InPool", inPool)).toBe("False");
    // A condition that the next server-side apply omits is removed.
    await tenant.remove("kept");
    await tenant.waitForPoolCondition("lot", "Retained", undefined);
    await berth.kubectl("delete", "ippool", "lot", "--timeout=20s");
    await berth.apply(tenant.serviceManifest("late", "lot"));
    expect(await tenant.waitForReason("late", "PoolNotFound")).toContain('IPPool "lot" not found');
    expect(await tenant.address("inside")).toBe(inside);
    await berth.expectReachable(inside);
    await berth.apply(manualPool("lot", [`${inside}/32`]));
    await tenant.waitForReason("late", "PoolExhausted");
    const counted = async () => (await tenant.poolObject("lot")).status?.assignedIPv4 === 1;
    await lab.waitUntil("the pool to have its address again", counted);
    expect(await tenant.address("inside")).toBe(inside);
    await tenant.remove("inside", "late");
    await berth.kubectl("delete", "ippool", "lot", "--timeout=20s");
  });

  test("a pool that is edited to be invalid keeps its last valid spec, also after a leader change", async () => {
    const addresses = ["10.99.0.44/31"];
    await berth.apply(manualPool("typo", addresses), tenant.serviceManifest("before", "typo"));
    const before = await tenant.address("before");
    await tenant.patch("ippool", "typo", { spec: { addresses: ["fd00:99::9-fd00:99::1"] } });
    await tenant.waitForPoolCondition("typo", "Ready", "InvalidRange: spec.addresses[0]: ");
    const kept = async () => (await tenant.poolObject("typo")).status?.lastValidSpec;
    expect(await kept()).toMatchObject({ addresses, autoAssign: false });
    const pods = (await berth.pods("controller")).map((pod) => pod.metadata.name);
    await berth.kubectl("-n", berthNamespace, "delete", "pod", ...pods, "--wait=true", "--timeout=60s");
    await berth.ready();
    await berth.apply(tenant.serviceManifest("after", "typo"));
    expect([before, await tenant.address("after")].sort()).toEqual(["10.99.0.44", "10.99.0.45"]);
    // The new leader has applied the status again, which must not drop its other fields.
    await tenant.waitForPoolCondition(
      "typo",
      "Ready",
      "the last valid addresses remain in effect: 10.99.0.44-10.99.0.45",
    );
    expect(await kept()).toMatchObject({ addresses, autoAssign: false });
    await tenant.patch("ippool", "typo", { spec: { addresses } });
    await tenant.waitForPoolCondition("typo", "Ready", "Valid: ");
    expect(await kept()).toBeUndefined();
    await tenant.remove("before", "after");
    await berth.kubectl("delete", "ippool", "typo", "--timeout=20s");
  }, 120_000);

  test("a Service without node ports is reachable, and is deleted at once even while no controller runs", async () => {
    await berth.apply(tenant.serviceManifest("bare", "lasting", { spec: { allocateLoadBalancerNodePorts: false } }));
    const address = await tenant.address("bare");
    await berth.expectReachable(address);
    expect(await berth.kubectl("-n", ns, "get", "service", "bare", "-o", "jsonpath={.spec.ports[*].nodePort}")).toBe(
      "",
    );
    const controllers = (await berth.pods("controller")).map(({ metadata, spec }) => ({
      node: spec.nodeName,
      pod: metadata.name,
      namespace: berthNamespace,
    }));
    await Promise.all(controllers.map((pod) => lab.freeze(pod)));
    await tenant.remove("bare");
    expect((await berth.vip(address)).spec.services.map(({ name }) => name)).toEqual(["bare"]);
    await Promise.all(controllers.map((pod) => lab.thaw(pod)));
    await berth.untilReleased(address);
    expect(await berth.replyingMacs(address)).toEqual([]);
  });

  test("reverts changes that others make to Berth's objects", async () => {
    await berth.apply(tenant.serviceManifest("firm", "lasting"));
    const address = await tenant.address("firm");
    await berth.holder(address);
    const { metadata } = await berth.vip(address);
    const asK3s = ["--subresource=status", "--field-manager=k3s"];
    const wrong = [{ ip: "192.0.2.1" }];
    for (const ingress of [wrong, [], [...wrong, { ip: address }]]) {
      await tenant.patch("service", "firm", { status: { loadBalancer: { ingress } } }, ...asK3s);
      const isRestored = async () => (await berth.ingress("firm", ns)).map(({ ip }) => ip).join() === address;
      await lab.waitUntil("the status to be restored", isRestored, { timeoutMs: 10_000 });
    }
    expect((await berth.events("firm", "StatusOverwritten", ns)).map(({ message }) => message)).toContainEqual(
      expect.stringMatching(/field manager "k3s".*--disable=servicelb/),
    );
    await tenant.patch("virtualip", metadata.name, { spec: { services: [], pool: "nosuch" } });
    const hasService = async () => (await berth.vip(address)).spec.services.map(({ name }) => name).join() === "firm";
    await lab.waitUntil("the VirtualIP to name its Service again", hasService, { timeoutMs: 20_000 });
    await berth.kubectl("delete", "virtualip", metadata.name, "--wait=true", "--timeout=30s");
    const isRecreated = async () => (await berth.vip(address)).metadata.uid !== metadata.uid;
    await lab.waitUntil("the VirtualIP to be recreated", isRecreated, { timeoutMs: 20_000 });
    expect(await tenant.address("firm")).toBe(address);
    await berth.expectReachable(address);
  });

  test("the API server rejects a patch or deletion with a stale precondition in the form that the controller expects", async () => {
    const { metadata } = await berth.vip(await tenant.address("firm"));
    const api = createKubeApi({ config: loadKubeConfig(lab.kubeconfigPath), userAgent: "berth-test/0" });
    const path = `/apis/berth.dev/v1alpha1/virtualips/${metadata.name}`;
    const dryRun = { query: { dryRun: "All" } };
    const replace = (resourceVersion: string) => [
      { op: "test", path: "/metadata/resourceVersion", value: resourceVersion },
      { op: "replace", path: "/spec/usedBy", value: "nobody" },
    ];
    const now = fields(fields(await api.get(path))["metadata"])["resourceVersion"];
    await expect(api.patch(path, "json", replace("1"), dryRun)).rejects.toMatchObject({
      code: "api-refused",
      status: 422,
    });
    await expect(api.patch(path, "json", replace(String(now)), dryRun)).resolves.toMatchObject({ kind: "VirtualIP" });
    const body = { apiVersion: "v1", kind: "DeleteOptions", dryRun: ["All"] };
    const deletion = (resourceVersion: string) =>
      api.delete(path, { ...body, preconditions: { uid: metadata.uid, resourceVersion } });
    await expect(deletion("1")).rejects.toMatchObject({ code: "conflict", status: 409 });
    await expect(deletion(String(now))).resolves.toBeDefined();
    api.closeConnections();
  });

  test("the controller has every RBAC permission that it uses", async () => {
    // These pods date from the last restart above, so their logs lack the errors that earlier pods got in a terminating
    // namespace.
    for (const pod of await berth.pods("controller")) {
      const metrics = await berth.controllerMetrics(pod);
      expect(metrics).toMatch(/^berth_api_requests_total\{.*result="ok"/m);
      expect(metrics.split("\n").filter((line) => /result="(401|403)"/.test(line))).toEqual([]);
    }
  });
});
