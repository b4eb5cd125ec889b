/** Tests several Services sharing one address. */

import { describe, expect, test } from "@jest/globals";
import type { ServiceBodyOptions } from "../../../objects.ts";
import { addressesOf, TestCluster } from "../test-cluster.ts";

const KEY = { "berth.dev/sharing-key": "edge" };

function createCluster(spec = {}): TestCluster {
  const made = new TestCluster();
  made.pool("first", ["10.0.0.1-10.0.0.9", "fd99::1-fd99::9"], spec);
  return made;
}

async function place(
  cluster: TestCluster,
  ...services: readonly (readonly [string, ServiceBodyOptions])[]
): Promise<void> {
  for (const [name, options] of services) {
    cluster.service(name, options);
    await cluster.settle();
  }
}

describe("compatible Services", () => {
  test.each(["berth.dev/sharing-key", "metallb.io/allow-shared-ip", "metallb.universe.tf/allow-shared-ip"])(
    "share an address when they have different ports and the same key in %s",
    async (annotation) => {
      const cluster = createCluster();
      const annotations = { [annotation]: "edge" };
      await place(cluster, ["a", { annotations, ports: [88] }], ["b", { annotations, ports: [8080] }]);
      expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/a, default/b"]);
      expect(addressesOf(cluster, "a", "b")).toEqual({ a: ["10.0.0.1"], b: ["10.0.0.1"] });
      expect(cluster.warnings).toEqual([]);
    },
  );

  test("share when created at the same instant", async () => {
    const cluster = createCluster();
    for (const port of [81, 82, 83, 84]) cluster.service(`s${port}`, { annotations: KEY, ports: [port] });
    await cluster.settle();
    expect(cluster.vips().map((vip) => vip.services.map((one) => one.name).sort())).toEqual([
      ["s81", "s82", "s83", "s84"],
    ]);
  });

  test("join one after the other, without wasted writes, when they arrive together", async () => {
    const cluster = createCluster();
    cluster.service("s0", { annotations: KEY, ports: [1000] });
    await cluster.settle();
    const calls: string[] = [];
    cluster.process.onCall = (_verb, path) => calls.push(path);
    for (let at = 1; at < 32; at++) cluster.service(`s${at}`, { annotations: KEY, ports: [1000 + at] });
    await cluster.settle();
    expect(cluster.vips().map((vip) => vip.services.length)).toEqual([32]);
    expect(calls.filter((path) => path.includes("/virtualips/"))).toHaveLength(31);
    expect(calls.filter((path) => path.includes("/services/"))).toHaveLength(31);
  });

  test("share while the other family's VirtualIP is still being created", async () => {
    const cluster = createCluster();
    cluster.service("a", { annotations: KEY, families: ["IPv4", "IPv6"], ports: [80] });
    cluster.service("b", { annotations: KEY, families: ["IPv6"], ports: [81] });
    await cluster.settle();
    expect(addressesOf(cluster, "a", "b")).toEqual({ a: ["10.0.0.1", "fd99::1"], b: ["fd99::1"] });
  });

  test("may use the same port number for TCP and UDP", async () => {
    const cluster = createCluster();
    await place(cluster, ["tcp", { annotations: KEY, ports: [53] }], ["udp", { annotations: KEY, ports: ["53/UDP"] }]);
    expect(addressesOf(cluster, "tcp", "udp")).toEqual({ tcp: ["10.0.0.1"], udp: ["10.0.0.1"] });
  });

  test("share both families when they are dual-stack", async () => {
    const cluster = createCluster();
    const families = ["IPv4", "IPv6"] as const;
    await place(
      cluster,
      ["a", { annotations: KEY, families, ports: [80] }],
      ["b", { annotations: KEY, families: ["IPv6"], ports: [81] }],
      ["c", { annotations: KEY, families, ports: [82] }],
    );
    expect(addressesOf(cluster, "a", "b", "c")).toEqual({
      a: ["10.0.0.1", "fd99::1"],
      b: ["fd99::1"],
      c: ["10.0.0.1", "fd99::1"],
    });
  });

  test("share an explicitly requested address", async () => {
    const cluster = createCluster();
    await place(cluster, ["a", { annotations: { ...KEY, "berth.dev/ips": "10.0.0.5" } }]);
    await place(cluster, ["b", { annotations: { ...KEY, "berth.dev/ips": "10.0.0.5" }, ports: [81] }]);
    expect(cluster.vipTable()).toEqual(["10.0.0.5 of first: default/a, default/b"]);
  });

  test("share with externalTrafficPolicy Local when their selectors are the same", async () => {
    const cluster = createCluster();
    const local = { annotations: KEY, local: true, selector: { app: "web" } };
    await place(cluster, ["a", { ...local, ports: [80] }], ["b", { ...local, ports: [443] }]);
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/a, default/b"]);
  });

  test("share across namespaces when the pool allows it", async () => {
    const cluster = createCluster({ sharing: "AcrossNamespaces" });
    await place(cluster, ["a", { annotations: KEY }], ["b", { annotations: KEY, namespace: "shop", ports: [81] }]);
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/a, shop/b"]);
  });

  test("count once towards a quota", async () => {
    const cluster = createCluster({ quota: 1 });
    await place(cluster, ["a", { annotations: KEY }], ["b", { annotations: KEY, ports: [81] }]);
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/a, default/b"]);
  });
});

