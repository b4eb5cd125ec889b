/** Restarts, updates and outages that must not move an address or disrupt its traffic. */
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, describe, expect, test } from "@jest/globals";
import { berthNamespace } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { backend, manualPool, service } from "./manifests.ts";
import { expectNoDisruption } from "./undisturbed.ts";

const ns = "no-disruption";
const annotations = { "berth.dev/pool": "no-disruption" };

describe("no address moves", () => {
  const { lab, berth, tenant } = useTenant(ns);
  let addresses: readonly string[];

  beforeAll(async () => {
    const options = { namespace: ns, families: "RequireDualStack", annotations, app: "web" } as const;
    await berth.apply(
      manualPool("no-disruption", ["10.99.0.220/30", "fd99::220/126"]),
      backend("web", ["n2", "n3"], ns),
      ...["one", "two", "three"].map((name) => service(name, options)),
    );
    await berth.rollout("web", ns);
    const each = await Promise.all(["one", "two", "three"].map((name) => tenant.addresses(name, 2)));
    addresses = each.flat();
    await berth.expectReachable(...addresses);
  }, 600_000);

  const underTraffic = (name: string, fault: () => Promise<void>): Promise<void> =>
    expectNoDisruption({ berth, ns, annotations, addresses }, name, fault);

  test("when both controllers are restarted", async () => {
    await underTraffic("after-controllers", async () => {
      const pods = (await berth.pods("controller")).map(({ metadata }) => metadata.name);
      expect(pods).toHaveLength(2);
      await berth.kubectl("-n", berthNamespace, "delete", "pod", ...pods, "--wait=true", "--timeout=60s");
      await berth.ready();
    });
  }, 180_000);

  // This runs before the API server restart, from which Kubernetes' own controllers need minutes to recover.
  test("when the speakers are updated one by one", async () => {
    await underTraffic("after-rollout", async () => {
      await berth.restartSpeakers();
    });
  }, 300_000);

  test("when a second update follows the first within seconds, and no old speaker is left running", async () => {
    await underTraffic("after-two-updates", async () => {
      const restart = () => berth.kubectl("-n", berthNamespace, "rollout", "restart", "daemonset/berth-speaker");
      const old = new Set((await berth.pods("speaker")).map(({ metadata }) => metadata.name));
      await restart();
      const first = async () => {
        const fresh = (await berth.pods("speaker")).filter(({ metadata }) => !old.has(metadata.name));
        const ready = fresh.flatMap(({ status }) => status.conditions ?? []).filter(({ type }) => type === "Ready");
        return ready.some(({ status }) => status === "True");
      };
      await lab.waitUntil("the first new speaker", first, { timeoutMs: 60_000 });
      await restart();
      await berth.ready();
    });
  }, 300_000);

  test("when another program uses the speakers' metrics port, which their pods report", async () => {
    await underTraffic("after-port", async () => {
      // The kubelet's port.
      await berth.setSpeakerEnv("BERTH_HEALTH_PORT=10250");
      const selector = "--field-selector=reason=MetricsPortTaken";
      const events = await berth.kubectl("-n", berthNamespace, "get", "events", "-o", "name", selector);
      await berth.setSpeakerEnv("BERTH_HEALTH_PORT-");
      expect(events.trim().split("\n")).toHaveLength(3);
    });
  }, 300_000);

  test("when the API server is restarted", async () => {
    await underTraffic("after-api-server", () => lab.restartApiServer({ downMs: 3_000 }));
  }, 180_000);

  test("when the control plane is down for longer than the Lease duration", async () => {
    await underTraffic("after-outage", async () => {
      await lab.stopControlPlane();
      await sleep(20_000);
      await lab.startControlPlane();
    });
  }, 240_000);
});
