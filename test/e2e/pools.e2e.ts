import { beforeAll, describe, expect, test } from "@jest/globals";
import { berthNamespace } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { backend, manifest, manualPool, namespace, pool, service } from "./manifests.ts";

const ns = "pools";

describe("allocating and releasing addresses", () => {
  const { lab, berth, tenant } = useTenant(ns);

  beforeAll(() => tenant.deploy("web", ["n2"]), 600_000);

  test("reports a full pool on the Service, and assigns an address as soon as the pool grows", async () => {
    await berth.apply(manualPool("small", ["10.99.0.230/32"]), tenant.serviceManifest("first", "small"));
    expect(await tenant.address("first")).toBe("10.99.0.230");
    await berth.apply(tenant.serviceManifest("second", "small"));
    const event = await lab.waitFor("an event with the reason", async () =>
      (await berth.events("second", "PoolExhausted", ns)).at(-1),
    );
    expect(event.message).toMatch(/small/);
    const { status } = await berth.service("second", ns);
    expect(status.conditions).toContainEqual(
      expect.objectContaining({ type: "berth.dev/AddressAssigned", status: "False", reason: "PoolExhausted" }),
    );
    await berth.apply(manualPool("small", ["10.99.0.230/31"]));
    expect(await tenant.address("second")).toBe("10.99.0.231");
    expect(await tenant.address("first")).toBe("10.99.0.230");
  });

  test("a pool that is edited to be invalid keeps working, and reports it in a condition and an event", async () => {
    // For IPv4 the API server itself would reject this.
    await berth.apply(manualPool("small", ["10.99.0.230/31", "fd99::239-fd99::232"]));
    const swapped = "swap the two addresses";
    const event = await lab.waitFor("an event of the pool", async () =>
      (await berth.events("small", "InvalidRange")).at(-1),
    );
    expect(event.message).toContain("spec.addresses[1]");
    expect(event.message).toContain(swapped);
    const described = await berth.kubectl("describe", "ippool", "small");
    expect(described).toMatch(/Warning\s+InvalidRange/);
    await tenant.waitForPoolCondition("small", "Ready", "InvalidRange: spec.addresses[1]: ");
    expect(await tenant.address("first")).toBe("10.99.0.230");
    const holder = await berth.holder("10.99.0.230");
    expect(await berth.replyingMacs("10.99.0.230")).toEqual([lab.node(holder).mac]);
    await berth.apply(manualPool("small", ["10.99.0.230/31"]));
    await berth.kubectl("wait", "ippool", "small", "--for=condition=Ready", "--timeout=30s");
  });

  test("a Service stays pending and reports it while no pool exists, and gets an address once one does", async () => {
    await berth.apply(service("waiting", { namespace: ns, app: "web" }));
    await lab.waitFor("an event with the reason", async () => (await berth.events("waiting", "NoPool", ns)).at(-1));
    await berth.apply(pool("later", ["10.99.0.240/32"]));
    expect(await tenant.address("waiting")).toBe("10.99.0.240");
    await berth.kubectl("-n", ns, "delete", "service", "waiting", "--wait=true", "--timeout=30s");
    await berth.kubectl("delete", "ippool", "later");
  });

  test("a Service releases its address when it becomes ClusterIP, and gets one when it changes back", async () => {
    await berth.kubectl("-n", ns, "patch", "service", "first", "-p", '{"spec":{"type":"ClusterIP"}}');
    const clean = async () => {
      const { loadBalancer, conditions = [] } = (await berth.service("first", ns)).status;
      return loadBalancer?.ingress === undefined && conditions.length === 0;
    };
    await lab.waitUntil("status and condition to be gone", clean);
    await berth.untilReleased("10.99.0.230");
    expect(await berth.replyingMacs("10.99.0.230")).toEqual([]);
    await berth.kubectl("-n", ns, "patch", "service", "first", "-p", '{"spec":{"type":"LoadBalancer"}}');
    const address = await tenant.address("first");
    const node = await berth.holder(address);
    expect(await berth.replyingMacs(address)).toEqual([lab.node(node).mac]);
  });

  test("deleting a namespace releases its addresses", async () => {
    await berth.apply(namespace("doomed"), manualPool("doomed", ["10.99.0.244/30", "fd99::244/126"]));
    const options = {
      namespace: "doomed",
      families: "RequireDualStack",
      annotations: { "berth.dev/pool": "doomed" },
    } as const;
    await berth.apply(
      backend("web", ["n3"], "doomed"),
      service("a", { ...options, app: "web" }),
      service("b", { ...options, app: "web" }),
    );
    const addresses = [...(await berth.addresses("a", 2, "doomed")), ...(await berth.addresses("b", 2, "doomed"))];
    for (const address of addresses) await berth.holder(address);
    await berth.kubectl("delete", "namespace", "doomed", "--wait=true", "--timeout=90s");
    await berth.untilReleased(...addresses);
    for (const address of addresses) expect(await berth.replyingMacs(address, "c1", 1)).toEqual([]);
  }, 180_000);

  test("Services created at the same time never share an address, even across a leader change", async () => {
    await berth.apply(manualPool("burst", ["10.99.0.128/26"]));
    const names = Array.from({ length: 30 }, (_, index) => `burst-${index}`);
    const created = Promise.all(
      names.map((name) =>
        lab.kubectl(["create", "-f", "-"], { input: manifest(tenant.serviceManifest(name, "burst")) }),
      ),
    );
    const pods = (await berth.pods("controller")).map(({ metadata }) => metadata.name);
    const force = ["--force", "--grace-period=0", "--wait=false"];
    await berth.kubectl("-n", berthNamespace, "delete", "pod", pods[0] ?? "", ...force);
    expect((await created).map(({ code }) => code)).toEqual(names.map(() => 0));
    const addresses = await Promise.all(names.map((name) => berth.address(name, ns, 60_000)));
    expect(new Set(addresses).size).toBe(names.length);
    const owned = (await berth.vips()).filter(({ spec }) => addresses.includes(spec.address));
    expect(owned.map(({ spec }) => spec.services.length)).toEqual(names.map(() => 1));
    await berth.kubectl("-n", ns, "delete", "service", ...names, "--wait=true", "--timeout=60s");
    await berth.ready();
  }, 240_000);
});
