import { describe, expect, test } from "@jest/globals";
import { FENCED_BY_ANNOTATION, type SpeakerNodeInfo } from "../../../lib/model/speaker-lease.ts";
import { initialHeartbeat, stepHeartbeat } from "../../../speaker/lease/heartbeat.ts";
import { annotate, HeartbeatSimulation, nodeInfo, role, withActiveProcess } from "./heartbeat-simulation.ts";

describe("Lease renewal", () => {
  test("reports a renewal without a response as lost, retries after about 1 s and keeps its role", () => {
    const { world, old } = withActiveProcess();
    old.link = "down";
    world.run(60_000);
    const lost = old.updates.filter((update) => update === "api-unresponsive").length;
    expect(role(old)).toBe("acting");
    expect(lost).toBeGreaterThan(60 / 3.3);
    expect(old.state.apiStatus).toBe("lost");
    old.link = "up";
    world.run(4_000);
    expect([old.state.apiStatus, role(old)]).toEqual(["reachable", "acting"]);
  });

  test("reports the first response after an outage", () => {
    const state = initialHeartbeat("n1", "a/1", 1);
    const started = stepHeartbeat(state, { type: "start" }, 0).state;
    const failed = stepHeartbeat(started, { type: "failed", request: 1 }, 10);
    expect(failed.effects).toEqual([{ type: "api-unresponsive" }]);
    const again = stepHeartbeat(failed.state, { type: "tick" }, failed.wakeAt ?? 0).state;
    const answered = stepHeartbeat(again, { type: "answered", request: 2, lease: undefined }, 2_000);
    expect(answered.effects).toContainEqual({ type: "api-responded", restored: true });
  });

  test("fails a request after 3 s and ignores its late response", () => {
    const started = stepHeartbeat(initialHeartbeat("n1", "a/1", 1), { type: "start" }, 0);
    expect(started.wakeAt).toBe(3_000);
    const failed = stepHeartbeat(started.state, { type: "tick" }, 3_000);
    expect(failed.effects).toEqual([{ type: "api-unresponsive" }]);
    expect(stepHeartbeat(failed.state, { type: "answered", request: 1, lease: undefined }, 3_001).state).toEqual(
      failed.state,
    );
  });

  test("backs off on rejections without reporting an outage", () => {
    const { world, old } = withActiveProcess();
    const sent = old.sent.length;
    const patch = world.server.patch.bind(world.server);
    world.server.patch = (path) => patch(path, "json", [{ op: "test", path: "/metadata/name", value: "forbidden" }]);
    world.run(60_000);
    expect([old.updates, role(old)]).toEqual([["acting"], "acting"]);
    expect(old.sent.length - sent).toBeLessThan(60);
  });

  test("reports an etcd restore once as a rollback, and the active process stays active", () => {
    const { world, old } = withActiveProcess();
    world.server.snapshot();
    world.run(60_000);
    world.server.restore();
    world.run(8_000);
    expect(old.updates).toEqual(["acting", "rollback"]);
    expect(world.lease().instance).toBe("old/1");
  });

  test("detects a restore to just before the last renewal, since a version is issued twice", () => {
    const { world, old } = withActiveProcess();
    world.server.snapshot();
    const version = () => world.lease().meta.resourceVersion;
    for (const before = version(); version() === before; ) world.run(10);
    const renewed = version();
    world.server.restore();
    world.run(3_600);
    expect(version()).toBe(renewed);
    expect(old.updates).toEqual(["acting", "rollback"]);
    world.run(60_000);
    expect(old.updates).toEqual(["acting", "rollback"]);
  });

  test("reclaims the Lease after a restore to when an older process was active", () => {
    const { world, old } = withActiveProcess();
    world.server.snapshot();
    old.alive = false;
    const again = world.boot("old/2", 2);
    world.run(30_000);
    world.server.restore();
    world.run(8_000);
    expect(again.updates).toEqual(["acting", "rollback"]);
    expect([role(again), world.lease().instance]).toEqual(["acting", "old/2"]);
  });

  test("recreates the Lease after a restore to before it existed", () => {
    const world = new HeartbeatSimulation();
    world.server.snapshot();
    const process = world.boot("a/1");
    world.run(30_000);
    world.server.restore();
    world.run(8_000);
    // The missing Lease and the new one's lower version each reveal the restore.
    expect(process.updates).toEqual(["acting", "rollback", "rollback"]);
    expect(world.lease().instance).toBe("a/1");
  });

  test("detects a restore to before the Lease existed, although the versions have since passed its last one", () => {
    const world = new HeartbeatSimulation();
    world.server.snapshot();
    const process = world.boot("a/1");
    world.run(30_000);
    const last = Number(world.lease().meta.resourceVersion);
    world.server.restore();
    for (let index = 0; index <= last; index++)
      world.server.call({ verb: "create", path: "/api/v1/nodes", body: { metadata: { name: `n${index}` } } });
    world.run(8_000);
    expect(Number(world.lease().meta.resourceVersion)).toBeGreaterThan(last);
    expect(process.updates).toEqual(["acting", "rollback"]);
  });
});

