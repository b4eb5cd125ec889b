import { describe, expect, test } from "@jest/globals";
import { parseSpeakerLease, type SpeakerLease } from "../../../lib/model/speaker-lease.ts";
import {
  findMacOwner,
  getLeaseStatus,
  hasMissedRenewal,
  initialPeers,
  isWatchOutage,
  type LeaseStatus,
  msSinceRenewal,
  type PeersEffect,
  type PeersInput,
  type PeersState,
  stepPeers,
} from "../../../speaker/lease/peer-leases.ts";

const LEASE_EXPIRY_MS = 10_000;

/** n1 is the observer. Each version is a new renewal unless the test specifies the renewal. */
function lease(
  node: string,
  version: number,
  options: {
    instance?: string;
    macs?: readonly string[];
    bondMacs?: readonly string[];
    renewal?: number;
    next?: string;
  } = {},
): SpeakerLease {
  const interfaces = (options.macs ?? []).map((mac, index) => ({
    ...{ name: `eth${index}`, mac, carrier: true },
    bondMacs: options.bondMacs,
  }));
  const parsed = parseSpeakerLease({
    metadata: {
      name: `berth-speaker-${node}`,
      resourceVersion: String(version),
      annotations: {
        "berth.dev/interfaces": JSON.stringify(interfaces),
        ...(options.next === undefined ? {} : { "berth.dev/next-instance": options.next }),
      },
    },
    spec: { holderIdentity: options.instance ?? `${node}/1`, renewTime: String(options.renewal ?? version) },
  });
  if (parsed === undefined) throw new Error("no lease");
  return parsed;
}

class Observer {
  state: PeersState = initialPeers("n1", 0);
  now = 0;
  wakeAt: number | undefined;
  effects: PeersEffect["type"][] = [];
  #version = 100;

