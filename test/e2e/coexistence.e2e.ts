/** Tests that a Service is not harmed by one that shares its address, and that a DNS controller can name its address. */
import { beforeAll, describe, expect, test } from "@jest/globals";
import { target } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool } from "./manifests.ts";

const ns = "coexistence";

describe("coexistence", () => {
  const { lab, berth, tenant } = useTenant(ns);

  beforeAll(async () => {
    await tenant.deployBackends();
    await berth.apply(manualPool(ns, ["10.99.0.40-10.99.0.43"]));
  }, 600_000);

  test("a sharer without pods leaves the address announced, and Local sharers on different nodes are named", async () => {
    const annotations = { "berth.dev/sharing-key": "edge" };
    await berth.apply(
      tenant.serviceManifest("web", ns, { annotations, ports: [80] }),
      tenant.serviceManifest("other", ns, { annotations, ports: [81], app: "other" }),
    );
    const address = await tenant.address("web");
    expect(await tenant.address("other")).toBe(address);
    const setLocal = (name: string) => tenant.patch("service", name, { spec: { externalTrafficPolicy: "Local" } });
    const stopOther = async () => {
      await berth.kubectl("-n", ns, "scale", "deployment", "other", "--replicas=0");
      await berth.kubectl("-n", ns, "wait", "--for=delete", "pod", "-l", "app=other", "--timeout=30s");
    };

    await setLocal("other");
    await berth.holder(address, (node) => node === "n3");
    await berth.waitUntilReachable("c1", target(address));
    await stopOther();
    expect(await berth.replyingMacs(address)).toHaveLength(1);
    expect(await tenant.nodesBehind(address, 80)).toEqual(["n2"]);

    await tenant.deploy("other", ["n3"]);
    await setLocal("web");
    const findWarning = async () =>
      (await berth.events("web", "NoLocalEndpoint", ns)).find(({ message }) => message.includes(`${ns}/other`));
    expect((await lab.waitFor("a warning that names the other Service", findWarning)).message).toContain(
      "its own address",
    );
    expect(await tenant.waitForReason("web", "SharingConflict")).toContain("unreachable unless");

    await stopOther();
    await berth.holder(address, (node) => node === "n2");
    expect(await tenant.nodesBehind(address, 80)).toEqual(["n2"]);
  });

  test("a hostname stays in the ingress entry as long as its IP does", async () => {
    await berth.apply(tenant.serviceManifest("named", ns, { ports: [80] }));
    const ip = await tenant.address("named");
    const ingress = [{ ip, hostname: "named.example.com" }];
    const asController = ["--subresource=status", "--field-manager=controller"];
    await tenant.patch("service", "named", { status: { loadBalancer: { ingress } } }, ...asController);
    // Once the VirtualIP has the new port, the controller has reconciled the Service with the hostname.
    await tenant.patch("service", "named", { spec: { ports: [{ name: "http", port: 8123, targetPort: 8080 }] } });
    const hasNewPort = async () => JSON.stringify((await berth.vip(ip)).spec.services).includes('"port":8123');
    await lab.waitUntil("the VirtualIP to list the new port", hasNewPort);
    expect(await tenant.nodesBehind(ip, 8123)).toEqual(["n2"]);
    expect(await berth.ingress("named", ns)).toEqual([{ ...ingress[0], ipMode: "VIP" }]);

    await tenant.annotate("named", "berth.dev/ips=10.99.0.43");
    await lab.waitUntil("the new address", async () => (await tenant.address("named")) === "10.99.0.43");
    expect(await berth.ingress("named", ns)).toEqual([{ ip: "10.99.0.43", ipMode: "VIP" }]);
    expect(await berth.events("named", "StatusOverwritten", ns)).toEqual([]);
  });
});
