/**
 * Checks that the alerts and dashboard in deploy/optional show a failover. Prometheus scrapes every program, as in
 * docs/operations.md.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, describe, expect, test } from "@jest/globals";
import { expandVariables, queries, rules } from "../deploy/monitoring.ts";
import { hasData, Prometheus } from "../deploy/prometheus.ts";
import { outsideLink } from "../lab/plan.ts";
import { target } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool } from "./manifests.ts";

const ns = "watch";
const nodes = ["n1", "n2", "n3"];

describe("monitoring", () => {
  const { lab, berth, tenant, onCleanUp } = useTenant(ns);
  let prometheus: Prometheus;
  let startedAt: number;

  beforeAll(async () => {
    // An earlier test may have replaced the controllers, whose old pods are listed until they have terminated.
    const controllers = (await berth.pods("controller"))
      .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
      .map(({ status }) => status.podIP ?? "");
    startedAt = Date.now();
    prometheus = await Prometheus.start({
      // The control plane's namespace can reach nodes and pods, and the test can reach it.
      listen: `${outsideLink.controlPlane}:9090`,
      spawn: (argv) => lab.spawn(lab.controlPlane.name, argv),
      scraped: [
        ...lab.nodes.map(({ ipv4 }) => ({ address: target(ipv4, 7473) })),
        ...controllers.map((ip) => ({ address: target(ip, 7472) })),
      ],
      rules,
    });
    // Prometheus sees no increase for anything that happens before a program's first scrape.
    const programs = lab.nodes.length + controllers.length;
    const areScraped = async () => (await prometheus.range("up == 1", 2)).length === programs;
    await lab.waitUntil("every program to be scraped", areScraped);
  }, 600_000);

  onCleanUp(() => prometheus.stop());

  /**
   * Whether the query has data since Prometheus started. Rates are over ten seconds, the interval at which a speaker
   * updates its frame counters.
   */
  async function queryHasData(expr: string): Promise<boolean> {
    return hasData(await prometheus.range(expandVariables(expr, "10s"), (Date.now() - startedAt) / 1_000));
  }

  test("after the holder's cable is pulled, every panel has data and the alert gives the reason for the move", async () => {
    await berth.apply(manualPool(ns, ["10.99.0.215/32"]), tenant.serviceManifest("web", ns));
    await tenant.deploy("web", nodes);
    const address = await tenant.address("web");
    const before = await berth.holder(address);
    await berth.waitUntilReachable("c1", target(address));
    // The failure detector does not evaluate a holder that has only just started.
    await sleep(5_000);
    await lab.pullCable(before);
    const after = await berth.holder(address, (node) => node !== before);
    expect((await berth.vip(address)).status?.holder?.reason).toBe("holder-unreachable");
    // The old holder's reply counters can no longer be scraped, so make the new holder reply.
    expect(await berth.replyingMacs(address)).toEqual([lab.node(after).mac]);

    const isFiring = async () => (await prometheus.firing()).includes("BerthFailover");
    await lab.waitUntil("the alert about the failover", isFiring, { timeoutMs: 60_000 });
    // This cluster has no BGPPeer.
    const layer2 = queries.filter(({ expr }) => !/_(bgp|bfd)_/.test(expr));
    const allHaveData = async () => {
      const empty = await Promise.all(layer2.map(async ({ expr }) => ((await queryHasData(expr)) ? [] : [expr])));
      if (empty.flat().length > 0) throw new Error(`no data for ${empty.flat().join("; ")}`);
    };
    // A speaker updates its frame counters every ten seconds.
    await lab.eventually("data in every panel", allHaveData, { timeoutMs: 60_000, everyMs: 1_000 });
  }, 240_000);
});
