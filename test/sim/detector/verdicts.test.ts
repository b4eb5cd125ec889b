/** Which signs of trouble make the failure detectors of a whole cluster move an address, and which do not. */
import { describe, expect, test } from "@jest/globals";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, FOR_LONG_MS, heldBy, measureProbeRate, settledCluster, vipOf } from "../fixtures.ts";

describe("nothing moves", () => {
  test("when an overloaded holder replies more and more slowly", () => {
    const { cluster, holder } = settledCluster();
    for (const delayMs of [40, 100, 250, 600]) {
      cluster.network.replyDelaysMs.set(holder, delayMs);
      cluster.run(5_000);
    }
    expect(cluster.moves).toEqual([]);
  });

  test("when the monitors' workers get the CPU only briefly, every 60 ms", () => {
    const { cluster, others } = settledCluster({ addresses: 12 });
    const workers = others.flatMap((node) => (cluster.processes.get(node) ?? []).map(({ worker }) => worker));
    for (let slice = 0; slice < 100; slice++) {
      for (const worker of workers) {
        worker.thaw();
        worker.freeze();
      }
      cluster.run(60);
    }
    for (const worker of workers) worker.thaw();
    cluster.run(3_000);
    expect(cluster.moves).toEqual([]);
  });

  test("in a minute in which three frames in ten are lost, each way", () => {
    const { cluster } = settledCluster({ addresses: 3 });
    cluster.network.loss = 0.3;
    cluster.run(60_000);
    expect(cluster.moves).toEqual([]);
  });

  test("when the standby of two nodes without a gateway is behind a dead port for three seconds", () => {
    const { cluster, others } = settledCluster({ nodes: 2, gateway: false });
    injectFault(cluster, "dead-port", others[0] ?? "", 3_000);
    cluster.run(15_000);
    expect(cluster.moves).toEqual([]);
    expect(allViolations(cluster)).toEqual([]);
  });

  // The address is not probed in the first second of the new record, so no reply ends the verdict.
  test.each([1_900, 1_950, 2_000, 2_050, 2_100])(
    "when a speaker that was unresponsive for %i ms gets its address under a new record",
    (afterMs) => {
      const { cluster, holder } = settledCluster();
      cluster.network.unanswered.add(`${holder} ${ADDRESS}`);
      cluster.run(afterMs);
      cluster.network.unanswered.clear();
      const vip = vipOf(cluster);
      cluster.api.putVip({ ...vip, holder: { ...vip.holder, epoch: vip.holder.epoch + 1, reason: "taken-back" } });
      cluster.run(8_000);
      expect(cluster.moves).toEqual([]);
    },
  );
});

describe("a holder stops replying for one of its addresses", () => {
  test("only that address moves", () => {
    const { cluster, holder } = settledCluster({ nodes: 2, addresses: 12 });
    cluster.network.unanswered.add(`${holder} ${ADDRESS}`);
    cluster.run(10_000);
    expect(cluster.moves.map(({ name }) => name)).toEqual([ADDRESS]);
  });

  test("even the last of many moves within a minute, because probes rotate through all of them", () => {
    const { cluster, holder } = settledCluster({ addresses: 24 });
    const last = heldBy(cluster, holder).toSorted().at(-1);
    cluster.network.unanswered.add(`${holder} ${last}`);
    cluster.run(60_000);
    expect(cluster.moves.map(({ name }) => name)).toEqual([last]);
  });
});

describe("among twelve nodes", () => {
  test("an alarm alerts the candidates that do not monitor a dead holder", () => {
    const { cluster, holder } = settledCluster({ nodes: 12, addresses: 60 });
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(3_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("the alarms caused by 20 % frame loss raise no node's probe rate above 110 a second", () => {
    const { cluster } = settledCluster({ nodes: 12, addresses: 60, hosts: false });
    cluster.network.loss = 0.2;
    expect(measureProbeRate(cluster, 5_000)).toBeLessThanOrEqual(110);
  });
});