describe("node info and annotations", () => {
  test("writes changed node info at once, but at most every 200 ms for a flapping link", () => {
    const { world, old } = withActiveProcess();
    world.run(1_000);
    world.input(old, { type: "node-info", nodeInfo: nodeInfo(false) });
    world.run(20);
    expect(world.lease().nodeInfo).toEqual(nodeInfo(false));
    const before = old.sent.length;
    for (let flap = 0; flap < 100; flap++) {
      world.input(old, { type: "node-info", nodeInfo: nodeInfo(flap % 2 === 0) });
      world.run(10);
    }
    expect(old.sent.length - before).toBeLessThanOrEqual(6);
    world.run(300);
    expect(world.lease().nodeInfo).toEqual(nodeInfo(false));
  });

  test("writes first connectivity at once, and later changes with the next renewal", () => {
    const { world, old } = withActiveProcess();
    world.run(1_000);
    const withConnectivity = (eth0: boolean): SpeakerNodeInfo => ({ ...nodeInfo(), connectivity: { eth0 } });
    world.input(old, { type: "node-info", nodeInfo: withConnectivity(true) });
    world.run(20);
    expect(world.lease().nodeInfo.connectivity).toEqual({ eth0: true });
    world.run(1_000);
    for (let flap = 0; flap < 10; flap++) {
      const before = old.sent.length;
      world.input(old, { type: "node-info", nodeInfo: withConnectivity(flap % 2 === 1) });
      world.run(20);
      expect(old.sent.length).toBe(before);
      world.run(4_000);
      expect(world.lease().nodeInfo.connectivity).toEqual({ eth0: flap % 2 === 1 });
    }
  });

  test("does not write unchanged node info", () => {
    const { world, old } = withActiveProcess();
    const before = old.sent.length;
    world.input(old, { type: "node-info", nodeInfo: nodeInfo() });
    world.run(100);
    expect(old.sent.length).toBe(before);
  });

  test("fenced-by, which older speakers write, is ignored and removed by a renewal", () => {
    const { world, old } = withActiveProcess();
    annotate(world, FENCED_BY_ANNOTATION, "n2/17 eth0");
    world.run(10_000);
    expect(old.updates).toEqual(["acting"]);
    expect(world.lease().meta.annotations[FENCED_BY_ANNOTATION]).toBeUndefined();
  });

  test("next-instance is removed after 30 s", () => {
    const { world } = withActiveProcess();
    annotate(world, "berth.dev/next-instance", "dead/1");
    world.run(29_000);
    expect(world.lease().nextInstance).toBe("dead/1");
    world.run(9_000);
    expect(world.lease().nextInstance).toBe("");
  });

  test("fenced-by does not disturb a rolling update", () => {
    const { world, old } = withActiveProcess();
    const fresh = world.boot("new/1", 2);
    world.run(4_000);
    annotate(world, FENCED_BY_ANNOTATION, "n2/17");
    world.input(old, { type: "shutdown" });
    world.run(4_000);
    expect(fresh.updates).toEqual(["queued", "acting old/1"]);
    expect(world.lease().meta.annotations[FENCED_BY_ANNOTATION]).toBeUndefined();
  });
});
