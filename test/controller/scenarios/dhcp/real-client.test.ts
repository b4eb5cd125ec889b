/** The controller together with the speaker's real DHCP client. */

import { expect } from "@jest/globals";
import { DHCP_REPORTS_ANNOTATION, DHCP_REQUESTS_ANNOTATION, serializeDhcpReports } from "../../../../lib/model/dhcp.ts";
import { FakeTime } from "../../../lib/kube/fakes.ts";
import { longTest } from "../../../long-test.ts";
import { FakeLan, type Server } from "../../../speaker/dhcp/fake-lan.ts";
import { WALL_START_MS } from "../../crash/simulation.ts";
import { reportForeignHost } from "../foreign-host.ts";
import { DhcpCluster } from "./dhcp-cluster.ts";

const FIRST = "10.0.0.100";
const RESERVED = "10.0.0.50";

/** `client` names the node that has the role. Only nodes in `alive` reach the API server and the DHCP server. */
class WiredCluster extends DhcpCluster {
  #nextHost = 100;
  /** The addresses that the server offers to a new client that asks for them. */
  readonly grantable = new Set<string>();
  readonly #serve: Server = ({ type, mac, address = "" }) => {
    if (type === "discover" && !this.leases.has(mac))
      this.leases.set(mac, this.grantable.has(address) ? address : `10.0.0.${this.#nextHost++}`);
    const leased = this.leases.get(mac) ?? "";
    return type === "request" && address !== leased ? { type: "nak" } : { address: leased, seconds: 3600 };
  };
  readonly #newClock = () => Object.assign(new FakeTime(), { wallMs: () => WALL_START_MS + this.now });
  readonly lans = new Map(["n1", "n2"].map((node) => [node, new FakeLan(this.#newClock())]));
  /** The nodes that write their Leases, but get no new list. */
  readonly stalled = new Set<string>();
  readonly #role = new FakeLan().role;

  override runClient(): void {}

  async run(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      for (const [node, lan] of this.lans) await this.#runSpeaker(node, lan);
      await this.settle(900);
    }
  }

  async #runSpeaker(node: string, lan: FakeLan): Promise<void> {
    const isConnected = this.alive.has(node);
    lan.servers = isConnected ? [this.#serve] : [];
    lan.isWatchDown = !isConnected || this.stalled.has(node);
    if (!isConnected) return lan.run(1);
    lan.role = node === this.client ? this.#role : undefined;
    lan.virtualIps.clear();
    for (const { address } of this.vips()) lan.virtualIps.add(address);
    if (!lan.isWatchDown) lan.setList(this.process.leaseAnnotations()[DHCP_REQUESTS_ANNOTATION] ?? "[]");
    await lan.run(1);
    for (const { type, mac, address = "" } of lan.sent.splice(0)) {
      if (type !== "release" && type !== "decline") continue;
      (type === "release" ? this.released : this.declined).push(address);
      if (this.leases.get(mac) === address) this.leases.delete(mac);
    }
    const annotations = { [DHCP_REPORTS_ANNOTATION]: serializeDhcpReports(node, lan.reports) };
    this.patchLease(node, { metadata: { annotations } });
  }
}

async function wiredCluster(): Promise<WiredCluster> {
  const cluster = new WiredCluster();
  cluster.dhcpPool();
  cluster.service("web");
  await cluster.run(4);
  expect(cluster.addresses("web")).toEqual([FIRST]);
  return cluster;
}

longTest("a lease survives a new controller and a new client, and is released with its Service", async () => {
  const cluster = await wiredCluster();
  cluster.restart();
  cluster.client = "n2";
  await cluster.run(5);
  expect(cluster.vips()).toMatchObject([{ address: FIRST, dhcpStatus: { node: "n2" } }]);
  cluster.delete("web");
  await cluster.run(3);
  expect([cluster.released, cluster.leases.size, cluster.takeEvents()]).toEqual([[FIRST], 0, []]);
});

longTest("an address that a foreign host uses is declined once, and replaced", async () => {
  const cluster = await wiredCluster();
  reportForeignHost(cluster, FIRST);
  await cluster.run(15);
  expect([cluster.declined, cluster.addresses("web")]).toEqual([[FIRST], ["10.0.0.101"]]);
});

longTest("a client that returns from a partition does not move a Service back to its old address", async () => {
  const cluster = await wiredCluster();
  cluster.leases.set(cluster.macOf(FIRST), RESERVED);
  cluster.alive.delete("n1");
  cluster.client = "n2";
  await cluster.run(25);
  expect([cluster.addresses("web"), cluster.takeReasons()]).toEqual([[RESERVED], ["web LeaseChanged"]]);
  cluster.alive.add("n1");
  cluster.stalled.add("n1");
  cluster.client = "n1";
  await cluster.run(3);
  cluster.stalled.clear();
  await cluster.run(3);
  expect(cluster.takeReasons()).toEqual([]);
  expect(cluster.vips()).toMatchObject([{ address: RESERVED, dhcpStatus: { node: "n1" } }]);
});

longTest("a Service whose new address is in use ends up with a usable one", async () => {
  const cluster = await wiredCluster();
  cluster.leases.set(cluster.macOf(FIRST), RESERVED);
  cluster.client = "n2";
  await cluster.run(4);
  reportForeignHost(cluster, RESERVED);
  await cluster.run(15);
  expect([cluster.declined, cluster.addresses("web")]).toEqual([[RESERVED], ["10.0.0.101"]]);
});

longTest("a reinstallation regains the address from a server that has lost its leases", async () => {
  const cluster = await wiredCluster();
  cluster.process.die();
  cluster.deletePool("lan");
  cluster.deleteVip(FIRST);
  cluster.leases.clear();
  cluster.grantable.add(FIRST);
  for (const node of cluster.lans.keys()) cluster.lans.set(node, new FakeLan());
  cluster.restart();
  await cluster.run(3);
  cluster.dhcpPool();
  await cluster.run(8);
  expect([cluster.addresses("web"), [...cluster.leases.values()]]).toEqual([[FIRST], [FIRST]]);
  expect(cluster.vipCondition(FIRST, "Leased")).toMatch(/^True Bound/);
});

longTest("a requested address is assigned if the server grants it, or within a minute of a reservation", async () => {
  const cluster = new WiredCluster();
  cluster.grantable.add("10.0.0.150");
  cluster.dhcpPool();
  cluster.service("granted", { loadBalancerIP: "10.0.0.150" });
  cluster.service("web", { loadBalancerIP: RESERVED });
  await cluster.run(20);
  expect(cluster.vipTable()).toEqual(["10.0.0.150 of lan: default/granted"]);
  const [mac = ""] = [...cluster.leases].find(([, address]) => address === FIRST) ?? [];
  expect(cluster.serviceCondition("web")).toContain(`leased ${FIRST} to MAC ${mac}, not the requested ${RESERVED}`);
  cluster.leases.set(mac, RESERVED);
  await cluster.run(60);
  expect([cluster.addresses("web"), cluster.declined, cluster.released]).toEqual([[RESERVED], [], []]);
});
