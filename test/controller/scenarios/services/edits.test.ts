/**
 * Tests that user edits do not change addresses. Each scenario runs three ways: uninterrupted, with a controller
 * restart after every step, and with a takeover in the middle of every step.
 */
import { describe, expect, test } from "@jest/globals";
import { parseService } from "../../../../lib/model/service.ts";
import { must } from "../../../objects.ts";
import { injectFault, stopFault } from "../../crash/faults.ts";
import { TestCluster } from "../test-cluster.ts";

interface Scenario {
  readonly name: string;
  /** Setup steps, during which addresses may still change. */
  readonly before: readonly ((cluster: TestCluster) => void)[];
  readonly edits: readonly ((cluster: TestCluster) => void)[];
  /** The addresses, by `namespace/name`, that the Services must keep through every edit. */
  readonly stay: Readonly<Record<string, readonly string[]>>;
  readonly end?: (cluster: TestCluster) => void;
}

const KEY = { "berth.dev/sharing-key": "edge" };
const METALLB_KEY = { "metallb.universe.tf/allow-shared-ip": "edge" };

const SCENARIOS: readonly Scenario[] = [
  {
    name: "a pool is split, and the Service requests its original pool",
    before: [
      (cluster) => cluster.pool("old", ["10.0.0.1-10.0.0.9"]),
      (cluster) => cluster.service("web", { annotations: { "berth.dev/pool": "old" } }),
    ],
    edits: [
      (cluster) => cluster.editPool("old", { addresses: ["10.0.0.5-10.0.0.9"] }),
      (cluster) => cluster.pool("new", ["10.0.0.1-10.0.0.4"]),
      (cluster) => cluster.editPool("new", { priority: 1 }),
    ],
    stay: { "default/web": ["10.0.0.1"] },
    end: (cluster) => {
      expect(cluster.serviceCondition("web")).toBe("Assigned: 10.0.0.1 from IPPool old");
      expect(cluster.poolCondition("old", "Retained")).toMatch(
        /^True OutsideSpec: 10.0.0.1 \(default\/web\): retained until/,
      );
    },
  },
  {
    name: "a pool is split while two Services share an address, and one of them requests the pool",
    before: [
      (cluster) => cluster.pool("old", ["10.0.0.1-10.0.0.9"]),
      (cluster) => cluster.service("a", { annotations: { ...KEY, "berth.dev/pool": "old" } }),
      (cluster) => cluster.service("b", { annotations: KEY, ports: [81] }),
    ],
    edits: [
      (cluster) => cluster.pool("new", ["10.0.0.1-10.0.0.4"], { priority: 1 }),
      (cluster) => cluster.annotate("b", { "berth.dev/pool": "old,new" }),
      (cluster) => cluster.editPool("old", { addresses: ["10.0.0.5-10.0.0.9"] }),
    ],
    stay: { "default/a": ["10.0.0.1"], "default/b": ["10.0.0.1"] },
  },
  {
    name: "a pool with the same addresses takes precedence by priority and by name, then is deleted",
    before: [
      (cluster) => cluster.pool("m", ["10.0.0.1-10.0.0.9"]),
      (cluster) => cluster.service("web", { annotations: { "metallb.io/address-pool": "m" } }),
      (cluster) => cluster.service("other"),
    ],
    edits: [
      (cluster) => cluster.pool("a", ["10.0.0.1-10.0.0.4"], { quota: 1 }),
      (cluster) => cluster.editPool("m", { priority: 5 }),
      (cluster) => cluster.editPool("a", { priority: 4 }),
      (cluster) => cluster.deletePool("a"),
    ],
    stay: { "default/web": ["10.0.0.1"], "default/other": ["10.0.0.2"] },
    end: (cluster) => expect(cluster.poolExists("a")).toBe(false),
  },
  {
    name: "a requested pool is deleted and another has its addresses: nothing changes until the Service does",
    before: [
      (cluster) => cluster.pool("old", ["10.0.0.1-10.0.0.9"]),
      (cluster) => cluster.pool("third", ["10.0.3.1-10.0.3.9"]),
      (cluster) => cluster.service("web", { annotations: { "berth.dev/pool": "old, third" } }),
    ],
    edits: [
      (cluster) => {
        cluster.deletePool("old");
        cluster.pool("new", ["10.0.0.1-10.0.0.9"]);
      },
      (cluster) => expect(cluster.serviceCondition("web")).toBe("Assigned: 10.0.0.1 from IPPool old"),
      (cluster) => cluster.annotate("web", { "berth.dev/pool": "new" }),
    ],
    stay: { "default/web": ["10.0.0.1"] },
    end: (cluster) => {
      expect(cluster.poolExists("old")).toBe(false);
      expect(cluster.serviceCondition("web")).toBe("Assigned: 10.0.0.1 from IPPool new");
    },
  },
  {
    name: "a pool is deleted and recreated while its addresses are in use",
    before: [(cluster) => cluster.pool("first", ["10.0.0.1-10.0.0.9"]), (cluster) => cluster.service("web")],
    edits: [
      (cluster) => {
        cluster.deletePool("first");
        cluster.pool("meanwhile", ["10.0.0.1-10.0.0.9"]);
      },
      (cluster) => {
        expect(cluster.poolExists("first")).toBe(false);
        cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
      },
      (cluster) => cluster.deletePool("meanwhile"),
    ],
    stay: { "default/web": ["10.0.0.1"] },
    end: (cluster) => expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/web"]),
  },
  {
    name: "autoAssign, avoidBuggyIPs, excluded, quota, namespaces, serviceSelector and sharing change on a pool in use",
    before: [
      (cluster) => cluster.pool("first", ["10.0.0.254-10.0.1.3", "fd99::1-fd99::9"], { sharing: "AcrossNamespaces" }),
      (cluster) => cluster.service("a", { families: ["IPv4", "IPv6"] }),
      (cluster) => cluster.service("b", { annotations: KEY }),
      (cluster) => cluster.service("c", { annotations: KEY, ports: [81], namespace: "shop" }),
      (cluster) => cluster.service("d"),
    ],
    edits: [
      (cluster) => cluster.editPool("first", { autoAssign: false }),
      (cluster) => cluster.editPool("first", { avoidBuggyIPs: true }),
      (cluster) => cluster.editPool("first", { excluded: ["10.0.0.254-10.0.1.3", "fd99::/120"] }),
      (cluster) => cluster.editPool("first", { excluded: [] }),
      (cluster) => cluster.editPool("first", { avoidBuggyIPs: false, autoAssign: true }),
      (cluster) => cluster.editPool("first", { quota: 1 }),
      (cluster) => cluster.editPool("first", { namespaces: ["nobody"] }),
      (cluster) => cluster.editPool("first", { serviceSelector: { matchLabels: { no: "body" } } }),
      (cluster) => cluster.editPool("first", { sharing: "SameNamespace" }),
      (cluster) => cluster.editPool("first", { sharing: null, namespaces: null, serviceSelector: null, quota: null }),
    ],
    stay: {
      "default/a": ["10.0.0.254", "fd99::1"],
      "default/b": ["10.0.0.255"],
      "shop/c": ["10.0.0.255"],
      "default/d": ["10.0.1.0"],
    },
  },
  {
    name: "a pool in use gets several invalid edits and is then fixed",
    before: [(cluster) => cluster.pool("first", ["10.0.0.1-10.0.0.9"]), (cluster) => cluster.service("web")],
    edits: [
      (cluster) => cluster.editPool("first", { addresses: ["10.0.0.1-10.0.0.9", "fd99::9-fd99::1"] }),
      (cluster) => cluster.editPool("first", { excluded: ["10.0.0.0/8", "fe80::1%eth0/128"] }),
      (cluster) => cluster.editPool("first", { addresses: ["0.0.0.0/0", "::/0"] }),
      (cluster) => cluster.editPool("first", { addresses: ["10.0.0.1-10.0.0.9"], excluded: null }),
    ],
    stay: { "default/web": ["10.0.0.1"] },
    end: (cluster) => expect(cluster.poolCondition("first")).toMatch(/^True Valid/),
  },
  {
    name: "the ports of sharing Services are renamed and swapped",
    before: [
      (cluster) => cluster.pool("first", ["10.0.0.1-10.0.0.9"]),
      (cluster) => cluster.service("a", { annotations: KEY, ports: [80] }),
      (cluster) => cluster.service("b", { annotations: KEY, ports: [81] }),
    ],
    edits: [
      (cluster) => cluster.edit("a", { spec: { ports: [{ name: "new", protocol: "TCP", port: 80 }] } }),
      (cluster) => {
        cluster.edit("a", { spec: { ports: [{ name: "new", protocol: "TCP", port: 81 }] } });
        cluster.edit("b", { spec: { ports: [{ name: "new", protocol: "TCP", port: 80 }] } });
      },
    ],
    stay: { "default/a": ["10.0.0.1"], "default/b": ["10.0.0.1"] },
    end: (cluster) => {
      expect([cluster.serviceCondition("a"), cluster.serviceCondition("b")]).toEqual(
        Array(2).fill("Assigned: 10.0.0.1 from IPPool first"),
      );
      const ports = cluster.vips()[0]?.services.map((one) => [one.name, one.ports[0]?.name, one.ports[0]?.port]);
      expect(ports?.sort()).toEqual([
        ["a", "new", 81],
        ["b", "new", 80],
      ]);
    },
  },
  {
    name: "sharing Services change to a new key one after the other",
    before: [
      (cluster) => cluster.pool("first", ["10.0.0.1-10.0.0.9"]),
      (cluster) => cluster.service("a", { annotations: METALLB_KEY }),
      (cluster) => cluster.service("b", { annotations: METALLB_KEY, ports: [81] }),
    ],
    edits: [
      (cluster) =>
        cluster.annotate("a", { "metallb.universe.tf/allow-shared-ip": null, "berth.dev/sharing-key": "moved" }),
      (cluster) => expect(cluster.serviceCondition("a")).toMatch(/^SharingConflict: /),
      (cluster) => cluster.annotate("b", { "metallb.universe.tf/allow-shared-ip": "moved" }),
      (cluster) => cluster.service("c", { annotations: { "berth.dev/sharing-key": "moved" }, ports: [82] }),
    ],
    stay: { "default/a": ["10.0.0.1"], "default/b": ["10.0.0.1"] },
    end: (cluster) => {
      expect(cluster.vips().map((vip) => vip.sharingKey)).toEqual(["moved"]);
      expect(cluster.addresses("c")).toEqual(["10.0.0.1"]);
      for (const name of ["a", "b"])
        expect(cluster.serviceCondition(name)).toBe("Assigned: 10.0.0.1 from IPPool first");
    },
  },
  {
    name: "another client changes the sharing key, ports and pool in a shared VirtualIP",
    before: [
      (cluster) => cluster.pool("first", ["10.0.0.1-10.0.0.9"]),
      (cluster) => cluster.service("a", { annotations: KEY }),
      (cluster) => cluster.service("b", { annotations: KEY, ports: [81] }),
    ],
    edits: [
      (cluster) =>
        cluster.editVip("10.0.0.1", { spec: { sharingKey: "forged", pool: "none", l2: { interfaces: ["x"] } } }),
      (cluster) => cluster.editVip("10.0.0.1", { spec: { sharingKey: null } }),
    ],
    stay: { "default/a": ["10.0.0.1"], "default/b": ["10.0.0.1"] },
    end: (cluster) => {
      expect(cluster.vips().map(({ sharingKey, pool, l2 }) => [sharingKey, pool, l2.interfaces])).toEqual([
        ["edge", "first", []],
      ]);
      for (const name of ["a", "b"])
        expect(cluster.serviceCondition(name)).toBe("Assigned: 10.0.0.1 from IPPool first");
    },
  },
  {
    name: "two Services request each other's address: neither moves, and both report the other and a remedy",
    before: [
      (cluster) => cluster.pool("first", ["10.0.0.1-10.0.0.9"]),
      (cluster) => cluster.service("a", { annotations: { "berth.dev/ips": "10.0.0.1" } }),
      (cluster) => cluster.service("b", { annotations: { "berth.dev/ips": "10.0.0.2" } }),
    ],
    edits: [
      (cluster) => {
        cluster.annotate("a", { "berth.dev/ips": "10.0.0.2" });
        cluster.annotate("b", { "berth.dev/ips": "10.0.0.1" });
      },
    ],
    stay: { "default/a": ["10.0.0.1"], "default/b": ["10.0.0.2"] },
    end: (cluster) => {
      const remedy = "To swap them, temporarily request a third address for one of the Services";
      for (const [name, has, other, asks] of [
        ["a", "10.0.0.1", "b", "10.0.0.2"],
        ["b", "10.0.0.2", "a", "10.0.0.1"],
      ] as const) {
        const condition = cluster.serviceCondition(name);
        expect(condition).toContain(`RequestNotMet: ${has} from IPPool first; ${asks} is in use by default/${other}`);
        expect(condition.endsWith(`; default/${other} is waiting for this Service's address ${has}. ${remedy}`)).toBe(
          true,
        );
      }
    },
  },
];

