import { describe, expect, test } from "@jest/globals";
import { initialHeartbeat } from "../../../speaker/lease/heartbeat.ts";
import {
  annotate,
  HeartbeatSimulation,
  nodeInfo,
  PATH,
  type Process,
  role,
  withActiveProcess,
} from "./heartbeat-simulation.ts";

describe("which process is active on a node", () => {
  test("creates a missing Lease with the node info, and adopts nothing", () => {
    const { world, old } = withActiveProcess();
    expect(old.updates).toEqual(["acting"]);
    expect(old.sent.slice(0, 2)).toEqual(["read", "create"]);
    expect(world.lease()).toMatchObject({
      instance: "old/1",
      nodeInfo: nodeInfo(),
      leaving: false,
      previousInstance: "",
    });
    expect(world.lease().meta.labels).toEqual({ "berth.dev/component": "speaker" });
  });

  test("only reads, without spinning, until it has node info", () => {
    const world = new HeartbeatSimulation();
    const process = world.boot("a/1");
    process.state = initialHeartbeat("n1", "a/1", 1);
    world.input(process, { type: "start" });
    world.run(10_000);
    expect([role(process), new Set(process.sent)]).toEqual(["waiting", new Set(["read"])]);
    expect(process.sent.length).toBeLessThan(15);
    world.input(process, { type: "node-info", nodeInfo: nodeInfo() });
    world.run(100);
    expect(role(process)).toBe("acting");
  });

  test("renewals come every 3 s, spread by 20 %", () => {
    const { world, old } = withActiveProcess();
    const before = old.sent.length;
    world.run(300_000);
    const renewals = old.sent.slice(before);
    expect(new Set(renewals)).toEqual(new Set(["renew"]));
    expect(renewals.length).toBeGreaterThan(300 / 3.6);
    expect(renewals.length).toBeLessThan(300 / 2.4);
    expect(Math.abs(renewals.length - 100)).toBeLessThan(5);
  });

  test("a new process waits for a renewing one, then gets the Lease after its SIGTERM and may adopt its addresses", () => {
    const { world, old } = withActiveProcess();
    const fresh = world.boot("new/1", 2);
    world.run(30_000);
    expect([role(old), role(fresh), fresh.updates]).toEqual(["acting", "waiting", ["queued"]]);
    expect(world.lease()).toMatchObject({ instance: "old/1", nextInstance: "new/1" });
    world.input(old, { type: "shutdown" });
    world.run(20);
    expect(world.lease()).toMatchObject({
      instance: "new/1",
      previousInstance: "old/1",
      nextInstance: "",
      leaving: false,
    });
    world.show(fresh);
    world.run(1_000);
    expect(fresh.updates).toEqual(["queued", "acting old/1"]);
    expect(old.updates).toEqual(["acting", "handed-over new/1", "successor-acting", "ended"]);
    expect([role(old), role(fresh)]).toEqual(["ended", "acting"]);
  });

  test("without a watch, the waiting process finds the hand-over by reading", () => {
    const { world, old } = withActiveProcess();
    const fresh = world.boot("new/1", 2);
    world.run(10_000);
    world.input(old, { type: "shutdown" });
    world.run(4_000);
    expect([role(old), fresh.updates]).toEqual(["ended", ["queued", "acting old/1"]]);
  });

  test("recognises its own hand-over from the watch, even if the response is late or lost", () => {
    const { world, old } = withActiveProcess();
    const fresh = world.boot("new/1", 2);
    world.run(10_000);
    old.link = "lost";
    world.input(old, { type: "shutdown" });
    world.show(old);
    expect(old.updates.at(-1)).toBe("handed-over new/1");
    old.link = "up";
    world.run(10_000);
    expect([role(old), role(fresh)]).toEqual(["ended", "acting"]);
    expect(old.updates).not.toContain("lost new/1");
  });

  test("recognises its own hand-over from a read", () => {
    const { world, old } = withActiveProcess();
    const fresh = world.boot("new/1", 2);
    world.run(10_000);
    old.link = "lost";
    world.input(old, { type: "shutdown" });
    world.run(2_500);
    old.link = "up";
    world.run(10_000);
    expect(old.updates).toContain("handed-over new/1");
    expect([role(old), role(fresh)]).toEqual(["ended", "acting"]);
  });

  test("replaces a dead process 10 s after its last renewal, despite other writes to the Lease", () => {
    const { world, old } = withActiveProcess();
    world.run(10_000);
    const fresh = world.boot("new/1", 2);
    world.run(10_000);
    old.alive = false;
    world.run(6_000);
    world.boot("newer/1", 3);
    world.run(500);
    expect(world.lease().nextInstance).toBe("newer/1");
    world.server.patch(PATH, "json", [
      { op: "add", path: "/metadata/annotations/berth.dev~1fenced-by", value: "n2/1" },
    ]);
    world.show(fresh);
    world.run(4_000);
    expect(world.lease().instance).toBe("new/1");
  });

  test("replaces a dead process after 10 s without a renewal, and adopts nothing", () => {
    const { world, old } = withActiveProcess();
    const fresh = world.boot("new/1", 2);
    world.run(10_000);
    old.alive = false;
    world.run(7_000);
    expect(role(fresh)).toBe("waiting");
    world.run(4_500);
    expect(fresh.updates).toEqual(["queued", "acting"]);
    expect(world.lease()).toMatchObject({ instance: "new/1", previousInstance: "", nextInstance: "", transitions: 1 });
  });

  test("after an outage, a waiting process does not replace a live one that could not renew", () => {
    const { world, old } = withActiveProcess();
    const fresh = world.boot("new/1", 2);
    world.run(5_000);
    for (const link of ["down", "up"] as const) {
      old.link = link;
      fresh.link = link;
      world.run(60_000);
    }
    expect([role(old), role(fresh)]).toEqual(["acting", "waiting"]);
  });

  test("takes the Lease at once from an earlier process of the same pod", () => {
    const { world, old } = withActiveProcess();
    old.alive = false;
    const again = world.boot("old/2", 2);
    world.run(50);
    expect([again.updates, again.sent.slice(0, 2)]).toEqual([["acting"], ["read", "take"]]);
  });

  test("a pod uid that is only a prefix of another is another pod", () => {
    const { world } = withActiveProcess();
    const other = world.boot("o/1", 2);
    const empty = world.boot("/1", 3);
    world.run(9_000);
    expect([role(other), role(empty)]).toEqual(["waiting", "waiting"]);
  });

  test("a released Lease is taken at once", () => {
    const { world, old } = withActiveProcess();
    world.input(old, { type: "shutdown" });
    world.run(50);
    world.input(old, { type: "release" });
    world.run(50);
    expect([old.updates.at(-1), world.lease().instance]).toEqual(["ended", ""]);
    const fresh = world.boot("new/1", 2);
    world.run(50);
    expect([fresh.updates, world.lease().leaving]).toEqual([["acting"], false]);
  });

  test("a process that was frozen while another took over never becomes active again", () => {
    const { world, old } = withActiveProcess();
    const fresh = world.boot("new/1", 2);
    world.run(5_000);
    old.alive = false;
    world.run(15_000);
    expect(role(fresh)).toBe("acting");
    old.alive = true;
    old.wakeAt = world.now;
    world.run(60_000);
    expect(old.updates.at(-1)).toBe("lost new/1");
    expect([role(old), role(fresh), world.lease().instance]).toEqual(["lost", "acting", "new/1"]);
    world.input(old, { type: "shutdown" });
    expect(old.updates.at(-1)).toBe("ended");
  });

  test("learns of a takeover from the watch before the next renewal", () => {
    const { world, old } = withActiveProcess();
    world.server.patch(PATH, "json", [{ op: "replace", path: "/spec", value: { holderIdentity: "new/1" } }]);
    world.show(old);
    expect(old.updates.at(-1)).toBe("lost new/1");
  });

  test("ignores a lagging watch", () => {
    const { world, old } = withActiveProcess();
    const before = world.lease();
    world.run(10_000);
    world.input(old, { type: "observed", lease: { ...before, instance: "ancient/1" } });
    expect(role(old)).toBe("acting");
  });

  test("two waiting processes do not overwrite each other, and the newest is next", () => {
    const { world } = withActiveProcess();
    const first = world.boot("first/1", 2);
    world.run(5_000);
    const second = world.boot("second/1", 3);
    world.run(29_000);
    expect(world.lease().nextInstance).toBe("second/1");
    const queued = (process: Process) => process.sent.filter((call) => call === "queue").length;
    expect([queued(first), queued(second)]).toEqual([1, 1]);
    // Each tries once more at most when the annotation expires.
    world.run(30_000);
    expect(Math.max(queued(first), queued(second))).toBe(2);
  });

  test("exactly one of two processes takes a dead process's Lease", () => {
    const { world, old } = withActiveProcess();
    const first = world.boot("first/1", 2);
    const second = world.boot("second/1", 3);
    world.run(5_000);
    old.alive = false;
    world.run(20_000);
    expect([role(first), role(second)].sort()).toEqual(["acting", "waiting"]);
  });

  test("the active process recreates a deleted Lease", () => {
    const { world, old } = withActiveProcess();
    world.server.delete(PATH);
    world.input(old, { type: "observed", lease: undefined });
    world.run(100);
    expect([role(old), world.lease().instance]).toEqual(["acting", "old/1"]);
    world.server.delete(PATH);
    world.run(4_000);
    expect([role(old), world.lease().instance]).toEqual(["acting", "old/1"]);
    expect(old.updates).toEqual(["acting", "rollback", "rollback"]);
  });

  test("rewrites annotations that were removed", () => {
    const { world, old } = withActiveProcess();
    world.server.patch(PATH, "merge", { metadata: { annotations: null } });
    world.run(8_000);
    expect([world.lease().nodeInfo, role(old)]).toEqual([nodeInfo(), "acting"]);
  });
});

