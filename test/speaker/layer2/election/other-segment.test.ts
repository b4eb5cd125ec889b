/**
 * A candidate on a different segment from the holder cannot probe it, so it leaves the address to candidates that can.
 */
import { describe, expect, test } from "@jest/globals";
import type { SpeakerView } from "../../../../speaker/layer2/election/types.ts";
import { createView, holder, place, runSteps, summarise, vip, withCandidates } from "./fixtures.ts";

/** The Lease of the holder b has expired. `segments` gives each node's segment name, or `-` if it publishes none. */
function expiredOnSegments(segments: Readonly<Record<"a" | "b" | "c", string>>): Partial<SpeakerView> {
  const named = (node: "a" | "b" | "c") => (segments[node] === "-" ? {} : { segments: { eth0: segments[node] } });
  const peers = new Map([...createView().peers]);
  for (const node of ["b", "c"] as const) {
    const before = peers.get(node);
    if (before === undefined) throw new Error(node);
    peers.set(node, { ...before, ...named(node), lease: node === "b" ? "expired" : "fresh" });
  }
  return { peers, segments: segments.a === "-" ? {} : { eth0: segments.a } };
}

const PROBES = "silent, probe (holder-lease-expired) | probe";
const WAITS = "silent | ";

describe("the holder's Lease has expired", () => {
  test.each<[string, ReturnType<typeof expiredOnSegments>, string, string]>([
    ["one segment", expiredOnSegments({ a: "x", b: "x", c: "x" }), "ac", PROBES],
    ["waits for c, which is alive on the holder's segment", expiredOnSegments({ a: "y", b: "x", c: "x" }), "ac", WAITS],
    [
      "probes if c is on the holder's segment but no longer a candidate",
      expiredOnSegments({ a: "y", b: "x", c: "x" }),
      "a",
      PROBES,
    ],
    [
      "probes if every node is alone on its segment (private VLAN)",
      expiredOnSegments({ a: "a", b: "b", c: "c" }),
      "ac",
      PROBES,
    ],
    ["probes if c is on this node's segment", expiredOnSegments({ a: "y", b: "x", c: "y" }), "ac", PROBES],
    ["probes if the holder's segment is unknown", expiredOnSegments({ a: "y", b: "-", c: "x" }), "ac", PROBES],
    ["probes if this node's segment is unknown", expiredOnSegments({ a: "-", b: "x", c: "x" }), "ac", PROBES],
  ])("%s", (_, there, order, is) => {
    expect(summarise(runSteps(vip(holder("b", 3)), { view: there, place: place(order) }))).toBe(is);
  });

  test("probes if c is on the holder's segment but isolated", () => {
    const there = expiredOnSegments({ a: "y", b: "x", c: "x" });
    const isolated = withCandidates(place("ac"), (node) =>
      node === "c" ? { hasConnectivity: false, isolated: true } : {},
    );
    expect(summarise(runSteps(vip(holder("b", 3)), { view: there, place: isolated }))).toBe(PROBES);
  });

  test("does not wait if the holder's Node is gone or its Lease was released", () => {
    const there = expiredOnSegments({ a: "y", b: "x", c: "x" });
    const peers = new Map(there.peers);
    const b = peers.get("b");
    if (b === undefined) throw new Error("b");
    peers.set("b", { ...b, node: undefined });
    const gone = runSteps(vip(holder("b", 3)), { view: { ...there, peers }, place: place("ac") });
    expect(summarise(gone)).toBe("silent, probe (holder-node-gone) | probe");
  });
});
