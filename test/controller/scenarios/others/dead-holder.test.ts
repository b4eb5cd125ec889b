/** The Announced condition of a layer 2 address whose holder can no longer write it. */
import { describe, expect, test } from "@jest/globals";
import { GONE_PEERS_ANNOTATION } from "../../../../lib/model/dead-nodes.ts";
import { renderMetrics } from "../../../../lib/runtime/metrics.ts";
import { must } from "../../../objects.ts";
import { WALL_START_MS } from "../../crash/simulation.ts";
import { BgpCluster } from "../bgp/bgp-cluster.ts";

const ADDRESS = "192.0.2.200";
const LEASES = "/apis/coordination.k8s.io/v1/namespaces/berth-system/leases";
const TRUE = "True Announced";
const UNKNOWN = "Unknown HolderLeaseExpired";

const condition = (type: string, status: string, reason: string) => ({
  type,
  status,
  reason,
  message: "from the speaker",
  lastTransitionTime: "2026-06-01T00:00:00.000Z",
});

class Cluster extends BgpCluster {
  /** How far the speakers' clocks are ahead of the controller's. */
  skewMs = 0;

  override renewLeases(): void {
    const renewTime = new Date(WALL_START_MS + this.now + this.skewMs).toISOString();
    for (const node of this.alive) this.patchLease(node, { spec: { renewTime } });
  }

  get vip() {
    return must(this.vips()[0]);
  }

  get announced(): string {
    return this.vipCondition(ADDRESS, "Announced").split(":")[0] ?? "";
  }

  hold(node: string, epoch: number, announced = condition("Announced", "True", "Announced")): void {
    const conditions = [condition("Conflict", "False", "NoConflict"), announced];
    this.vipStatus(this.vip.meta.name, { holder: { node, instance: node, epoch }, conditions });
  }

  /** Renews the node's Lease for the last time. */
  kill(node: string): void {
    this.renewLeases();
    this.deliverWatchEvents();
    this.alive.delete(node);
  }

  setReady(node: string, status: "True" | "Unknown"): void {
    const body = { status: { conditions: [condition("Ready", status, "Kubelet")] } };
    this.api.call({ verb: "patch", path: `/api/v1/nodes/${node}/status`, body, patch: "merge" });
  }

  reportGone(reporter: string, ...nodes: readonly string[]): void {
    const annotations = { [GONE_PEERS_ANNOTATION]: JSON.stringify({ instance: reporter, nodes }) };
    this.patchLease(reporter, { metadata: { annotations } });
  }
}

/** n1 holds the address of the Service `web`. */
async function heldCluster(nodes = ["n1", "n2"], leaseDurationSeconds = 10): Promise<Cluster> {
  const cluster = new Cluster({ withoutSpeaker: true });
  for (const node of nodes) {
    cluster.startSpeaker(node);
    cluster.patchLease(node, { spec: { leaseDurationSeconds } });
  }
  cluster.pool("lan", [`${ADDRESS}/32`]);
  cluster.service("web");
  await cluster.run();
  cluster.hold("n1", 7);
  await cluster.run();
  return cluster;
}

const warnings = (cluster: Cluster) => cluster.warnings.map(({ meta, reason }) => `${meta.name} ${reason}`);

test.each([10, 25, 60])("is Unknown within 5 s of the only node's %d s Lease expiring", async (seconds) => {
  const cluster = await heldCluster(["n1"], seconds);
  const before = cluster.vip;
  cluster.kill("n1");
  await cluster.run(seconds);
  expect(cluster.announced).toBe(TRUE);
  await cluster.run(4);
  expect(cluster.announced).toBe(UNKNOWN);
  expect(warnings(cluster)).toContain("web HolderLeaseExpired");
  expect([cluster.vip.holder, cluster.vip.conditions[0]]).toEqual([before.holder, before.conditions[0]]);
  const { written } = cluster;
  await cluster.run(20);
  expect(cluster.written).toBe(written);
});