describe("shutdown", () => {
  test("without a successor, marks the Lease as leaving and renews it until release", () => {
    const { world, old } = withActiveProcess();
    world.input(old, { type: "shutdown" });
    world.run(100);
    expect([old.updates, world.lease().leaving]).toEqual([["acting", "leaving"], true]);
    const version = world.lease().meta.resourceVersion;
    world.run(8_000);
    expect(Number(world.lease().meta.resourceVersion)).toBeGreaterThan(Number(version));
    world.input(old, { type: "release" });
    world.run(100);
    expect([old.updates.at(-1), world.lease().instance]).toEqual(["ended", ""]);
  });

  test("hands the Lease to a successor that appears in the response to the leaving write", () => {
    const { world, old } = withActiveProcess();
    annotate(world, "berth.dev/next-instance", "new/1");
    world.input(old, { type: "shutdown" });
    world.run(100);
    expect(old.updates).toEqual(["acting", "handed-over new/1"]);
    expect(world.lease()).toMatchObject({ instance: "new/1", previousInstance: "old/1", leaving: false });
  });

  test("does not undo a release whose response is lost", () => {
    const { world, old } = withActiveProcess();
    world.input(old, { type: "shutdown" });
    world.run(100);
    old.link = "lost";
    world.input(old, { type: "release" });
    world.run(10);
    old.link = "up";
    world.run(10_000);
    expect([old.updates.at(-1), role(old), world.lease().instance]).toEqual(["ended", "ended", ""]);
  });

  test("a waiting process removes its annotation and exits, or exits at once if it wrote none", () => {
    const { world, old } = withActiveProcess();
    const fresh = world.boot("new/1", 2);
    world.run(100);
    world.input(fresh, { type: "shutdown" });
    world.run(100);
    expect([fresh.updates.at(-1), world.lease().nextInstance, role(old)]).toEqual(["ended", "", "acting"]);
    const untouched = new HeartbeatSimulation();
    const early = untouched.boot("x/1");
    early.link = "down";
    untouched.input(early, { type: "shutdown" });
    untouched.run(5_000);
    expect(early.updates.at(-1)).toBe("ended");
  });
});
