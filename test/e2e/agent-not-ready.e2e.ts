/**
 * Sets the taint with which Cilium's operator marks a node whose agent is not ready. cilium.e2e.ts stops a real agent.
 */
import { beforeAll, expect, test } from "@jest/globals";
import { AGENT_NOT_READY_TAINT } from "../../lib/model/node.ts";
import { ALL_NODES, useBgpNetwork } from "./bgp-network.ts";
import { useTenant } from "./fixture.ts";
import { manualPool } from "./manifests.ts";

const ns = "agent-not-ready";
const VICTIM = "n1";
const OTHERS = ["n2", "n3"];

const fixture = useTenant(ns);
const { lab, berth, tenant, onCleanUp } = fixture;
const network = useBgpNetwork(fixture);

beforeAll(async () => {
  await tenant.deployBackends();
  const preferred = [{ weight: 1, selector: { matchLabels: { "kubernetes.io/hostname": VICTIM } } }];
  await berth.apply(manualPool(ns, ["10.99.0.113-10.99.0.114"], { l2: { preferred } }));
}, 600_000);

onCleanUp(() => lab.kubectl(["taint", "node", VICTIM, `${AGENT_NOT_READY_TAINT}-`]));

/** Creates a Service in each mode, and returns their addresses. */
async function createServices(name: string) {
  await berth.apply(tenant.serviceManifest(`${name}-l2`, ns), tenant.serviceManifest(`${name}-bgp`, "routed"));
  return { layer2: await tenant.address(`${name}-l2`), bgp: await tenant.address(`${name}-bgp`) };
}

test("a tainted node gets no new address, and keeps its own for two minutes, in both modes", async () => {
  const existing = await createServices("existing");
  await berth.holder(existing.layer2, (node) => node === VICTIM, 60_000);
  await network.untilNextHops([existing.bgp], ALL_NODES);

  const taintedMs = performance.now();
  await berth.kubectl("taint", "node", VICTIM, `${AGENT_NOT_READY_TAINT}=:NoSchedule`);
  const added = await createServices("added");
  expect(OTHERS).toContain(await berth.holder(added.layer2));
  await network.untilNextHops([added.bgp], OTHERS);

  const elapsedMs = async (until: Promise<unknown>) => until.then(() => performance.now() - taintedMs);
  const leftAfterMs = await Promise.all([
    elapsedMs(berth.holder(existing.layer2, (node) => node !== VICTIM, 140_000)),
    elapsedMs(network.untilNextHops([existing.bgp], OTHERS, 140_000)),
  ]);
  expect(Math.min(...leftAfterMs)).toBeGreaterThan(120_000);
  expect((await berth.vip(existing.layer2)).status?.holder?.reason).toBe("hand-over-agent-not-ready");

  await berth.kubectl("taint", "node", VICTIM, `${AGENT_NOT_READY_TAINT}-`);
  await network.untilNextHops([existing.bgp, added.bgp], ALL_NODES);
}, 300_000);
