/** Tests docs/announcing.md on a real cluster: which node announces, and what is reported when none can. */
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, describe, expect, test } from "@jest/globals";
import type { LabNode } from "../lab/plan.ts";
import { target } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool } from "./manifests.ts";
import { expectNoFailedConnections } from "./undisturbed.ts";

const ns = "announcing";
const LABEL = "berth.test/edge";

describe("editing a pool's l2 block while its address is in use", () => {
  const { lab, berth, tenant, onCleanUp } = useTenant(ns);
  let address: string;

  beforeAll(async () => {
    await berth.apply(manualPool(ns, ["10.99.0.213/32"]), tenant.serviceManifest("web", ns));
    await tenant.deploy("web", ["n2", "n3"]);
    address = await tenant.address("web");
    await berth.expectReachable(address);
  }, 600_000);

  onCleanUp(() => berth.kubectl("label", "node", "--all", `${LABEL}-`));

  /** Counts the probes for Service addresses that a node sends and receives within `ms`, as captured on its link. */
  async function countProbes(node: LabNode, ms: number): Promise<{ readonly sent: number; readonly received: number }> {
    const hosts = [...lab.nodes, ...lab.clients, lab.controlPlane];
    const own = new Set(hosts.flatMap(({ ipv4, ipv6 }) => [ipv4, ipv6]));
    const capture = await lab.capture(`port:${node.name}`, "arp or icmp6");
    const fromMs = Date.now();
    await sleep(ms);
    await capture.stop();
    const probes = capture.decoded.filter(({ arp, nd, timeMs }) => {
      if (timeMs < fromMs || timeMs >= fromMs + ms) return false;
      // Gratuitous ARP does not count, nor do the probes before first use, which have no sender address.
      if (arp?.operation === "request")
        return arp.senderIp !== arp.targetIp && arp.senderIp !== "0.0.0.0" && !own.has(arp.targetIp);
      return nd?.kind === "solicitation" && !nd.target.startsWith("fe80:") && !own.has(nd.target);
    });
    return {
      sent: probes.filter(({ source }) => source === node.mac).length,
      received: probes.filter(({ source, destination }) => source !== node.mac && destination === node.mac).length,
    };
  }

  test("an idle node sends and receives at most 30 failure detector probes per second", async () => {
    // Let the failure detectors settle after the recent hand-over.
    await sleep(5_000);
    const seconds = 10;
    const counts = await Promise.all(lab.nodes.map((node) => countProbes(node, seconds * 1_000)));
    // Allow one extra second of probes, because the start and end of the capture are not exact.
    for (const { sent, received } of counts) {
      expect(sent).toBeLessThanOrEqual(30 * (seconds + 1));
      expect(received).toBeLessThanOrEqual(30 * (seconds + 1));
    }
    // Both other nodes probe the holder ten times per second, or less often on a loaded machine.
    expect(counts.reduce((sum, { sent }) => sum + sent, 0)).toBeGreaterThan(50);
    const holder = await berth.holder(address);
    expect(counts[lab.nodes.findIndex(({ name }) => name === holder)]?.received).toBeGreaterThan(50);
  }, 60_000);

  async function edit(l2: object | null): Promise<void> {
    await berth.patchSpec(`ippool/${ns}`, { l2 });
  }

  test.each([
    ["interfaces that no node has", { interfaces: ["nosuch*"] }, "InterfaceNotFound"],
    ["a selector that matches no node", { nodeSelector: { matchLabels: { [LABEL]: "none" } } }, "NoNodeSelected"],
  ])(
    "%s: no node announces, a condition and an event give the reason, and announcing resumes after the fix",
    async (_, l2, reason) => {
      await edit(l2);
      const notAnnounced = async () => {
        const { status } = await berth.vip(address);
        return status?.conditions?.find((one) => one.type === "Announced" && one.status === "False");
      };
      const condition = await lab.waitFor("the condition to report that no node announces", notAnnounced, {
        timeoutMs: 20_000,
      });
      expect(condition.reason).toBe(reason);
      expect(condition.message).toContain("n1, n2, n3: ");
      expect(await berth.replyingMacs(address)).toEqual([]);
      const hasEvent = async () => (await berth.events("web", reason, ns)).length > 0;
      await lab.waitUntil("an event on the Service", hasEvent, { timeoutMs: 10_000 });
      await edit(null);
      await berth.holder(address);
      expect(await berth.replyingMacs(address)).toHaveLength(1);
    },
  );

  test("a node preference hands the address over after the delay, and no new connection fails", async () => {
    const before = await berth.holder(address);
    const preferred = ["n1", "n2", "n3"].find((node) => node !== before) ?? "";
    const client = lab.connect("c1", target(address), { everyMs: 20 });
    await client.untilOk(10);
    await berth.kubectl("label", "node", preferred, `${LABEL}=yes`);
    await edit({ preferred: [{ weight: 10, selector: { matchLabels: { [LABEL]: "yes" } } }] });
    const editedMs = Date.now();
    await berth.holder(address, (node) => node === preferred, 90_000);
    // Only the lower bound is checked. The upper bound depends on the machine's load.
    expect(Date.now() - editedMs).toBeGreaterThan(25_000);
    await client.untilOk(30);
    expectNoFailedConnections(await client.finish());
    expect((await berth.vip(address)).status?.holder).toMatchObject({ node: preferred, reason: "hand-over-preferred" });
    const [replyingMac] = await berth.replyingMacs(address);
    expect(replyingMac).toBe((await berth.vip(address)).status?.holder?.mac);
  });
});
