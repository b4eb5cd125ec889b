import { afterAll, beforeAll, describe, expect, test } from "@jest/globals";
import type { Lab } from "../lab/lab.ts";
import type { LabNode } from "../lab/plan.ts";
import { type SharedLab, withLab } from "../lab/shared.ts";
import { Berth, target } from "./berth.ts";
import { backend, namespace, pool, service } from "./manifests.ts";

/** Tests docs/announcing.md on a real cluster: which node announces, and what is reported when none can. */

const ns = "announcing";
const annotations = { "berth.dev/pool": ns };
const LABEL = "berth.test/edge";

describe("editing a pool's l2 block while its address is in use", () => {
  let shared: SharedLab;
  let lab: Lab;
  let berth: Berth;
  let address: string;

  beforeAll(async () => {
    shared = await withLab();
    lab = shared.lab;
    berth = new Berth(lab);
    await berth.install();
    await berth.apply(
      namespace(ns),
      pool(ns, ["10.99.0.213/32"], { autoAssign: false }),
      backend("web", ["n2", "n3"], ns),
      service("web", { namespace: ns, annotations }),
    );
    await berth.rollout("web", ns);
    address = await berth.address("web", ns);
    await berth.holder(address);
    await berth.waitUntilReachable("c1", target(address));
  }, 600_000);

  afterAll(async () => {
    for (const node of ["n1", "n2", "n3"]) await berth.kubectl("label", "node", node, `${LABEL}-`);
    await berth.deleteNamespace(ns);
    await berth.kubectl("delete", "ippool", ns);
    await shared.release();
  }, 240_000);

  /** Counts the probes for Service addresses that a node sends and receives within `ms`, as captured on its link. */
  async function countProbes(node: LabNode, ms: number): Promise<{ readonly sent: number; readonly asked: number }> {
    const stations = [...lab.nodes, ...lab.clients, lab.controlPlane];
    const own = new Set(stations.flatMap(({ ipv4, ipv6 }) => [ipv4, ipv6]));
    const capture = await lab.capture(`port:${node.name}`, "arp or icmp6");
    const fromMs = Date.now();
    await new Promise((resolve) => setTimeout(resolve, ms));
    await capture.stop();
    const asking = capture.views.filter(({ arp, nd, timeMs }) => {
      if (timeMs < fromMs || timeMs >= fromMs + ms) return false;
      // Gratuitous ARP does not count, nor do the probes before first use, which have no sender address.
      if (arp?.operation === "request")
        return arp.senderIp !== arp.targetIp && arp.senderIp !== "0.0.0.0" && !own.has(arp.targetIp);
      return nd?.kind === "solicitation" && !nd.target.startsWith("fe80:") && !own.has(nd.target);
    });
    return {
      sent: asking.filter(({ source }) => source === node.mac).length,
      asked: asking.filter(({ source, destination }) => source !== node.mac && destination === node.mac).length,
    };
  }

  test("an idle node sends and receives at most 30 failure detector probes per second", async () => {
    // Let the failure detectors settle after the recent hand-over.
    await new Promise((resolve) => setTimeout(resolve, 5_000));
    const seconds = 10;
    const counts = await Promise.all(lab.nodes.map((node) => countProbes(node, seconds * 1_000)));
    // Allow one extra second of probes, because the start and end of the capture are not exact.
    for (const { sent, asked } of counts) {
      expect(sent).toBeLessThanOrEqual(30 * (seconds + 1));
      expect(asked).toBeLessThanOrEqual(30 * (seconds + 1));
    }
    // Both other nodes probe the holder ten times per second, or less often on a loaded machine.
    expect(counts.reduce((sum, { sent }) => sum + sent, 0)).toBeGreaterThan(50);
    const holder = await berth.holder(address);
    expect(counts[lab.nodes.findIndex(({ name }) => name === holder)]?.asked).toBeGreaterThan(50);
  }, 60_000);

  async function edit(l2: object | null): Promise<void> {
    await berth.kubectl("patch", "ippool", ns, "--type=merge", "-p", JSON.stringify({ spec: { l2 } }));
  }

  test.each([
    ["interfaces that no node has", { interfaces: ["nosuch*"] }, "InterfaceNotFound"],
    ["a selector that matches no node", { nodeSelector: { matchLabels: { [LABEL]: "none" } } }, "NoNodeSelected"],
  ])(
    "%s: no node announces, a condition and an event give the reason, and announcing resumes after the fix",
    async (_, l2, reason) => {
      await edit(l2);
      const said = async () => {
        const { status } = await berth.vip(address);
        return status?.conditions?.find((one) => one.type === "Announced" && one.status === "False");
      };
      const condition = await lab.waitFor("the condition to report that no node announces", said, {
        timeoutMs: 20_000,
      });
      expect(condition.reason).toBe(reason);
      expect(condition.message).toContain("n1, n2, n3: ");
      expect(await berth.replyingMacs(address)).toEqual([]);
      const told = async () => ((await berth.events("web", reason, ns)).length > 0 ? true : undefined);
      await lab.waitFor("an event on the Service", told, { timeoutMs: 10_000 });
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
    expect(await client.finish()).toMatchObject({ failed: 0, errors: {} });
    expect((await berth.vip(address)).status?.holder).toMatchObject({ node: preferred, reason: "hand-over-preferred" });
    const [answering] = await berth.replyingMacs(address);
    expect(answering).toBe((await berth.vip(address)).status?.holder?.mac);
  });
});
