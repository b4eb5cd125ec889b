/** The failure sequences that the failure detector exists for. */
import { describe, expect, test } from "@jest/globals";
import { longTest } from "../../long-test.ts";
import { begin } from "../random/faults.ts";
import { Cluster, type ClusterOptions } from "../world/cluster.ts";
import { macOf } from "../world/objects.ts";

const ADDRESS = "10.0.0.100";

function settled(options: Partial<ClusterOptions> = {}) {
  const cluster = new Cluster({ seed: 7, nodes: 3, addresses: 1, ...options });
  cluster.run(12_000);
  const holder = cluster.holder(ADDRESS) ?? "";
  cluster.invariants.resetGaps();
  cluster.moves.length = 0;
  return { cluster, holder, others: cluster.names.filter((name) => name !== holder) };
}

function expectSound(cluster: Cluster): void {
  expect(cluster.invariants.violations).toEqual([]);
  expect(cluster.invariants.converged()).toEqual([]);
}

const FOR_LONG_MS = 60_000;

describe("a node that dies", () => {
  test.each([1, 2, 3, 4, 5, 6, 7, 8])(
    "is found by the wire and answered for within half a second (seed %i)",
    (seed) => {
      const { cluster, holder } = settled({ seed, addresses: 6 });
      begin(cluster, "power", holder, FOR_LONG_MS);
      cluster.run(3_000);
      expect(cluster.invariants.longestGapMs).toBeLessThan(500);
      expect(new Set(cluster.moves.map(({ reason }) => reason))).toEqual(new Set(["holder-unreachable"]));
      expectSound(cluster);
    },
  );

  test("E7: the first in line dies with it, and the next one acts a tenth of a second later", () => {
    const { cluster, holder, others } = settled({ nodes: 5, addresses: 10 });
    begin(cluster, "power", holder, FOR_LONG_MS);
    begin(cluster, "power", others[0] ?? "", FOR_LONG_MS);
    cluster.run(5_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(900);
    expectSound(cluster);
  });

  longTest.each([500])(
    "%i addresses of one node are answered again within two seconds, by as few records at a time as there are",
    (addresses) => {
      const { cluster, holder, others } = settled({ addresses, seed: 3 });
      for (const node of others) expect(cluster.names).toContain(node);
      begin(cluster, "power", holder, FOR_LONG_MS);
      cluster.run(6_000);
      expect(cluster.invariants.longestGapMs).toBeLessThan(2_000);
      expectSound(cluster);
    },
  );

  test("E15: of two nodes without a gateway the Lease must miss a renewal as well", () => {
    const { cluster, holder } = settled({ nodes: 2, gateway: false });
    begin(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(9_000);
    expect(cluster.invariants.longestGapMs).toBeGreaterThan(900);
    expect(cluster.invariants.longestGapMs).toBeLessThan(7_500);
    expectSound(cluster);
  });

  test("two nodes and a gateway: the gateway bears witness", () => {
    const { cluster, holder } = settled({ nodes: 2 });
    begin(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(3_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expectSound(cluster);
  });

  test("while the API is away: on the evidence of the wire alone, recorded afterwards", () => {
    const { cluster, holder } = settled({ addresses: 4 });
    cluster.setApi(false);
    cluster.run(8_000);
    begin(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(5_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    cluster.setApi(true);
    cluster.run(15_000);
    expect(cluster.holder(ADDRESS)).not.toBe(holder);
    expectSound(cluster);
  });

  test("F5: with an API of two seconds a call the answer does not wait for the record", () => {
    const { cluster, holder } = settled({ addresses: 20 });
    cluster.api.slowMs = 2_000;
    begin(cluster, "power", holder, 8_000);
    cluster.run(3_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    cluster.run(30_000);
    cluster.api.slowMs = 0;
    cluster.run(20_000);
    expectSound(cluster);
  });
});

describe("E1: who does not hear takes nothing", () => {
  test.each(["dead-port", "mute"] as const)("%s of a node that holds nothing moves nothing", (fault) => {
    const { cluster, others } = settled({ addresses: 1 });
    begin(cluster, fault, others[0] ?? "", 30_000);
    cluster.run(40_000);
    expect(cluster.moves).toEqual([]);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expectSound(cluster);
  });

  test("the holder's own port dies with carrier up: the others, who hear each other, take over", () => {
    const { cluster, holder } = settled();
    begin(cluster, "dead-port", holder, 20_000);
    cluster.run(2_000);
    expect(cluster.holder(ADDRESS)).not.toBe(holder);
    expect(cluster.moves.map(({ reason }) => reason)).toEqual(["holder-unreachable"]);
    cluster.run(30_000);
    expectSound(cluster);
  });

  test("split in two with one API: only the side with more than half of the stations takes", () => {
    const { cluster, holder, others } = settled({ nodes: 5, addresses: 5 });
    // The holder and one other node are on one side, three nodes and the gateway on the other.
    cluster.wire.sides.set(holder, 1);
    cluster.wire.sides.set(others[0] ?? "", 1);
    cluster.run(3_000);
    const takers = new Set(cluster.moves.map(({ node }) => node));
    expect(takers.has(holder) || takers.has(others[0] ?? "")).toBe(false);
    expect(takers.size).toBeGreaterThan(0);
    cluster.heal();
    cluster.run(20_000);
    expectSound(cluster);
  });
});

describe("a speaker that falls silent on a node that lives", () => {
  test("E2: restarted within two seconds it keeps its address on the node", () => {
    const { cluster, holder } = settled();
    begin(cluster, "crash-and-restart", holder, 0);
    cluster.run(20_000);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    expect(cluster.moves.map(({ reason }) => reason)).toEqual(["same-node-restart"]);
    expectSound(cluster);
  });

  test("it stays away: another node takes over after two seconds", () => {
    const { cluster, holder } = settled();
    begin(cluster, "crash", holder, FOR_LONG_MS);
    cluster.run(5_000);
    expect(cluster.moves.map(({ reason }) => reason)).toEqual(["holder-speaker-silent"]);
    expect(cluster.invariants.longestGapMs).toBeLessThan(3_000);
    expectSound(cluster);
  });

  test.each([1_000, 5_000, 60_000])("S3, F1: frozen for %i ms it answers nothing that another has taken", (lastMs) => {
    const { cluster, holder } = settled({ addresses: 5 });
    begin(cluster, "freeze", holder, lastMs);
    cluster.run(lastMs + 10_000);
    expect(cluster.invariants.longestMs).toBeLessThanOrEqual(150);
    if (lastMs === 1_000) expect(cluster.moves).toEqual([]);
    expectSound(cluster);
  });
});

describe("the holder does not run for a second, and its addresses are announced meanwhile", () => {
  const announced = (mac: string, withApi: boolean) => {
    const { cluster, holder, others } = settled();
    cluster.setApi(withApi);
    begin(cluster, "freeze", holder, 1_000);
    cluster.run(500);
    const worker = [...cluster.wire.workers].find((one) => one.node === holder);
    worker?.onAnnouncement(cluster.wire, ADDRESS, mac === "" ? macOf(others[0] ?? "") : mac);
    const defended: string[] = [];
    const announce = cluster.wire.announce.bind(cluster.wire);
    cluster.wire.announce = (from, address, form) => {
      defended.push(from);
      announce(from, address, form);
    };
    cluster.run(500);
    cluster.invariants.resetGaps();
    cluster.run(3_000);
    return { cluster, holder, defended: new Set(defended) };
  };

  test.each([
    ["with the API", true],
    ["without the API", false],
  ])("A4: by a stranger: it answers on and says so, %s", (_, withApi) => {
    const { cluster, holder, defended } = announced("02:00:00:00:00:ee", withApi);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(cluster.moves).toEqual([]);
    expect(defended).toEqual(new Set([holder]));
    cluster.setApi(true);
    cluster.run(20_000);
    expectSound(cluster);
  });

  test("by a peer, in error: it is silent until a read says that nobody has taken them", () => {
    const { cluster, holder } = announced("", true);
    expect(cluster.invariants.longestGapMs).toBeGreaterThan(0);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    cluster.run(20_000);
    expectSound(cluster);
  });
});

test.each([1, 2, 3])(
  "rule Y with an API of three seconds a call: back within a second if nobody else has it (seed %i)",
  (seed) => {
    const { cluster, holder, others } = settled({ seed });
    cluster.api.slowMs = 3_000;
    // With frame loss, a peer occasionally announces in error and then withdraws again.
    cluster.wire.loss = 0.001;
    const worker = [...cluster.wire.workers].find((one) => one.node === holder);
    worker?.onAnnouncement(cluster.wire, ADDRESS, macOf(others[0] ?? ""));
    cluster.run(20_000);
    expect(cluster.invariants.longestGapMs).toBeGreaterThan(0);
    expect(cluster.invariants.longestGapMs).toBeLessThan(700);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    expectSound(cluster);
  },
);

describe("F2: a machine that is paused and shows no gap in any clock", () => {
  test.each([
    ["with the API", false, 150],
    // The new holder's next probe within a second, then 200 ms for a read that times out, with 2 % clock drift.
    ["without the API, which the taker lost too", true, 1_230],
  ])("learns that it has lost its addresses, %s", (_, withoutApi, withinMs) => {
    const { cluster, holder } = settled({ addresses: 4 });
    begin(cluster, "pause", holder, 15_000);
    cluster.run(12_000);
    if (withoutApi) cluster.setApi(false);
    cluster.run(10_000);
    expect(cluster.invariants.longestMs).toBeLessThanOrEqual(withinMs);
    cluster.setApi(true);
    cluster.run(20_000);
    expectSound(cluster);
  });
});

test("F3: the API away, the switch split and healed: two holders, and one of them yields at once", () => {
  const { cluster, holder } = settled({ addresses: 4 });
  cluster.setApi(false);
  cluster.run(10_000);
  cluster.wire.sides.set(holder, 1);
  cluster.run(10_000);
  cluster.wire.sides.clear();
  cluster.run(10_000);
  expect(cluster.invariants.longestMs).toBeLessThan(1_000);
  for (const vip of cluster.api.vips.values()) expect(cluster.invariants.answering(vip.address)).toHaveLength(1);
  cluster.setApi(true);
  cluster.run(20_000);
  expectSound(cluster);
});

longTest("E5: a fifth of all frames lost moves nothing in five minutes", () => {
  const { cluster } = settled({ addresses: 6 });
  cluster.wire.loss = 0.2;
  cluster.run(300_000);
  expect(cluster.moves).toEqual([]);
  expectSound(cluster);
});

longTest("E6: with nine nodes each asks and answers at most thirty times a second", () => {
  const { cluster } = settled({ nodes: 9, addresses: 60 });
  const asked = new Map<string, number>();
  const ask = cluster.wire.ask.bind(cluster.wire);
  cluster.wire.ask = (from, probe, arrive) => {
    asked.set(from, (asked.get(from) ?? 0) + 1);
    asked.set(`to ${probe.mac}`, (asked.get(`to ${probe.mac}`) ?? 0) + 1);
    ask(from, probe, arrive);
  };
  cluster.run(60_000);
  // Thirty for watching, plus three keepalives for the eight peers and the gateway.
  for (const [who, count] of asked) expect([who, count / 60 <= 33.5]).toEqual([who, true]);
  expect(cluster.moves).toEqual([]);
});