describe("is False", () => {
  test("within 5 s of the Lease's release, however long the Lease is", async () => {
    const cluster = await heldCluster(["n1"], 60);
    await cluster.run(60);
    cluster.kill("n1");
    cluster.patchLease("n1", { spec: { holderIdentity: null } });
    await cluster.run(4);
    expect([cluster.announced, warnings(cluster)]).toEqual(["False HolderStopped", ["web HolderStopped"]]);
  });

  test("within 5 s if the only speaker releases the address as it stops", async () => {
    const cluster = await heldCluster(["n1"]);
    cluster.hold("", 8);
    cluster.kill("n1");
    await cluster.run(4);
    expect([cluster.announced, warnings(cluster)]).toEqual(["False NoHolder", ["web NoHolder"]]);
  });

  test("once the Node is deleted, with its Lease", async () => {
    const cluster = await heldCluster();
    cluster.kill("n1");
    await cluster.run(14);
    cluster.deleteNode("n1");
    cluster.api.call({ verb: "delete", path: `${LEASES}/berth-speaker-n1` });
    await cluster.run(3);
    expect(cluster.announced).toBe("False HolderDeleted");
  });

  test.each([
    ["withdraws its report", (cluster: Cluster) => cluster.reportGone("n2")],
    ["dies", (cluster: Cluster) => cluster.kill("n2")],
  ])("while a speaker reports the node gone, until that speaker %s", async (_, end) => {
    const cluster = await heldCluster();
    cluster.kill("n1");
    cluster.reportGone("n2", "n1");
    await cluster.run(14);
    expect([cluster.announced, warnings(cluster)]).toEqual(["False HolderUnreachable", ["web HolderUnreachable"]]);
    end(cluster);
    await cluster.run(14);
    expect(cluster.announced).toBe(UNKNOWN);
  });

  test.each([
    ["it is Ready", (cluster: Cluster) => cluster.setReady("n1", "True")],
    [
      "its Lease is renewed",
      (cluster: Cluster) => cluster.patchLease("n1", { spec: { renewTime: "2030-01-01T00:00:00Z" } }),
    ],
  ])("after the reports about a NotReady node end, also under a new leader, until %s", async (_, end) => {
    const cluster = await heldCluster();
    cluster.kill("n1");
    cluster.reportGone("n2", "n1");
    await cluster.run(14);
    cluster.setReady("n1", "Unknown");
    await cluster.run();
    cluster.reportGone("n2");
    await cluster.run(14);
    cluster.restart();
    await cluster.run(14);
    expect(cluster.announced).toBe("False HolderUnreachable");
    end(cluster);
    await cluster.run(14);
    expect(cluster.announced).toBe(UNKNOWN);
  });
});

test("is Unknown for a NotReady node that was never reported gone", async () => {
  const cluster = await heldCluster();
  cluster.kill("n1");
  cluster.setReady("n1", "Unknown");
  await cluster.run(20);
  expect(cluster.announced).toBe(UNKNOWN);
});

describe("stays as the speaker wrote it", () => {
  async function expectUntouched(cluster: Cluster, seconds = 30): Promise<void> {
    await cluster.run(seconds);
    expect([cluster.announced, warnings(cluster)]).toEqual([TRUE, []]);
  }

  test("while the holder renews its Lease, whatever others say about its node", async () => {
    const cluster = await heldCluster();
    cluster.reportGone("n2", "n1");
    cluster.deleteNode("n1");
    await expectUntouched(cluster);
  });

  test("if another node takes over soon after the Lease has expired", async () => {
    const cluster = await heldCluster();
    cluster.kill("n1");
    await cluster.run(12);
    cluster.hold("n2", 8);
    await expectUntouched(cluster);
  });

  test("if another node takes over just before the controller's write arrives", async () => {
    const cluster = await heldCluster();
    cluster.kill("n1");
    cluster.atWrite = async () => {
      cluster.hold("n2", 8);
      return "go on";
    };
    await expectUntouched(cluster);
    expect(cluster.vip.holder?.node).toBe("n2");
  });

  test("if only the controller's watch has stalled", async () => {
    const cluster = await heldCluster();
    for (let second = 0; second < 30; second++) {
      cluster.now += 1_000;
      cluster.renewLeases();
      cluster.process.work();
      await cluster.process.runWithoutWatchEvents();
    }
    await expectUntouched(cluster);
  });

  test("if a user deletes a long Lease, which its speaker creates again at the next renewal", async () => {
    const cluster = await heldCluster(["n1", "n2"], 60);
    await cluster.run(55);
    cluster.kill("n1");
    cluster.api.call({ verb: "delete", path: `${LEASES}/berth-speaker-n1` });
    await expectUntouched(cluster, 22);
  });

  test("if it is False already", async () => {
    const cluster = await heldCluster();
    cluster.hold("n1", 7, condition("Announced", "False", "NoEndpoint"));
    cluster.kill("n1");
    await cluster.run(20);
    expect(cluster.announced).toBe("False NoEndpoint");
  });

  test("after an API outage, until the holder has had time to renew its Lease", async () => {
    const cluster = await heldCluster();
    cluster.kill("n1");
    cluster.resign();
    cluster.now += 120_000;
    cluster.process.apiFailed();
    cluster.process.regainLeadership();
    await expectUntouched(cluster, 12);
    await cluster.run(2);
    expect(cluster.announced).toBe(UNKNOWN);
  });

  test("after an API outage, until a new speaker has had time to take a released Lease", async () => {
    const cluster = await heldCluster();
    cluster.kill("n1");
    cluster.patchLease("n1", { spec: { holderIdentity: null } });
    cluster.process.apiFailed();
    await expectUntouched(cluster, 12);
    await cluster.run(2);
    expect(cluster.announced).toBe("False HolderStopped");
  });

  test.each([
    ["the watch delivers a renewal", (cluster: Cluster) => cluster.alive.add("n1")],
    ["another request fails", (cluster: Cluster) => cluster.process.apiFailed()],
    ["leadership expires", (cluster: Cluster) => Object.assign(cluster.process, { leader: false })],
  ])("if %s while the controller reads the Lease", async (_, interrupt) => {
    const cluster = await heldCluster();
    cluster.kill("n1");
    await cluster.run(12);
    cluster.now += 2_000;
    for (let keys = 0; keys < 10; keys++) cluster.process.work();
    expect(cluster.process.next).toMatchObject({ verb: "get", path: `${LEASES}/berth-speaker-n1` });
    interrupt(cluster);
    cluster.renewLeases();
    cluster.deliverWatchEvents();
    await cluster.process.runWithoutWatchEvents();
    await expectUntouched(cluster, 0);
  });

  test("once the holder has returned and restored it", async () => {
    const cluster = await heldCluster();
    cluster.kill("n1");
    await cluster.run(14);
    expect(cluster.announced).toBe(UNKNOWN);
    cluster.warnings.length = 0;
    cluster.alive.add("n1");
    cluster.hold("n1", 7);
    await expectUntouched(cluster);
  });
});

