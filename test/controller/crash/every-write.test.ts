/**
 * Injects a fault at each write of the controller: it stops just before or after the write, a controller with stale
 * caches takes over, another client writes to the same object, the connection breaks, or etcd is restored. The result
 * must match a run without the fault, with no address lost, leaked or changed.
 */
import { describe, expect, test } from "@jest/globals";
import { parseService } from "../../../lib/model/service.ts";
import { type VirtualIP, virtualIPSpecJson } from "../../../lib/model/virtual-ip.ts";
import { must } from "../../objects.ts";
import { IS_FULL } from "../../scale.ts";
import { DhcpCluster } from "../scenarios/dhcp/dhcp-cluster.ts";
import { B, type LanCluster, servedCluster } from "../scenarios/dynamic-ipv6/lan-cluster.ts";
import { TestCluster } from "../scenarios/test-cluster.ts";
import { findVipErrors } from "../vip-oracle.ts";
import {
  CONFLICT_FAULTS,
  CONNECTION_FAULTS,
  ETCD_RESTORE_FAULTS,
  FAILOVER_FAULTS,
  type Fault,
  injectFault,
  STOP_FAULTS,
} from "./faults.ts";

interface Scenario<Cluster extends TestCluster = TestCluster> {
  readonly name: string;
  /** Prepares the cluster without faults. Defaults to an empty TestCluster. */
  setUp?(): Promise<Cluster>;
  /**
   * The user's actions. The cluster settles after each. Faults are not injected into the setup before the first step.
   */
  readonly steps: readonly Step<Cluster>[];
}

/** Declared as a method, so that scenarios for subclasses fit in one list. */
type Step<Cluster> = { run(cluster: Cluster): unknown }["run"];

const KEY = { "berth.dev/sharing-key": "edge" };
const BOTH = ["IPv4", "IPv6"] as const;

const SCENARIOS: readonly Scenario[] = [
  {
    name: "allocating and releasing an address",
    steps: [
      (cluster) => cluster.pool("first", ["10.0.0.1-10.0.0.3", "fd99::1-fd99::3"]),
      (cluster) => cluster.service("web", { families: BOTH, policy: "RequireDualStack" }),
      (cluster) => cluster.service("other"),
      (cluster) => cluster.delete("web"),
    ],
  },
  {
    name: "a Service stops being a LoadBalancer and becomes one again",
    steps: [
      (cluster) => cluster.pool("first", ["10.0.0.1/32"]),
      (cluster) => cluster.service("web"),
      (cluster) => cluster.edit("web", { spec: { type: "ClusterIP" } }),
      (cluster) => cluster.edit("web", { spec: { type: "LoadBalancer" } }),
    ],
  },
  {
    name: "renumbering, then requesting an address, then requesting another pool",
    steps: [
      (cluster) => cluster.pool("first", ["10.0.0.1-10.0.0.9"]),
      (cluster) => cluster.pool("second", ["10.0.1.1-10.0.1.9"], { autoAssign: false }),
      (cluster) => cluster.service("web"),
      (cluster) => cluster.annotate("web", { "berth.dev/renumber": "1" }),
      (cluster) => cluster.annotate("web", { "berth.dev/ips": "10.0.0.7" }),
      (cluster) => cluster.annotate("web", { "berth.dev/ips": null, "berth.dev/pool": "second" }),
    ],
  },
  {
    name: "sharing an address, leaving it and deleting its VirtualIP by hand",
    steps: [
      (cluster) => cluster.pool("first", ["10.0.0.1-10.0.0.9"]),
      (cluster) => cluster.service("a", { annotations: KEY }),
      (cluster) => cluster.service("b", { annotations: KEY, ports: [81] }),
      (cluster) => cluster.service("c", { annotations: KEY, ports: [82] }),
      (cluster) => cluster.delete("a"),
      (cluster) => cluster.deleteVip("10.0.0.1"),
      (cluster) => cluster.annotate("c", { "berth.dev/renumber": "1" }),
    ],
  },
  {
    name: "adding and removing IP families",
    steps: [
      (cluster) => cluster.pool("first", ["10.0.0.1-10.0.0.9", "fd99::1-fd99::9"]),
      (cluster) => cluster.service("web"),
      (cluster) => cluster.edit("web", { spec: { ipFamilies: BOTH, ipFamilyPolicy: "PreferDualStack" } }),
      (cluster) => cluster.edit("web", { spec: { ipFamilies: ["IPv6"], ipFamilyPolicy: "SingleStack" } }),
    ],
  },
  {
    name: "replacing a pool and reusing its name",
    steps: [
      (cluster) => cluster.pool("old", ["10.0.0.1-10.0.0.9"]),
      (cluster) => cluster.service("web"),
      (cluster) => {
        cluster.deletePool("old");
        cluster.pool("new", ["10.0.0.1-10.0.0.4"]);
      },
      (cluster) => cluster.service("more"),
    ],
  },
  {
    name: "a foreign host is found on an address",
    steps: [
      (cluster) => cluster.pool("first", ["10.0.0.1-10.0.0.9"]),
      (cluster) => cluster.service("a", { annotations: KEY }),
      (cluster) => cluster.service("b", { annotations: KEY, ports: [81] }),
      (cluster) => {
        const message = "02:aa:00:00:00:01, a host outside the cluster, replies for 10.0.0.1";
        const condition = { type: "Conflict", status: "True", reason: "ForeignHost", message };
        cluster.vipStatus("10.0.0.1", { conditions: [condition] });
      },
    ],
  },
  {
    name: "changing the fields that a VirtualIP copies from its Service and pool",
    steps: [
      (cluster) => cluster.pool("first", ["10.0.0.1-10.0.0.9"], { l2: { interfaces: ["eth0"] } }),
      (cluster) => cluster.service("a", { annotations: KEY }),
      (cluster) => cluster.service("b", { annotations: KEY, ports: [81] }),
      (cluster) => cluster.edit("a", { spec: { externalTrafficPolicy: "Local" } }),
      (cluster) => cluster.edit("b", { spec: { ports: [{ name: "dns", protocol: "UDP", port: 53 }] } }),
      (cluster) => cluster.editPool("first", { addresses: ["10.0.0.2-10.0.0.9"], l2: { interfaces: ["eth*"] } }),
      (cluster) => cluster.pool("second", ["10.0.0.1/32"], { l2: { interfaces: ["bond0"] } }),
    ],
  },
  {
    name: "other clients overwrite the status and the VirtualIP",
    steps: [
      (cluster) => cluster.pool("first", ["10.0.0.1-10.0.0.9"]),
      (cluster) => cluster.service("web"),
      (cluster) => cluster.overwriteStatus("web", ["192.0.2.1"]),
      (cluster) => cluster.editVip("10.0.0.1", { spec: { services: [], pool: "x" }, metadata: { finalizers: [] } }),
    ],
  },
];

