/**
 * Tests docs/pools.md against a real API server, as a user would. Each rule also has a scenario in
 * test/controller/scenarios.
 */
import { beforeAll, describe, expect, test } from "@jest/globals";
import { target } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool, pool } from "./manifests.ts";
import { expectNoFailedConnections } from "./undisturbed.ts";

const ns = "allocation";
const KEY = { "berth.dev/sharing-key": "edge" };
const EDGE = "berth.test/edge";

describe("address allocation", () => {
  const { lab, berth, tenant, onCleanUp } = useTenant(ns);

  beforeAll(() => tenant.deployBackends(), 600_000);

  onCleanUp(() => lab.exec("c2", ["ip", "address", "delete", "10.99.0.60/32", "dev", "eth0"]));

  test("two Services share an address on different ports, and port collisions and incompatible edits are reported", async () => {
    const address = "10.99.0.40";
    await berth.apply(
      manualPool("shop", ["10.99.0.40-10.99.0.44", "fd99::40-fd99::44"]),
      tenant.serviceManifest("one", "shop", { annotations: KEY, ports: [88] }),
      tenant.serviceManifest("two", "shop", { annotations: KEY, ports: [8080], app: "other" }),
    );
    for (const name of ["one", "two"]) expect(await tenant.address(name)).toBe(address);
    await berth.holder(address);
    expect(await tenant.nodesBehind(address, 88)).toEqual(["n2"]);
    expect(await tenant.nodesBehind(address, 8080)).toEqual(["n3"]);

    await berth.apply(
      tenant.serviceManifest("three", "shop", { annotations: { ...KEY, "berth.dev/ips": address }, ports: [88] }),
    );
    const collision = `${address} is in use by ${ns}/one, which also uses port 88/TCP`;
    expect(await tenant.waitForReason("three", "AddressInUse")).toBe(collision);
    const hasEvent = async () => (await berth.events("three", "AddressInUse", ns)).length > 0;
    await lab.waitUntil("an event", hasEvent);
    expect(await berth.kubectl("-n", ns, "describe", "service", "three")).toContain(collision);

    // In this case MetalLB takes the address away from one of the Services.
    await tenant.patch("service", "two", { spec: { externalTrafficPolicy: "Local" } });
    expect(await tenant.waitForReason("two", "SharingConflict")).toContain(
      `${ns}/one, which has externalTrafficPolicy Cluster while this Service has Local`,
    );
    await tenant.waitForReason("one", "SharingConflict");
    for (const name of ["one", "two"]) expect(await tenant.address(name)).toBe(address);
    await berth.holder(address, (node) => node === "n3");
    expect(await tenant.nodesBehind(address, 88)).toEqual(["n2"]);
    expect(await tenant.nodesBehind(address, 8080)).toEqual(["n3"]);
    await tenant.patch("service", "two", { spec: { externalTrafficPolicy: "Cluster" } });
    for (const name of ["one", "two"])
      expect(await tenant.waitForReason(name, "Assigned")).toBe(`${address} from IPPool shop`);
    await tenant.remove("three");
  });

  test("after a request changes, the old address works until the new one is assigned, and stays if that is unavailable", async () => {
    await berth.apply(
      manualPool("spare", ["10.99.0.50-10.99.0.51"]),
      tenant.serviceManifest("changing", "nosuch, spare"),
    );
    expect(await tenant.address("changing")).toBe("10.99.0.50");
    await berth.expectReachable("10.99.0.50");
    const client = lab.connect("c1", target("10.99.0.50"), { everyMs: 50 });
    await tenant.annotate("changing", "berth.dev/ips=10.99.0.40", "berth.dev/pool-");
    expect(await tenant.waitForReason("changing", "RequestNotMet")).toContain(`10.99.0.40 is in use by ${ns}/one`);
    await client.untilOk(20);
    expectNoFailedConnections(await client.finish());
    const states = tenant.watchAddresses("changing");
    await states.until("the watch to start", ({ lines }) => lines.length > 0);
    await tenant.annotate("changing", "berth.dev/ips=10.99.0.51");
    const changed = async () => (await tenant.address("changing")) === "10.99.0.51";
    await lab.waitUntil("the new address", changed);
    expect(await tenant.waitForReason("changing", "Assigned")).toBe("10.99.0.51 from IPPool spare");
    await states.until("the watch to see it", ({ lines }) => lines.includes("10.99.0.51"));
    await states.stop();
    expect(states.lines.filter((line) => !/^10\.99\.0\.5[01]$/.test(line))).toEqual([]);
    await berth.untilReleased("10.99.0.50");
    await berth.expectReachable("10.99.0.51");
    await tenant.remove("changing");
  });

  test("an annotation selects a pool, with and without autoAssign, for each family, and earlier Services keep their addresses", async () => {
    const dual = { families: "RequireDualStack" } as const;
    await berth.apply(
      pool("open", ["10.99.0.45/32", "fd99::45/128"], { priority: 1 }),
      tenant.serviceManifest("earlier", undefined, dual),
    );
    const earlier = await tenant.addresses("earlier", 2);
    expect(earlier).toEqual(["10.99.0.45", "fd99::45"]);
    await berth.apply(pool("named", ["10.99.0.48/31", "fd99::48/127"]), tenant.serviceManifest("auto", "named", dual));
    const auto = await tenant.addresses("auto", 2);
    expect(auto).toEqual(["10.99.0.48", "fd99::48"]);
    await berth.apply(
      manualPool("named", ["10.99.0.48/31", "fd99::48/127"]),
      tenant.serviceManifest("by-name", "named", dual),
    );
    const byName = await tenant.addresses("by-name", 2);
    expect(byName).toEqual(["10.99.0.49", "fd99::49"]);
    expect(await tenant.waitForReason("by-name", "Assigned")).toBe(
      "10.99.0.49 from IPPool named, fd99::49 from IPPool named",
    );
    await berth.expectReachable(...earlier, ...auto, ...byName);
    expect(await tenant.addresses("earlier", 2)).toEqual(earlier);
    await tenant.remove("earlier", "auto", "by-name");
    await berth.kubectl("delete", "ippool", "open", "named", "--timeout=30s");
  });

  test("a second IP family can be added, reached and released without affecting the first", async () => {
    await berth.apply(tenant.serviceManifest("fam", "shop"));
    const first = await tenant.address("fam");
    await tenant.patch("service", "fam", { spec: { ipFamilyPolicy: "PreferDualStack" } });
    const both = await tenant.addresses("fam", 2);
    expect(both).toEqual([first, expect.stringMatching(/^fd99::4\d$/)]);
    await berth.expectReachable(...both);
    await tenant.patch("service", "fam", { spec: { ipFamilyPolicy: "SingleStack", ipFamilies: ["IPv4"] } });
    expect(await tenant.addresses("fam", 1)).toEqual([first]);
    await berth.untilReleased(both[1] ?? "");
    await berth.waitUntilReachable("c1", target(first));
  });

  test("enforces a quota and a namespace selector, and allocates once the namespace gets the label", async () => {
    await berth.apply(
      manualPool("few", ["10.99.0.52-10.99.0.55"], { quota: 1 }),
      tenant.serviceManifest("within", "few"),
      pool("all", ["10.99.0.58/31"], { priority: 20 }),
      pool("edge", ["10.99.0.56/31"], { priority: 10, namespaceSelector: { matchLabels: { [EDGE]: "yes" } } }),
      tenant.serviceManifest("before"),
    );
    await tenant.address("within");
    expect(await tenant.address("before")).toBe("10.99.0.58");
    await berth.apply(tenant.serviceManifest("beyond", "few"), tenant.serviceManifest("barred", "edge"));
    expect(await tenant.waitForReason("beyond", "QuotaExceeded")).toContain(
      `namespace "${ns}" has reached its quota of 1 addresses in IPPool "few"`,
    );
    expect(await tenant.waitForReason("barred", "PoolNotAllowed")).toContain(
      `IPPool "edge" does not allow namespace "${ns}"`,
    );
    await tenant.remove("within");
    await tenant.address("beyond");
    await berth.kubectl("label", "namespace", ns, `${EDGE}=yes`);
    await berth.apply(tenant.serviceManifest("after"));
    const assigned = [await tenant.address("barred"), await tenant.address("after")];
    expect([...assigned].sort()).toEqual(["10.99.0.56", "10.99.0.57"]);
    expect(await tenant.address("before")).toBe("10.99.0.58");
    await tenant.remove("beyond", "before", "barred", "after");
    await berth.kubectl("delete", "ippool", "few", "all", "edge", "--timeout=30s");
  });

  test("a pool selects Services by label, and a Service that loses the label keeps a working address", async () => {
    const selector = { matchExpressions: [{ key: EDGE, operator: "In", values: ["public", "partner"] }] };
    await berth.apply(
      pool("selective", ["10.99.0.64/31"], { priority: 1, serviceSelector: selector }),
      tenant.serviceManifest("labelled", undefined, { labels: { [EDGE]: "partner" } }),
    );
    expect(await tenant.address("labelled")).toBe("10.99.0.64");
    await berth.expectReachable("10.99.0.64");
    await berth.kubectl("-n", ns, "label", "service", "labelled", `${EDGE}-`);
    // Created afterwards, so the controller has seen the label removed by the time it reconciles this Service.
    await berth.apply(tenant.serviceManifest("barred", "selective"));
    expect(await tenant.waitForReason("barred", "PoolNotAllowed")).toContain("serviceSelector");
    expect(await tenant.address("labelled")).toBe("10.99.0.64");
    await berth.expectReachable("10.99.0.64");
    await tenant.remove("labelled", "barred");
    await berth.kubectl("delete", "ippool", "selective", "--timeout=30s");
  });

  test("quarantines an address that a foreign host uses and assigns another one", async () => {
    expect(await lab.exec("c2", ["ip", "address", "add", "10.99.0.60/32", "dev", "eth0"])).toMatchObject({ code: 0 });
    await berth.apply(manualPool("taken", ["10.99.0.60/31"]), tenant.serviceManifest("moved-on", "taken"));
    const { mac } = lab.host("c2");
    await tenant.waitForPoolCondition("taken", "Quarantined", `ForeignHost: 10.99.0.60 (used by ${mac}, until `);
    const moved = async () => (await tenant.address("moved-on")) === "10.99.0.61";
    await lab.waitUntil("another address", moved);
    await berth.expectReachable("10.99.0.61");
    const event = async () => (await berth.events("moved-on", "AddressConflict", ns)).at(-1)?.message;
    expect(await lab.waitFor("an event", event)).toContain(mac);
    expect(await berth.replyingMacs("10.99.0.60")).toEqual([mac]);
    await tenant.remove("moved-on");
    // The quarantined address does not block the deletion of the pool.
    await berth.kubectl("delete", "ippool", "taken", "--timeout=20s");
  });
});