describe("a new leader that is told that the holder's node is gone", () => {
  test.each([
    [10, 4],
    [60, 24],
  ])("does not wait for a whole %d s Lease, but for one missed renewal", async (leaseSeconds, missedSeconds) => {
    const cluster = await heldCluster(["n1", "n2"], leaseSeconds);
    cluster.kill("n1");
    cluster.reportGone("n2", "n1");
    cluster.restart();
    await cluster.run(missedSeconds - 1);
    expect(cluster.announced).toBe(TRUE);
    await cluster.run(2);
    expect(cluster.announced).toBe("False HolderUnreachable");
  });

  test("changes nothing if the holder renews its Lease", async () => {
    const cluster = await heldCluster();
    cluster.reportGone("n2", "n1");
    cluster.restart();
    await cluster.run(30);
    expect([cluster.announced, warnings(cluster)]).toEqual([TRUE, []]);
  });
});

describe("a new leader that has no report about the holder's node", () => {
  /** The holder fails with the leader, and the standby first sees its Lease 6 s later. */
  async function failTogether(skewMs = 0): Promise<Cluster> {
    const cluster = await heldCluster();
    cluster.skewMs = skewMs;
    cluster.kill("n1");
    cluster.now += 6_000;
    cluster.restart();
    return cluster;
  }

  test("says Unknown within 5 s of the Lease expiring, but not before a candidate could take over", async () => {
    const cluster = await failTogether();
    await cluster.run(6);
    expect(cluster.announced).toBe(TRUE);
    await cluster.run(2);
    expect(cluster.announced).toBe(UNKNOWN);
  });

  test("waits for a whole Lease if the holder's clock is ahead", async () => {
    const cluster = await failTogether(3_600_000);
    await cluster.run(12);
    expect(cluster.announced).toBe(TRUE);
    await cluster.run(2);
    expect(cluster.announced).toBe(UNKNOWN);
  });

  test("gives a long Lease one renewal interval after an API outage", async () => {
    const cluster = await heldCluster(["n1"], 60);
    cluster.kill("n1");
    cluster.now += 20_000;
    cluster.restart();
    await cluster.run(1);
    cluster.now += 25_000;
    cluster.process.apiFailed();
    await cluster.run(22);
    expect(cluster.announced).toBe(TRUE);
  });

  test("changes nothing if the holder's clock is behind and it renews its Lease", async () => {
    const cluster = await failTogether(-3_600_000);
    await cluster.run(3);
    cluster.alive.add("n1");
    await cluster.run(30);
    expect([cluster.announced, warnings(cluster)]).toEqual([TRUE, []]);
  });
});

test("a new leader corrects it, and the warning is repeated before its event expires", async () => {
  const cluster = await heldCluster();
  cluster.kill("n1");
  cluster.restart();
  await cluster.run(14);
  expect(cluster.announced).toBe(UNKNOWN);
  await cluster.settle(3_500_000);
  expect(warnings(cluster)).toEqual(["web HolderLeaseExpired", "web HolderLeaseExpired"]);
});

test("the leader counts unannounced addresses by status, except those without endpoints", async () => {
  const counts = async () => (await renderMetrics()).match(/(?<=^berth_layer2_addresses_unannounced)\{.* [^0]$/gm);
  const cluster = await heldCluster();
  cluster.hold("n1", 7, condition("Announced", "False", "NoEndpoint"));
  await cluster.run();
  expect(await counts()).toBeNull();
  cluster.hold("n1", 7);
  cluster.kill("n1");
  await cluster.run(15);
  expect(await counts()).toEqual(['{status="Unknown"} 1']);
  cluster.reportGone("n2", "n1");
  await cluster.run(4);
  expect(await counts()).toEqual(['{status="False"} 1']);
  cluster.resign();
  expect(await counts()).toBeNull();
});
