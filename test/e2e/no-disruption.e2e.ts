import { afterAll, beforeAll, describe, expect, test } from "@jest/globals";
import type { Lab } from "../lab/lab.ts";
import { type SharedLab, withLab } from "../lab/shared.ts";
import { Berth, berthNamespace, target } from "./berth.ts";
import { backend, namespace, pool, service } from "./manifests.ts";
import { expectNoDisruption } from "./undisturbed.ts";

/** Restarts, updates and outages that must not move an address or disrupt its traffic. */

const ns = "no-disruption";
const annotations = { "berth.dev/pool": "no-disruption" };

describe("no address moves", () => {
  let shared: SharedLab;
  let lab: Lab;
  let berth: Berth;
  let addresses: readonly string[];

  beforeAll(async () => {
    shared = await withLab();
    lab = shared.lab;
    berth = new Berth(lab);
    await berth.install();
    const options = { namespace: ns, families: "RequireDualStack", annotations, app: "web" } as const;
    await berth.apply(
      namespace(ns),
      pool("no-disruption", ["10.99.0.220/30", "fd99::220/126"], { autoAssign: false }),
      backend("web", ["n2", "n3"], ns),
      ...["one", "two", "three"].map((name) => service(name, options)),
    );
    await berth.rollout("web", ns);
    const each = await Promise.all(["one", "two", "three"].map((name) => berth.addresses(name, 2, ns)));
    addresses = each.flat();
    for (const address of addresses) {
      await berth.holder(address);
      await berth.waitUntilReachable("c1", target(address));
    }
  }, 600_000);

  afterAll(async () => {
    // After the outages, a kubelet may be slow to learn that it has a pod to stop.
    await berth.deleteNamespace(ns);
    await berth.kubectl("delete", "ippool", "no-disruption");
    await shared.release();
  }, 240_000);

  const disturbed = (name: string, fault: () => Promise<void>): Promise<void> =>
    expectNoDisruption({ berth, ns, annotations, addresses }, name, fault);

  test("when both controllers are restarted", async () => {
    await disturbed("after-controllers", async () => {
      const pods = (await berth.pods("controller")).map(({ metadata }) => metadata.name);
      expect(pods).toHaveLength(2);
      await berth.kubectl("-n", berthNamespace, "delete", "pod", ...pods, "--wait=true", "--timeout=60s");
      await berth.ready();
    });
  }, 180_000);

  // This runs before the API server restart, from which Kubernetes' own controllers need minutes to recover.
  test("when the speakers are updated one by one", async () => {
    await disturbed("after-rollout", async () => {
      await berth.kubectl("-n", berthNamespace, "rollout", "restart", "daemonset/berth-speaker");
      await berth.ready();
    });
  }, 300_000);

  test("when a second update follows the first within seconds, and no old speaker is left running", async () => {
    await disturbed("after-two-updates", async () => {
      const restart = () => berth.kubectl("-n", berthNamespace, "rollout", "restart", "daemonset/berth-speaker");
      const old = new Set((await berth.pods("speaker")).map(({ metadata }) => metadata.name));
      await restart();
      const first = async () => {
        const fresh = (await berth.pods("speaker")).filter(({ metadata }) => !old.has(metadata.name));
        const ready = fresh.flatMap(({ status }) => status.conditions ?? []).filter(({ type }) => type === "Ready");
        return ready.some(({ status }) => status === "True") ? true : undefined;
      };
      await lab.waitFor("the first new speaker", first, { timeoutMs: 60_000 });
      await restart();
      await berth.ready();
    });
  }, 300_000);

  test("when another program uses the speakers' metrics port, which their pods report", async () => {
    const set = (port: string) =>
      berth.kubectl("-n", berthNamespace, "set", "env", "daemonset/berth-speaker", `BERTH_HEALTH_PORT${port}`);
    await disturbed("after-port", async () => {
      // The kubelet's port.
      await set("=10250");
      await berth.ready();
      const events = await berth.kubectl(
        "-n",
        berthNamespace,
        "get",
        "events",
        "-o",
        "name",
        "--field-selector=reason=MetricsPortTaken",
      );
      await set("-");
      await berth.ready();
      expect(events.trim().split("\n")).toHaveLength(3);
    });
  }, 300_000);

  test("when the API server is restarted", async () => {
    await disturbed("after-api-server", () => lab.restartApiServer({ downMs: 3_000 }));
  }, 180_000);

  test("when the control plane is down for longer than the Lease duration", async () => {
    await disturbed("after-outage", async () => {
      // A real controller manager exits and restarts when it cannot renew its Lease. One that kept running with stale
      // caches would consider every node and all endpoints lost.
      await lab.stopProgram("kube-controller-manager");
      await lab.restartApiServer({ downMs: 20_000 });
      lab.startProgram("kube-controller-manager");
    });
  }, 240_000);
});
