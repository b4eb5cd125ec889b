/** Tests the uplink check (docs/networks.md) with real ICMP echoes. */
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, describe, expect, test } from "@jest/globals";
import { berthNamespace, target } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool } from "./manifests.ts";
import { expectNoFailedConnections } from "./undisturbed.ts";

const ns = "uplink";
/**
 * Drops the router's echo replies on the node. The lab's nodes reach the API server through the router, so its other
 * traffic must pass.
 */
const RULES = (gateway: string) =>
  `add table inet berth_test; add chain inet berth_test input { type filter hook input priority 0; }; ` +
  `add rule inet berth_test input ip saddr ${gateway} icmp type echo-reply drop`;

interface LeaseObject {
  readonly metadata: { readonly annotations?: Readonly<Record<string, string>> };
}

describe("the uplink check", () => {
  const { lab, berth, tenant, onCleanUp } = useTenant(ns);
  let address: string;

  beforeAll(async () => {
    await berth.setSpeakerEnv("BERTH_UPLINK_CHECK=true");
    await berth.apply(manualPool(ns, ["10.99.0.214/32"]), tenant.serviceManifest("web", ns));
    await tenant.deploy("web", ["n2", "n3"]);
    address = await tenant.address("web");
    await berth.expectReachable(address);
    for (const { name } of lab.nodes) {
      const isKnown = async () => (await metric(name, "berth_speaker_uplinks_known")) === 1;
      await lab.waitUntil(`the gateway to reply to ${name}`, isKnown);
    }
  }, 600_000);

  onCleanUp(async () => {
    for (const { name } of lab.nodes) await restoreUplink(name);
    await berth.setSpeakerEnv("BERTH_UPLINK_CHECK-");
  });

  async function metric(node: string, name: string): Promise<number> {
    return Number((await berth.speakerMetrics(node)).match(new RegExp(`^${name} (\\S+)$`, "m"))?.[1]);
  }

  async function gatewayOf(node: string): Promise<string> {
    const { stdout } = await lab.exec(node, ["ip", "route", "show", "default"]);
    return stdout.match(/via (\S+)/)?.[1] ?? "";
  }

  async function breakUplink(node: string): Promise<void> {
    const gateway = await gatewayOf(node);
    expect(await lab.exec(node, ["nft", RULES(gateway)])).toMatchObject({ code: 0, stderr: "" });
  }

  async function restoreUplink(node: string): Promise<void> {
    await lab.exec(node, ["nft", "delete", "table", "inet", "berth_test"]);
  }

  async function lostUplinks(node: string): Promise<string | undefined> {
    const path = `/apis/coordination.k8s.io/v1/namespaces/${berthNamespace}/leases/berth-speaker-${node}`;
    return (await lab.get<LeaseObject>(path)).metadata.annotations?.["berth.dev/uplink-lost"];
  }

  test("a holder that loses its uplink hands over and reports why, and no new connection fails", async () => {
    const before = await berth.holder(address);
    const client = lab.connect("c1", target(address), { everyMs: 20 });
    await client.untilOk(10);
    await breakUplink(before);
    const after = await berth.holder(address, (node) => node !== before, 60_000);
    await client.untilOk(30);
    expectNoFailedConnections(await client.finish());
    expect((await berth.vip(address)).status?.holder).toMatchObject({ node: after, reason: "hand-over-uplink-lost" });
    expect(await lostUplinks(before)).toBe('["eth0"]');
    expect(await metric(before, "berth_speaker_uplink_lost_interfaces")).toBe(1);
    await restoreUplink(before);
    const found = async () => (await lostUplinks(before)) === "[]";
    await lab.waitUntil("the uplink to recover", found, { timeoutMs: 60_000 });
    expect(await berth.holder(address)).toBe(after);
  });

  test("no address moves when every node loses the router", async () => {
    const before = await berth.snapshot();
    await Promise.all(lab.nodes.map(({ name }) => breakUplink(name)));
    const all = async () => {
      const lost = await Promise.all(lab.nodes.map(({ name }) => lostUplinks(name)));
      return lost.every((one) => one === '["eth0"]');
    };
    await lab.waitUntil("every uplink to be lost", all, { timeoutMs: 60_000 });
    // Longer than a holder waits before it hands over.
    await sleep(8_000);
    expect(await berth.snapshot()).toEqual(before);
  });
});
