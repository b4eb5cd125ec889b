/** Which peers count, by their Leases, when a node decides whether it is on the majority side of a partition. */
import { expect, test } from "@jest/globals";
import type { SpeakerLease } from "../../../../lib/model/speaker-lease.ts";
import { evaluatePeers, type PeerSources } from "../../../../speaker/layer2/peers/peers.ts";
import { initialPeers, type PeersInput, type PeersState, stepPeers } from "../../../../speaker/lease/peer-leases.ts";
import { speakerLease } from "../../../sim/world/objects.ts";

const LEASE_EXPIRY_MS = 10_000;

class Observer {
  now = 0;
  #peers: PeersState = initialPeers("n1", 0);
  #seen: PeerSources = { peerLeases: this.#peers, nodes: new Map(), canEvaluateLeases: true, peers: new Map() };

  apply(input: PeersInput): void {
    this.#peers = stepPeers(this.#peers, input, this.now).state;
    this.look();
  }

  renew(node: string, instance = `i-${node}`): void {
    this.apply({ type: "lease", lease: speakerLease(node, instance, this.now + 1) });
  }

  /** Advances time. This node's own renewals appear in the watch every three seconds. */
  advance(forMs: number): void {
    for (const until = this.now + forMs; this.now < until; this.now += 3_000) this.renew("n1");
  }

  look(): boolean {
    const before = this.#seen;
    const now = { ...before, peerLeases: this.#peers };
    this.#seen = { ...now, peers: evaluatePeers(now, before, this.now) };
    return this.#seen.peers !== before.peers;
  }

  /** The Lease of n2. */
  get seen(): SpeakerLease {
    return this.#peers.peers.get("n2")?.lease ?? speakerLease("n2", "", 0);
  }

  get counts(): readonly unknown[] {
    const { lease, isVoter } = this.#seen.peers.get("n2") ?? {};
    return [lease, isVoter];
  }
}

function observer(): Observer {
  const one = new Observer();
  one.advance(3_000);
  one.renew("n2");
  return one;
}

test("a peer counts while its Lease is fresh, not once it expires, and again when it is renewed", () => {
  const one = observer();
  expect(one.counts).toEqual(["fresh", true]);
  one.advance(LEASE_EXPIRY_MS + 3_000);
  expect(one.counts).toEqual(["expired", false]);
  one.renew("n2");
  expect(one.counts).toEqual(["fresh", true]);
});

test("a released Lease does not count", () => {
  const one = observer();
  one.now += 1_000;
  one.renew("n2", "");
  expect(one.counts).toEqual(["released", false]);
});

test("a Lease that expired before an API outage does not count during it, or when ages restart afterwards", () => {
  const one = observer();
  one.advance(LEASE_EXPIRY_MS + 3_000);
  one.apply({ type: "watch-outage" });
  expect(one.counts).toEqual(["fresh", false]);
  one.now += 30_000;
  one.advance(6_000);
  expect(one.counts).toEqual(["fresh", false]);
  one.renew("n2");
  expect(one.counts).toEqual(["fresh", true]);
  expect(one.look()).toBe(false);
});

test("another node's write to an expired Lease does not make it count again", () => {
  const one = observer();
  one.advance(LEASE_EXPIRY_MS + 3_000);
  one.apply({ type: "watch-outage" });
  one.apply({
    type: "lease",
    lease: {
      ...one.seen,
      meta: { ...one.seen.meta, annotations: { "berth.dev/fenced-by": "n3/1" }, resourceVersion: "9" },
    },
  });
  expect(one.counts).toEqual(["fresh", false]);
});

test("a Lease that was fresh before an outage counts throughout it", () => {
  const one = observer();
  one.apply({ type: "watch-outage" });
  one.now += 30_000;
  one.look();
  expect(one.counts).toEqual(["fresh", true]);
  one.advance(LEASE_EXPIRY_MS + 3_000);
  expect(one.counts).toEqual(["expired", false]);
});