  input(input: PeersInput): void {
    const step = stepPeers(this.state, input, this.now);
    this.state = step.state;
    this.wakeAt = step.wakeAt;
    this.effects.push(...step.effects.map((effect) => effect.type));
  }
  renewed(...nodes: readonly string[]): void {
    for (const node of nodes) this.input({ type: "lease", lease: lease(node, ++this.#version) });
  }
  /** Advances time. The observer sees these nodes renew every 3 s. */
  run(ms: number, ...nodes: readonly string[]): void {
    const end = this.now + ms;
    while (this.now + 3_000 <= end) {
      this.now += 3_000;
      this.renewed(...nodes);
      this.input({ type: "tick" });
    }
    this.now = end;
    this.input({ type: "tick" });
  }
  verdict(node: string): LeaseStatus {
    return getLeaseStatus(this.state, node, this.now);
  }
}

/** n1, n2 and n3 have renewed for a while. */
function atRest(): Observer {
  const observer = new Observer();
  observer.run(30_000, "n1", "n2", "n3");
  return observer;
}

describe("peer Leases", () => {
  test("a renewed Lease is fresh, and one never seen is absent", () => {
    const observer = atRest();
    expect([observer.verdict("n1"), observer.verdict("n2"), observer.verdict("nx")]).toEqual([
      "fresh",
      "fresh",
      "absent",
    ]);
    expect(observer.effects).toEqual([]);
  });

  test("a Lease has expired at the time of its timer, even if subtracting the times rounds down", () => {
    const observer = new Observer();
    observer.now = 6_384.1;
    observer.renewed("n1", "n2");
    observer.run(9_000, "n1");
    observer.now = observer.wakeAt ?? 0;
    expect(observer.now - 6_384.1).toBeLessThan(10_000);
    expect(observer.verdict("n2")).toBe("expired");
  });

  test("a Lease misses a renewal first, and expires after 10 s without one", () => {
    const observer = atRest();
    observer.run(4_500, "n1", "n3");
    expect([hasMissedRenewal(observer.state, "n2", observer.now), observer.verdict("n2")]).toEqual([false, "fresh"]);
    observer.run(1_500, "n1", "n3");
    expect(hasMissedRenewal(observer.state, "n2", observer.now)).toBe(true);
    observer.run(3_999, "n1", "n3");
    expect([observer.verdict("n2"), msSinceRenewal(observer.state, "n2", observer.now)]).toEqual(["fresh", 9_999]);
    observer.now += 1;
    expect([observer.verdict("n2"), observer.verdict("n3")]).toEqual(["expired", "fresh"]);
  });

  test("wakes when the first Lease may have expired", () => {
    const observer = atRest();
    const last = observer.now;
    observer.now += 1_000;
    observer.renewed("n1", "n3");
    expect(observer.wakeAt).toBe(last + LEASE_EXPIRY_MS);
  });

  test("the same version again is not a renewal", () => {
    const observer = atRest();
    const same = observer.state.peers.get("n2")?.lease as SpeakerLease;
    for (let second = 0; second < 11; second++) {
      observer.now += 1_000;
      if (second % 3 === 2) observer.renewed("n1");
      observer.input({ type: "lease", lease: same });
    }
    expect(observer.verdict("n2")).toBe("expired");
  });

  test("annotations written by another process are not a renewal", () => {
    const observer = atRest();
    const last = Number(observer.state.peers.get("n2")?.lease.meta.resourceVersion);
    observer.run(9_000, "n1", "n3");
    observer.input({ type: "lease", lease: lease("n2", 9_000, { renewal: last, next: "n2/2" }) });
    expect([observer.verdict("n2"), msSinceRenewal(observer.state, "n2", observer.now)]).toEqual(["fresh", 9_000]);
    expect(observer.state.peers.get("n2")?.lease.nextInstance).toBe("n2/2");
    observer.now += 1_000;
    expect(observer.verdict("n2")).toBe("expired");
  });

  test("any different renewTime is a renewal, even an earlier one after a clock change or restore, and so is a new process", () => {
    const observer = atRest();
    observer.run(9_000, "n1", "n3");
    observer.input({ type: "lease", lease: lease("n2", 9_000, { renewal: 1 }) });
    observer.run(9_000, "n1", "n3");
    expect(observer.verdict("n2")).toBe("fresh");
    observer.input({ type: "lease", lease: lease("n2", 9_001, { renewal: 1, instance: "n2/2" }) });
    observer.run(9_000, "n1", "n3");
    expect(observer.verdict("n2")).toBe("fresh");
  });

  test("after the observer's outage no Lease is expired, and ages restart at its first renewal", () => {
    const observer = atRest();
    observer.now += 3_000;
    observer.input({ type: "watch-outage" });
    expect(observer.verdict("n2")).toBe("unknown");
    observer.now += 60_000;
    observer.input({ type: "tick" });
    expect([observer.verdict("n2"), isWatchOutage(observer.state, observer.now)]).toEqual(["unknown", true]);
    observer.renewed("n1");
    expect([observer.verdict("n2"), hasMissedRenewal(observer.state, "n2", observer.now)]).toEqual(["unknown", false]);
    observer.run(3_000, "n1", "n3");
    expect([observer.verdict("n2"), observer.verdict("n3")]).toEqual(["unknown", "fresh"]);
    observer.run(6_999, "n1", "n3");
    expect(observer.verdict("n2")).toBe("unknown");
    observer.now += 1;
    expect([observer.verdict("n2"), observer.verdict("n3")]).toEqual(["expired", "fresh"]);
  });

  test("a process that was frozen for a minute expires no Lease because of that", () => {
    const observer = atRest();
    observer.now += 60_000;
    observer.input({ type: "tick" });
    expect([observer.verdict("n2"), observer.verdict("n3")]).toEqual(["unknown", "unknown"]);
    observer.renewed("n1");
    expect(observer.verdict("n2")).toBe("unknown");
    observer.renewed("n2");
    expect(observer.verdict("n2")).toBe("fresh");
  });

  test("a Lease that expired before an outage is evaluated again afterwards", () => {
    const observer = atRest();
    observer.run(12_000, "n1", "n3");
    expect(observer.verdict("n2")).toBe("expired");
    observer.input({ type: "watch-outage" });
    observer.now += 5_000;
    observer.renewed("n1");
    expect(observer.verdict("n2")).toBe("unknown");
    observer.run(10_000, "n1", "n3");
    observer.run(2_000, "n1");
    expect(observer.verdict("n2")).toBe("expired");
  });

  test("a newly started process expires no Lease for 10 s", () => {
    const observer = new Observer();
    observer.renewed("n2");
    expect(observer.verdict("n2")).toBe("unknown");
    observer.renewed("n1");
    expect(observer.verdict("n2")).toBe("fresh");
    expect(observer.verdict("nx")).toBe("absent");
  });

  test("expires nothing and reports a stale watch when its own renewals do not appear in it", () => {
    const observer = atRest();
    observer.now += 1_000;
    observer.input({ type: "renewed", resourceVersion: "9001" });
    expect(observer.wakeAt).toBe(observer.now + 3_000);
    observer.now += 2_999;
    observer.input({ type: "renewed", resourceVersion: "9002" });
    observer.input({ type: "tick" });
    expect(observer.effects).toEqual([]);
    observer.now += 1;
    observer.input({ type: "tick" });
    expect([observer.effects, observer.verdict("n2")]).toEqual([["watch-dead"], "unknown"]);
    observer.now += 60_000;
    observer.input({ type: "tick" });
    expect([observer.effects, observer.verdict("n2")]).toEqual([["watch-dead"], "unknown"]);
  });

  test("reports nothing when its own renewals appear in time", () => {
    const observer = atRest();
    for (let round = 0; round < 20; round++) {
      observer.now += 3_000;
      const version = 5_000 + round;
      observer.input({ type: "renewed", resourceVersion: String(version) });
      observer.now += 100;
      observer.input({ type: "lease", lease: lease("n1", version) });
      observer.input({ type: "tick" });
    }
    expect(observer.effects).toEqual([]);
    // The watch event may arrive before the response.
    observer.input({ type: "lease", lease: lease("n1", 6_000) });
    observer.input({ type: "renewed", resourceVersion: "6000" });
    observer.now += 4_000;
    observer.input({ type: "tick" });
    expect(observer.effects).toEqual([]);
  });

  test("recognises a released Lease at once, even in an outage", () => {
    const observer = atRest();
    observer.input({ type: "lease", lease: lease("n2", 9_000, { instance: "" }) });
    observer.input({ type: "watch-outage" });
    expect(observer.verdict("n2")).toBe("released");
  });

  test("a deleted Lease expires like an unchanged one, and may return", () => {
    const observer = atRest();
    observer.input({ type: "gone", node: "n2" });
    expect(observer.verdict("n2")).toBe("unknown");
    observer.run(10_000, "n1", "n3");
    observer.now += 100;
    observer.renewed("n1");
    expect(observer.verdict("n2")).toBe("expired");
    observer.renewed("n2");
    expect(observer.verdict("n2")).toBe("fresh");
  });
});

const MAC = "02:00:00:00:00:02";
const OTHER = "02:00:00:00:00:03";

describe("known MACs", () => {
  function withMac(): Observer {
    const observer = atRest();
    observer.input({ type: "lease", lease: lease("n2", 9_000, { macs: [MAC] }) });
    return observer;
  }

  test("a MAC in a Lease stays known however long this node's outage lasts", () => {
    const observer = withMac();
    observer.now += 10 * 3_600_000;
    observer.input({ type: "tick" });
    expect([
      findMacOwner(observer.state, MAC, observer.now),
      findMacOwner(observer.state, OTHER, observer.now),
    ]).toEqual(["n2", undefined]);
  });

  test("a bond member's MAC belongs to the node, even if the member is added later", () => {
    const observer = withMac();
    expect(findMacOwner(observer.state, OTHER, observer.now)).toBeUndefined();
    observer.input({ type: "lease", lease: lease("n2", 9_001, { macs: [MAC], bondMacs: [OTHER] }) });
    expect([MAC, OTHER].map((mac) => findMacOwner(observer.state, mac, observer.now))).toEqual(["n2", "n2"]);
  });

  test("a MAC becomes foreign when its Lease is not renewed for an hour, since the machine may be reused", () => {
    const observer = withMac();
    const end = observer.now + 3_600_000;
    while (observer.now < end - 4_000) {
      observer.now += 3_000;
      observer.renewed("n1");
    }
    expect(findMacOwner(observer.state, MAC, observer.now)).toBe("n2");
    observer.now = end;
    observer.renewed("n1");
    expect(findMacOwner(observer.state, MAC, observer.now)).toBeUndefined();
    observer.input({ type: "lease", lease: lease("n2", 99_999, { macs: [MAC] }) });
    expect(findMacOwner(observer.state, MAC, observer.now)).toBe("n2");
  });

  test("a MAC removed from a Lease stays known for an hour", () => {
    const observer = withMac();
    observer.now += 3_600_000;
    observer.input({ type: "lease", lease: lease("n2", 9_001, { macs: [OTHER] }) });
    observer.now += 3_599_999;
    expect(findMacOwner(observer.state, MAC, observer.now)).toBe("n2");
    observer.now += 1;
    expect([
      findMacOwner(observer.state, MAC, observer.now),
      findMacOwner(observer.state, OTHER, observer.now),
    ]).toEqual([undefined, "n2"]);
    observer.input({ type: "tick" });
    expect([...observer.state.macs.keys()]).toEqual([OTHER]);
  });

  test("a deleted Lease's MACs stay known for an hour", () => {
    const observer = withMac();
    observer.input({ type: "gone", node: "n2" });
    observer.now += 3_599_999;
    observer.input({ type: "tick" });
    expect(findMacOwner(observer.state, MAC, observer.now)).toBe("n2");
    observer.now += 1;
    observer.input({ type: "tick" });
    expect([observer.state.macs.size, observer.state.peers.has("n2"), observer.state.peers.has("n3")]).toEqual([
      0,
      false,
      true,
    ]);
  });

  test("a MAC that moved to another node belongs to that one", () => {
    const observer = withMac();
    observer.input({ type: "lease", lease: lease("n3", 9_002, { macs: [MAC] }) });
    observer.input({ type: "lease", lease: lease("n2", 9_003) });
    expect(findMacOwner(observer.state, MAC, observer.now)).toBe("n3");
  });
});