describe("a refusal names the other Service and the incompatibility", () => {
  const request = { ...KEY, "berth.dev/ips": "10.0.0.1" };
  test.each([
    {
      name: "a port collision",
      options: { annotations: request },
      expected: "AddressInUse: 10.0.0.1 is in use by default/a, which also uses port 80/TCP",
    },
    {
      name: "another key",
      options: { annotations: { ...request, "berth.dev/sharing-key": "other" }, ports: [81] },
      expected: 'AddressInUse: 10.0.0.1 is in use by default/a with sharing key "edge", not "other"',
    },
    {
      name: "no key",
      options: { annotations: { "berth.dev/ips": "10.0.0.1" }, ports: [81] },
      expected:
        "AddressInUse: 10.0.0.1 is in use by default/a; to share an address, all Services need the same berth.dev/sharing-key annotation",
    },
    {
      name: "another externalTrafficPolicy",
      options: { annotations: request, ports: [81], local: true },
      expected:
        "AddressInUse: 10.0.0.1 is in use by default/a, which has externalTrafficPolicy Cluster while this Service has Local",
    },
    {
      name: "another namespace",
      options: { annotations: request, ports: [81], namespace: "shop" },
      expected:
        'AddressInUse: 10.0.0.1 is in use by default/a in another namespace, and IPPool "first" has spec.sharing: SameNamespace (set AcrossNamespaces to allow this)',
    },
  ])("$name", async ({ options, expected }) => {
    const cluster = createCluster();
    await place(cluster, ["a", { annotations: KEY }], ["b", options]);
    expect(cluster.serviceCondition("b", "namespace" in options ? options.namespace : "default")).toBe(expected);
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/a"]);
  });

  test("externalTrafficPolicy Local with different selectors", async () => {
    const cluster = createCluster();
    await place(
      cluster,
      ["a", { annotations: KEY, local: true }],
      ["b", { annotations: request, local: true, ports: [81] }],
    );
    expect(cluster.serviceCondition("b")).toBe(
      "AddressInUse: 10.0.0.1 is in use by default/a, which has a different selector (selectors must match with externalTrafficPolicy Local)",
    );
  });

  test("assigns a separate address to a Service that did not request this one, and emits the reason", async () => {
    const cluster = createCluster();
    await place(cluster, ["a", { annotations: KEY }], ["b", { annotations: KEY }]);
    expect(addressesOf(cluster, "a", "b")).toEqual({ a: ["10.0.0.1"], b: ["10.0.0.2"] });
    expect(cluster.warnings.map(({ reason, message }) => `${reason}: ${message}`)).toEqual([
      "NotShared: 10.0.0.2 is assigned to this Service only: 10.0.0.1 is not shared: it is in use by default/a, which also uses port 80/TCP",
    ]);
  });

  test.each([
    {
      name: "it requests another pool",
      options: { annotations: { ...KEY, "berth.dev/pool": "spare" } },
      expected: 'it belongs to IPPool "first", but this Service requests spare',
    },
    {
      name: "the pool allocates only on request",
      change: { autoAssign: false },
      expected: 'IPPool "first" has autoAssign: false and must be requested with the berth.dev/pool annotation',
    },
    {
      name: "the pool is for another namespace",
      change: { namespaces: ["shop"] },
      expected:
        'IPPool "first" does not allow namespace "default" (see its spec.namespaces and spec.namespaceSelector)',
    },
    {
      name: "the pool is for other labels",
      change: { serviceSelector: { matchLabels: { tier: "gold" } } },
      expected: 'IPPool "first" does not select this Service\'s labels (see its spec.serviceSelector)',
    },
    {
      name: "the pool is being deleted",
      change: undefined,
      expected: 'IPPool "first" is being deleted. Request a different pool',
    },
  ])("explains why a Service may not use the shared address's pool: $name", async ({ options, change, expected }) => {
    const cluster = createCluster();
    await place(cluster, ["a", { annotations: KEY }]);
    cluster.pool("spare", ["10.0.1.1-10.0.1.9"]);
    if (change !== undefined) cluster.editPool("first", change);
    else if (options === undefined) {
      cluster.editPoolMeta("first", { finalizers: ["example.com/hold"] });
      cluster.deletePool("first");
    }
    await cluster.settle();
    await place(cluster, ["b", { annotations: KEY, ...options, ports: [81] }]);
    expect(addressesOf(cluster, "a", "b")).toEqual({ a: ["10.0.0.1"], b: ["10.0.1.1"] });
    expect(cluster.warnings.flatMap(({ reason, message }) => (reason === "NotShared" ? [message] : []))).toEqual([
      `10.0.1.1 is assigned to this Service only: 10.0.0.1 is not shared: ${expected}`,
    ]);
  });

  test("explains a refusal due to the quota or to a foreign host on the address", async () => {
    const cluster = createCluster({ quota: 1, sharing: "AcrossNamespaces" });
    cluster.pool("spare", ["10.0.1.1-10.0.1.9"]);
    await place(cluster, ["a", { annotations: KEY }], ["own", { namespace: "shop" }]);
    await place(cluster, ["b", { namespace: "shop", annotations: KEY, ports: [81] }]);
    cluster.vipStatus("10.0.0.1", {
      holder: { node: "n1", epoch: 1 },
      conditions: [{ type: "Conflict", status: "True", reason: "ForeignHost", message: "02:00:00:00:00:99 uses it" }],
    });
    await cluster.settle();
    await place(cluster, ["c", { annotations: KEY, ports: [82] }]);
    expect(cluster.warnings.flatMap(({ reason, message }) => (reason === "NotShared" ? [message] : []))).toEqual([
      expect.stringMatching(
        /^10.0.1.1 .* 10.0.0.1 is not shared: namespace "shop" has reached its quota of 1 addresses/,
      ),
      expect.stringMatching(/ 10.0.0.1 is not shared: it is in use by a host with MAC 02:00:00:00:00:99$/),
    ]);
  });

  test("mentions Services in the same namespace before others with the same key", async () => {
    const cluster = createCluster();
    const others = { namespace: "shop", annotations: KEY };
    await place(cluster, ["theirs", others], ["a", { annotations: KEY }], ["b", { annotations: KEY }]);
    expect(cluster.warnings.flatMap(({ reason, message }) => (reason === "NotShared" ? [message] : []))).toEqual([
      expect.stringMatching(/^10.0.0.2 .* 10.0.0.1 is not shared: it is in use by shop\/theirs in another namespace/),
      expect.stringMatching(/^10.0.0.3 .* 10.0.0.2 is not shared: it is in use by default\/a, which also uses port 80/),
    ]);
  });

  test("assigns the address as soon as the port is free", async () => {
    const cluster = createCluster();
    await place(cluster, ["a", { annotations: KEY }], ["b", { annotations: request }]);
    cluster.edit("a", { spec: { ports: [{ name: "p", protocol: "TCP", port: 8080 }] } });
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/a, default/b"]);
  });

  test("assigns the address as soon as the selectors match", async () => {
    const cluster = createCluster();
    await place(
      cluster,
      ["a", { annotations: KEY, local: true }],
      ["b", { annotations: request, local: true, ports: [81] }],
    );
    cluster.edit("a", { spec: { selector: { app: "b" } } });
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/a, default/b"]);
  });
});

