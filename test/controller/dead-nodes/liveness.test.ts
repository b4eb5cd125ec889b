import { expect, test } from "@jest/globals";
import { NodeLiveness } from "../../../controller/dead-nodes/liveness.ts";
import { LeaseTracker } from "../../../controller/leases/tracker.ts";

/** Has seen the Lease of n1 once, at `atMs`, or never. */
function seenAt(atMs: number | undefined): LeaseTracker {
  const tracker = new LeaseTracker();
  if (atMs !== undefined) tracker.observe("n1", { instance: "n1", renewTime: "1", leaseSeconds: 10 }, atMs);
  return tracker;
}

test.each([
  { last: "the kubelet's Lease", speakerMs: 0, kubeletMs: 0, expiredMs: 11_000 },
  { last: "the speaker's Lease", speakerMs: 5_000, kubeletMs: 0, expiredMs: 15_000 },
  { last: "its only Lease, the kubelet's,", speakerMs: undefined, kubeletMs: 0, expiredMs: 11_000 },
])("a node is suspected once $last has expired, counting from first sight", ({ speakerMs, kubeletMs, expiredMs }) => {
  const liveness = new NodeLiveness(seenAt(speakerMs), seenAt(kubeletMs));
  expect(liveness.suspicion("n1", expiredMs - 1)).toBeUndefined();
  expect(liveness.suspicion("n1", expiredMs)).toBe("expired");
});

test("a node without a kubelet Lease is not suspected", () => {
  expect(new NodeLiveness(seenAt(0), seenAt(undefined)).suspicion("n1", 60_000)).toBeUndefined();
});

test("a report counts until its Lease expires, even if the Lease was seen only once", () => {
  const liveness = new NodeLiveness(seenAt(0), seenAt(undefined));
  liveness.setReport("n1", ["n2"]);
  liveness.expireReports(9_999);
  expect(liveness.suspicion("n2", 9_999)).toBe("reported");
  liveness.expireReports(10_000);
  expect(liveness.suspicion("n2", 10_000)).toBeUndefined();
});

test("a node has returned 3 s after its kubelet's renewal, when its Node has the new boot ID", () => {
  const kubelets = seenAt(0);
  kubelets.observe("n1", { instance: "n1", renewTime: "2", leaseSeconds: 10 }, 60_000);
  const liveness = new NodeLiveness(seenAt(0), kubelets);
  expect([62_999, 63_000].map((nowMs) => liveness.hasReturned("n1", 50_000, nowMs))).toEqual([false, true]);
});