type Mode = "as it is" | "a new controller after every step" | "a new controller in the middle of every step";

async function runScenario({ before, edits, stay, end }: Scenario, mode: Mode): Promise<void> {
  const cluster = new TestCluster();
  for (const step of before) {
    step(cluster);
    await cluster.settle();
  }
  const table = () =>
    Object.keys(stay).map((key) => {
      const [namespace, name = ""] = key.split("/");
      return [key, cluster.addresses(name, namespace)];
    });
  expect(Object.fromEntries(table())).toEqual(stay);
  const from = cluster.api.events.length;
  for (const step of edits) {
    if (mode === "a new controller in the middle of every step") {
      const { written } = cluster;
      injectFault(cluster, written + 1, stopFault("after"));
    }
    step(cluster);
    await cluster.settle();
    if (mode === "a new controller after every step") cluster.restart();
    await cluster.settle();
    expect(Object.fromEntries(table())).toEqual(stay);
  }
  // The addresses did not change even briefly.
  for (const { resource, key, object } of cluster.api.events.slice(from)) {
    if (resource !== "services" || stay[key] === undefined) continue;
    const shown = must(parseService(object ?? null)).ingress.map(({ ip }) => ip);
    expect({ key, shown }).toEqual({ key, shown: stay[key] });
  }
  end?.(cluster);
}

describe.each(SCENARIOS)("$name", (scenario) => {
  test.each(["as it is", "a new controller after every step", "a new controller in the middle of every step"] as const)(
    "%s",
    (mode) => runScenario(scenario, mode),
  );
});
