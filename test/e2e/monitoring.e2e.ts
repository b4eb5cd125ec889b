import { afterAll, beforeAll, describe, expect, test } from "@jest/globals";
import { expandVariables, queries, rules } from "../deploy/monitoring.ts";
import { hasData, Prometheus } from "../deploy/prometheus.ts";
import type { Lab } from "../lab/lab.ts";
import { outsideLink } from "../lab/plan.ts";
import { type SharedLab, withLab } from "../lab/shared.ts";
import { Berth, target } from "./berth.ts";
import { backend, namespace, pool, service } from "./manifests.ts";

/**
 * Checks that the alerts and dashboard in deploy/optional show a failover. Prometheus scrapes every program, as in
 * docs/operations.md.
 */

const ns = "watch";
const nodes = ["n1", "n2", "n3"];

describe("monitoring", () => {
  let shared: SharedLab;
  let lab: Lab;
  let berth: Berth;
  let prometheus: Prometheus;
  let startedAt: number;

  beforeAll(async () => {
    shared = await withLab();
    lab = shared.lab;
    berth = new Berth(lab);
    await berth.install();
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
    const asked = async () => ((await prometheus.range("up == 1", 2)).length === programs ? true : undefined);
    await lab.waitFor("every program to be scraped", asked);
  }, 600_000);

  afterAll(async () => {
    await prometheus.stop();
    await lab.heal();
    await berth.deleteNamespace(ns);
    await berth.kubectl("delete", "ippool", ns);
    await shared.release();
  }, 240_000);

  /**
   * Whether the query has data since Prometheus started. Rates are over ten seconds, the interval at which a speaker
   * updates its frame counters.
   */
  async function isAnswered(expr: string): Promise<boolean> {
    return hasData(await prometheus.range(expandVariables(expr, "10s"), (Date.now() - startedAt) / 1_000));
  }

  test("after the holder's cable is pulled, every panel has data and the alert gives the reason for the move", async () => {
    await berth.apply(
      namespace(ns),
      pool(ns, ["10.99.0.215/32"], { autoAssign: false }),
      backend("web", nodes, ns),
      service("web", { namespace: ns, annotations: { "berth.dev/pool": ns } }),
    );
    await berth.rollout("web", ns);
    const address = await berth.address("web", ns);
    const before = await berth.holder(address);
    await berth.waitUntilReachable("c1", target(address));
    // The failure detector does not evaluate a holder that has only just started.
    await new Promise((resolve) => setTimeout(resolve, 5_000));
    await lab.pullCable(before);
    const after = await berth.holder(address, (node) => node !== before);
    expect((await berth.vip(address)).status?.holder?.reason).toBe("holder-unreachable");
    // The old holder's reply counters can no longer be scraped, so make the new holder reply.
    expect(await berth.replyingMacs(address)).toEqual([lab.node(after).mac]);

    const told = async () => ((await prometheus.firing()).includes("BerthFailover") ? true : undefined);
    await lab.waitFor("the alert about the failover", told, { timeoutMs: 60_000 });
    // This cluster has no BGPPeer.
    const layer2 = queries.filter(({ expr }) => !/_(bgp|bfd)_/.test(expr));
    const shown = async () => {
      const answers = await Promise.all(layer2.map(async ({ expr }) => ((await isAnswered(expr)) ? [] : [expr])));
      if (answers.flat().length > 0) throw new Error(`no data for ${answers.flat().join("; ")}`);
      return true;
    };
    // A speaker updates its frame counters every ten seconds.
    await lab.waitFor("data in every panel", shown, { timeoutMs: 60_000, everyMs: 1_000 });
  }, 240_000);
});
