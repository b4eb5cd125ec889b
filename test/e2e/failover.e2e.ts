/**
 * Tests three ways of losing the holder, and a node that must not become one. The time limits are generous;
 * docs/announcing.md has the real timings.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, beforeEach, describe, expect, test } from "@jest/globals";
import { failuresOf } from "../lab/network/spawned.ts";
import { berthNamespace, target } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool } from "./manifests.ts";

const ns = "failover";
const nodes = ["n1", "n2", "n3"] as const;

describe("failover", () => {
  const { lab, berth, tenant } = useTenant(ns);
  let addresses: readonly string[];

  beforeAll(async () => {
    await berth.apply(
      manualPool(ns, ["10.99.0.210/31", "fd99::210/127"]),
      tenant.serviceManifest("web", ns, { families: "RequireDualStack" }),
    );
    await tenant.deploy("web", nodes);
    addresses = await tenant.addresses("web", 2);
  }, 600_000);

  beforeEach(async () => {
    await lab.heal();
    await berth.ready();
    await berth.expectReachable(...addresses);
  }, 180_000);

  /**
   * Runs endpoints on every other node, so that the test measures the path to the address and not a pod that died with
   * its node.
   */
  function backendsBeside(node: string): Promise<void> {
    const others = nodes.filter((other) => other !== node);
    return tenant.deploy("web", others);
  }

  test("when the holder's cable is pulled, probes detect it and the address moves, and it stays when the node returns", async () => {
    const address = addresses[0] ?? "";
    const before = await berth.holder(address);
    await backendsBeside(before);
    expect(await berth.holder(address)).toBe(before);
    const client = lab.connect("c1", target(address));
    await client.untilOk(50);
    await lab.pullCable(before);
    const after = await berth.holder(address, (node) => node !== before);
    await client.untilOk(100);
    const summary = await client.finish();
    expect(summary.longestGapMs).toBeLessThan(3_000);
    const { status } = await berth.vip(address);
    expect(status?.holder?.reason).toBe("holder-unreachable");
    expect(await berth.replyingMacs(address)).toEqual([lab.node(after).mac]);

    // Capture on the node itself, which must not even send a frame.
    const capture = await lab.capture(before, "arp");
    await lab.plugCable(before);
    await sleep(8_000);
    expect(await berth.replyingMacs(address)).toEqual([lab.node(after).mac]);
    await capture.stop();
    const stale = capture.decoded.filter(
      ({ source, arp }) => source === lab.node(before).mac && arp?.senderIp === address,
    );
    expect(stale).toEqual([]);
    expect(await berth.holder(address)).toBe(after);
  }, 120_000);

  test("when the speaker is killed, exactly one node announces the address again within 20 s", async () => {
    const address = addresses[0] ?? "";
    const before = await berth.holder(address);
    const { epoch } = (await berth.vip(address)).status?.holder ?? { epoch: 0 };
    await lab.kill({ node: before, pod: await berth.speakerOn(before), namespace: berthNamespace });
    const killedAt = Date.now();
    const recorded = async (): Promise<string | undefined> => {
      const { status } = await berth.vip(address);
      return (status?.holder?.epoch ?? 0) > epoch ? status?.holder?.node : undefined;
    };
    await lab.waitFor("a holder record after the kill", recorded, { timeoutMs: 20_000 });
    const replies = async (): Promise<readonly string[] | undefined> => {
      const macs = await berth.replyingMacs(address, "c2", 1);
      return macs.length > 0 ? macs : undefined;
    };
    await lab.waitFor("a reply", replies, { timeoutMs: 20_000 });
    expect(Date.now() - killedAt).toBeLessThan(25_000);
    const after = await berth.holder(address);
    expect(await berth.replyingMacs(address)).toEqual([lab.node(after).mac]);
  }, 120_000);

  test("when the speaker shuts down, it hands over and no new connection fails", async () => {
    for (const address of addresses) {
      const before = await berth.holder(address);
      const client = lab.connect("c1", target(address));
      const stream = lab.connect("c2", target(address, 9000), { mode: "stream" });
      await client.untilOk(50);
      await stream.untilOk(20);
      await berth.kubectl("-n", berthNamespace, "delete", "pod", await berth.speakerOn(before), "--wait=false");
      const after = await berth.holder(address, (node) => node !== before);
      await client.untilOk(200);
      const summary = await client.finish();
      const streamCut = ((await stream.finish()).connections ?? 1) - 1;
      // A connection that is open at the moment of the move is reset or stalls, like any stream. None may fail to open.
      const { cut, lost } = failuresOf(summary);
      expect(lost).toEqual({});
      expect(cut).toBeLessThan(10);
      expect((await berth.vip(address)).status?.holder?.reason).toBe("hand-over-shutdown");
      expect(await berth.replyingMacs(address)).toEqual([lab.node(after).mac]);
      // An open stream does not survive a move, because its NAT state is in the old node's conntrack table.
      console.log(
        `hand-over of ${address} from ${before} to ${after}: ${summary.attempts} new connections, 0 lost, ${cut} cut; ${streamCut} stream cut`,
      );
      await berth.ready();
    }
  }, 180_000);

  /** Whether the node has L2 connectivity, according to its speaker's Lease. */
  async function hasConnectivity(node: string): Promise<boolean | undefined> {
    return (await berth.speakerLease(node))?.nodeInfo.connectivity["eth0"];
  }

  /**
   * Drops the node's address resolution traffic. Existing connections continue, because their traffic confirms the
   * neighbour entries at both ends.
   */
  async function isolate(node: string): Promise<void> {
    const matches = ["ether type arp", "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert }"];
    const both = (match: string) => [
      { label: "isolated", from: [node], match },
      { label: "isolated", to: [node], match },
    ];
    await lab.addFaults(matches.flatMap(both));
  }

  test("a node whose switch port drops ARP and NDP gets no new address, although it reaches the API server", async () => {
    const isolated = "n3";
    const names = ["one", "two", "three", "four"];
    await backendsBeside(isolated);
    await lab.waitUntil("n3 to have connectivity", async () => (await hasConnectivity(isolated)) === true);
    await isolate(isolated);
    const isIsolated = async () => (await hasConnectivity(isolated)) === false;
    await lab.waitUntil("n3 to report that it is isolated", isIsolated, { timeoutMs: 30_000 });
    await berth.apply(
      // n3 is the first candidate for two of these four addresses.
      manualPool("isolated", ["10.99.0.216/30"]),
      ...names.map((name) => tenant.serviceManifest(name, "isolated")),
    );
    for (const name of names) {
      const address = await tenant.address(name);
      expect(await berth.holder(address)).not.toBe(isolated);
      await berth.waitUntilReachable("c1", target(address));
    }
    await lab.heal();
    await lab.waitUntil("n3 to regain connectivity", async () => (await hasConnectivity(isolated)) === true);
    await berth.kubectl("-n", ns, "delete", "service", ...names, "--timeout=60s");
    await berth.kubectl("delete", "ippool", "isolated", "--timeout=30s");
  }, 180_000);
});