const PREFIX_CHANGE: Scenario<LanCluster> = {
  name: "the IPv6 prefix of a full pool changes",
  async setUp() {
    const spec = { dynamicIPv6: { suffixes: ["::1:0", "::1:53"] } };
    const cluster = await servedCluster(spec, { policy: "RequireDualStack", annotations: KEY });
    cluster.service("sharer", { families: ["IPv6"], annotations: KEY, ports: [81] });
    cluster.service("dns", { families: ["IPv6"], annotations: { "berth.dev/ips": "::1:53" } });
    await cluster.settle();
    cluster.service("pending", { families: ["IPv6"] });
    await cluster.settle();
    cluster.written = 0;
    return cluster;
  },
  steps: [
    (cluster) => cluster.advertise([B]),
    // If restoring etcd undoes the change, it is repeated only after a minute.
    (cluster) => cluster.settle(cluster.prefix() === B ? 0 : 60_000),
  ],
};

const DHCP: Scenario<DhcpCluster> = {
  name: "DHCP leases are assigned, changed, released and made static",
  async setUp() {
    const cluster = new DhcpCluster();
    cluster.dhcpPool("lan", { dhcp: { clusterName: "home" } });
    await cluster.settle();
    cluster.written = 0;
    return cluster;
  },
  steps: [
    (cluster) => cluster.service("web", { annotations: KEY }),
    (cluster) => cluster.service("sharer", { annotations: KEY, ports: [81] }),
    (cluster) => cluster.leases.set(cluster.macOf("10.0.0.100"), "10.0.0.50"),
    (cluster) => cluster.annotate("sharer", { "berth.dev/sharing-key": null }),
    (cluster) => cluster.deleteVip("10.0.0.50"),
    (cluster) => cluster.delete("sharer"),
    (cluster) => {
      expect([cluster.released, cluster.declined]).toEqual([["10.0.0.101"], []]);
      cluster.editPool("lan", { dhcp: null, addresses: ["10.0.0.50"] });
    },
  ],
};

interface ScenarioResult {
  /** The state that must match, without versions, timestamps and the uids of recreated VirtualIPs. */
  readonly end: unknown;
  /**
   * What must match even when several outcomes are valid: each Service's address count, and that VirtualIPs and
   * Services agree.
   */
  readonly invariants: unknown;
  readonly written: number;
}

/** The result of each scenario without a fault. Bounded by the number of scenarios. */
const baselines = new Map<Scenario, Promise<ScenarioResult>>();