describe("sharing Services that become incompatible", () => {
  test.each([
    {
      name: "externalTrafficPolicy",
      change: { spec: { externalTrafficPolicy: "Local" } },
      back: { spec: { externalTrafficPolicy: "Cluster" } },
      expected: "externalTrafficPolicy",
    },
    {
      name: "ports",
      change: { spec: { ports: [{ name: "p", protocol: "TCP", port: 80 }] } },
      back: { spec: { ports: [{ name: "p", protocol: "TCP", port: 81 }] } },
      expected: "also uses port 80/TCP",
    },
    {
      name: "the key",
      change: { metadata: { annotations: { "berth.dev/sharing-key": "else" } } },
      back: { metadata: { annotations: KEY } },
      expected: "sharing key",
    },
    {
      name: "no key",
      change: { metadata: { annotations: { "berth.dev/sharing-key": null } } },
      back: { metadata: { annotations: KEY } },
      expected: "sharing-key",
    },
  ])(
    "both keep the address and are warned until they are compatible again: $name",
    async ({ change, back, expected }) => {
      const cluster = createCluster();
      const both = { a: ["10.0.0.1"], b: ["10.0.0.1"] };
      await place(cluster, ["a", { annotations: KEY }], ["b", { annotations: KEY, ports: [81] }]);
      cluster.edit("b", change);
      await cluster.settle();
      for (const isNew of [false, true]) {
        if (isNew) cluster.restart();
        await cluster.settle();
        expect(addressesOf(cluster, "a", "b")).toEqual(both);
        for (const [name, other] of [
          ["a", "b"],
          ["b", "a"],
        ] as const) {
          const begin = `SharingConflict: 10.0.0.1 from IPPool first (shared); 10.0.0.1 is shared with default/${other}`;
          expect(cluster.serviceCondition(name).slice(0, begin.length)).toBe(begin);
          expect(cluster.serviceCondition(name)).toContain(expected);
        }
      }
      cluster.edit("b", back);
      await cluster.settle();
      expect(addressesOf(cluster, "a", "b")).toEqual(both);
      for (const name of ["a", "b"])
        expect(cluster.serviceCondition(name)).toBe("Assigned: 10.0.0.1 from IPPool first");
      await place(cluster, ["c", { annotations: KEY, ports: [82] }]);
      expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/a, default/b, default/c"]);
    },
  );

  test("warns both about differing selectors with externalTrafficPolicy Local, until they match again", async () => {
    const cluster = createCluster();
    const local = { annotations: KEY, local: true, selector: { app: "web" } };
    await place(cluster, ["a", { ...local, ports: [80] }], ["b", { ...local, ports: [81] }]);
    cluster.edit("b", { spec: { selector: { app: "other" } } });
    await cluster.settle();
    expect([cluster.serviceCondition("a"), cluster.serviceCondition("b")].map((text) => text.split(":")[0])).toEqual([
      "SharingConflict",
      "SharingConflict",
    ]);
    cluster.edit("b", { spec: { selector: { app: "web" } } });
    await cluster.settle();
    expect([cluster.serviceCondition("a"), cluster.serviceCondition("b")]).toEqual([
      "Assigned: 10.0.0.1 from IPPool first",
      "Assigned: 10.0.0.1 from IPPool first",
    ]);
  });

  test("lets the only Service on an address change its key, and frees the ports of one that leaves", async () => {
    const cluster = createCluster();
    await place(cluster, ["a", { annotations: KEY }], ["b", { annotations: KEY, ports: [81] }]);
    cluster.delete("a");
    cluster.annotate("b", { "berth.dev/sharing-key": "new" });
    await cluster.settle();
    expect(cluster.vips()[0]?.sharingKey).toBe("new");
    await place(cluster, ["c", { annotations: { "berth.dev/sharing-key": "new" } }]);
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/b, default/c"]);
  });

  test("moves only the Service with berth.dev/renumber to a new address", async () => {
    const cluster = createCluster();
    await place(cluster, ["a", { annotations: KEY }], ["b", { annotations: KEY, ports: [81] }]);
    cluster.annotate("b", { "berth.dev/renumber": "1" });
    await cluster.settle();
    expect(addressesOf(cluster, "a", "b")).toEqual({ a: ["10.0.0.1"], b: ["10.0.0.2"] });
  });

  test("recreates a deleted shared VirtualIP with all its Services", async () => {
    const cluster = createCluster();
    await place(cluster, ["a", { annotations: KEY }], ["b", { annotations: KEY, ports: [81] }]);
    cluster.deleteVip("10.0.0.1");
    await cluster.settle();
    expect(addressesOf(cluster, "a", "b")).toEqual({ a: ["10.0.0.1"], b: ["10.0.0.1"] });
    expect(cluster.vips().map((vip) => vip.services.length)).toEqual([2]);
  });

  test("restores an entry that was removed from the VirtualIP", async () => {
    const cluster = createCluster();
    await place(cluster, ["a", { annotations: KEY }], ["b", { annotations: KEY, ports: [81] }]);
    cluster.editVip("10.0.0.1", { spec: { services: [] } });
    await cluster.settle();
    expect(cluster.vips().map((vip) => vip.services.map((one) => one.name).sort())).toEqual([["a", "b"]]);
    expect(addressesOf(cluster, "a", "b")).toEqual({ a: ["10.0.0.1"], b: ["10.0.0.1"] });
  });
});