function runWithoutFault(scenario: Scenario): Promise<ScenarioResult> {
  const baseline = baselines.get(scenario) ?? runScenario(scenario);
  baselines.set(scenario, baseline);
  return baseline;
}

async function runScenario(scenario: Scenario, write = 0, fault?: Fault): Promise<ScenarioResult> {
  const cluster = (await scenario.setUp?.()) ?? new TestCluster();
  const injected = fault && injectFault(cluster, write, fault);
  for (const step of scenario.steps) {
    await step(cluster);
    injected?.onUserAction();
    await cluster.settle();
  }
  return { end: endOf(cluster), invariants: invariantsOf(cluster), written: cluster.written };
}

function endOf(cluster: TestCluster): unknown {
  const services = cluster.api.list("services").map((raw) => {
    const { metadata, status } = JSON.parse(JSON.stringify(raw));
    const conditions = (status?.conditions ?? []).map((one: { message: string }) => one.message);
    return [metadata.name, metadata.finalizers ?? [], status?.loadBalancer?.ingress ?? [], conditions];
  });
  const pools = cluster.api.list("ippools").map((raw) => {
    const { metadata, status } = JSON.parse(JSON.stringify(raw));
    return [metadata.name, metadata.finalizers ?? [], status?.assignedIPv4, status?.assignedIPv6];
  });
  const vips = cluster.vips().map((vip) => {
    const { finalizers, deletionTimestamp } = vip.meta;
    // InPool=True is set only on an address that was once outside its pool, so compare only False.
    const inPool = vip.conditions.find((one) => one.type === "InPool" && one.status === "False")?.reason;
    return [specText(vip), finalizers, deletionTimestamp, inPool];
  });
  return { services, pools, vips };
}

/**
 * Formats the spec without uids and timestamps. Sharing Services are listed in order of arrival, which a fault may
 * change, so that order is ignored.
 */
function specText({ services, quarantine, ...vip }: VirtualIP): string {
  const sorted = services.map((one) => ({ ...one, uid: "" })).sort((left, right) => (left.name < right.name ? -1 : 1));
  const undated = quarantine && { ...quarantine, until: "" };
  return JSON.stringify(virtualIPSpecJson({ ...vip, services: sorted, quarantine: undated }));
}

function invariantsOf(cluster: TestCluster): unknown {
  const services = cluster.api.list("services").map((raw) => must(parseService(raw)));
  const counts = services.map(({ meta, ingress }) => [meta.name, meta.finalizers.length, ingress.length]);
  const published = services.flatMap(({ meta, ingress }) => ingress.map(({ ip }) => `${ip} ${meta.uid}`));
  const recorded = cluster.vips().flatMap((vip) => vip.services.map(({ uid }) => `${vip.address} ${uid}`));
  const idle = cluster.vips().filter((vip) => vip.services.length === 0 && vip.quarantine === undefined);
  const agree = published.sort().join() === recorded.sort().join();
  return { counts, agree, idle: idle.length, vipErrors: findVipErrors(cluster.api) };
}

const FAULTS = [...STOP_FAULTS, ...FAILOVER_FAULTS, ...CONFLICT_FAULTS, ...CONNECTION_FAULTS, ...ETCD_RESTORE_FAULTS];
/**
 * `make check` runs every third scenario and injects at every ninth write, with a different offset per fault. Stops are
 * injected at every write, and are its only faults for LAN_SCENARIOS.
 */
const STRIDE = IS_FULL ? 1 : 9;

const SELECTED = IS_FULL ? SCENARIOS : SCENARIOS.filter((_, index) => index % 3 === 0);
const LAN_SCENARIOS: readonly Scenario[] = [PREFIX_CHANGE, DHCP];

describe.each<Scenario>([...SELECTED, ...LAN_SCENARIOS])("$name", (scenario) => {
  test.each(LAN_SCENARIOS.includes(scenario) && !IS_FULL ? STOP_FAULTS : FAULTS)(
    "recovers from a fault at any write: $name",
    async (fault) => {
      const baseline = await runWithoutFault(scenario);
      expect({ invariants: baseline.invariants }).toMatchObject({
        invariants: { agree: true, idle: 0, vipErrors: [] },
      });
      expect(baseline.written).toBeGreaterThan(3);
      const stride = STOP_FAULTS.includes(fault) ? 1 : STRIDE;
      for (let write = 1 + (FAULTS.indexOf(fault) % stride); write <= baseline.written; write += stride) {
        const { end, invariants } = await runScenario(scenario, write, fault);
        expect({ write, invariants }).toEqual({ write, invariants: baseline.invariants });
        if (fault.hasSeveralOutcomes !== true) expect({ write, end }).toEqual({ write, end: baseline.end });
      }
    },
    120_000,
  );
});
