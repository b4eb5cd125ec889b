/** Foreign hosts that use an address which no node can hold, because its Service has no endpoints. */
import { beforeEach, describe, expect, test } from "@jest/globals";
import { findCondition } from "../../../lib/model/conditions.ts";
import { Cluster } from "../world/cluster.ts";
import { endpointsOn, SERVICE, virtualIP } from "../world/objects.ts";
import { ADDRESS, settled, unsound } from "./story.ts";

const HOST = "02:aa:00:00:00:01";
const NEW = "10.0.0.101";

function scale(cluster: Cluster, nodes: readonly string[]): void {
  cluster.api.putEndpoints(SERVICE, endpointsOn(nodes));
}

/** Starts a foreign host with the address. It announces the address if `announces` is set. */
function comesUp(cluster: Cluster, address: string, isSaid = true): void {
  cluster.wire.strangers.set(address, HOST);
  if (isSaid) for (const worker of cluster.wire.workers) worker.onAnnouncement(cluster.wire, address, HOST);
}

const says = (cluster: Cluster, address: string, type = "Conflict"): string => {
  const condition = findCondition(cluster.api.vips.get(address)?.conditions ?? [], type);
  return condition === undefined ? "" : `${condition.status} ${condition.reason}`;
};
const answering = (cluster: Cluster, address: string): readonly string[] =>
  [...cluster.wire.workers].filter((worker) => worker.answers(address)).map((worker) => worker.node);

describe("before the first use", () => {
  let cluster: Cluster;

  beforeEach(() => {
    cluster = settled().cluster;
    scale(cluster, []);
    cluster.run(1_000);
  });

  test("a host that has the address already is told of at once", () => {
    comesUp(cluster, NEW, false);
    cluster.api.putVip(virtualIP(NEW, 0));
    cluster.run(2_000);
    expect([says(cluster, NEW), says(cluster, NEW, "Announced")]).toEqual(["True ForeignHost", "False NoEndpoint"]);
  });

  test("one that was asleep is told of when it speaks; when it is gone that is told as well", () => {
    cluster.api.putVip(virtualIP(NEW, 0));
    cluster.run(30_000);
    expect(says(cluster, NEW)).toBe("");
    comesUp(cluster, NEW);
    cluster.run(2_000);
    expect(says(cluster, NEW)).toBe("True ForeignHost");
    cluster.wire.strangers.clear();
    cluster.run(65_000);
    expect(says(cluster, NEW)).toBe("False NoConflict");
  });

  test("what is said and not answered tells nothing", () => {
    cluster.api.putVip(virtualIP(NEW, 0));
    cluster.run(30_000);
    comesUp(cluster, NEW);
    cluster.wire.strangers.clear();
    cluster.run(20_000);
    expect(says(cluster, NEW)).toBe("");
  });
});

describe("after a time without endpoints", () => {
  test("whoever answers again asks first: a host that has taken the address keeps it until it is gone", () => {
    const { cluster, holder } = settled();
    scale(cluster, []);
    cluster.run(20_000);
    comesUp(cluster, ADDRESS, false);
    scale(cluster, cluster.names);
    for (let at = 0; at < 60; at++) {
      cluster.run(1_000);
      expect(answering(cluster, ADDRESS)).toEqual([]);
    }
    expect([cluster.holder(ADDRESS), says(cluster, ADDRESS)]).toEqual(["", "True ForeignHost"]);
    cluster.wire.strangers.clear();
    cluster.run(62_000);
    expect([answering(cluster, ADDRESS), says(cluster, ADDRESS)]).toEqual([
      [cluster.holder(ADDRESS)],
      "False NoConflict",
    ]);
    expect([cluster.names.includes(holder), unsound(cluster)]).toEqual([true, []]);
  });

  test("Conflict says already while there are none that a host has taken it", () => {
    const { cluster, holder } = settled();
    scale(cluster, []);
    cluster.run(20_000);
    comesUp(cluster, ADDRESS);
    cluster.run(2_000);
    expect([cluster.holder(ADDRESS), says(cluster, ADDRESS)]).toEqual([holder, "True ForeignHost"]);
  });

  test.each([
    ["the question alone is lost, and nothing moves", 20_000, 600],
    ["a pod that is only restarted costs no question", 3_000, 150],
  ])("%s", (_, idleMs, withinMs) => {
    const { cluster, holder } = settled({ addresses: 20 });
    scale(cluster, []);
    cluster.run(idleMs);
    scale(cluster, cluster.names);
    cluster.run(withinMs);
    expect(answering(cluster, ADDRESS)).toEqual([holder]);
    cluster.run(10_000);
    expect([cluster.moves.filter((move) => move.epoch > 1), unsound(cluster)]).toEqual([[], []]);
  });

  test("policy Local, a pod that comes up on another node: the address follows after one question", () => {
    const { cluster, holder, others } = settled();
    const vip = cluster.api.vips.get(ADDRESS);
    if (vip === undefined) throw new Error("there is no such address");
    cluster.api.putVip({ ...vip, services: vip.services.map((one) => ({ ...one, externalTrafficPolicy: "Local" })) });
    scale(cluster, [holder]);
    cluster.run(1_000);
    scale(cluster, []);
    cluster.run(20_000);
    scale(cluster, others.slice(0, 1));
    cluster.run(700);
    expect(answering(cluster, ADDRESS)).toEqual(others.slice(0, 1));
    cluster.run(5_000);
    expect(unsound(cluster)).toEqual([]);
  });

  test("hundreds of addresses at once: the others do not take for dead who asks for them one after the other", () => {
    const cluster = new Cluster({ seed: 5, nodes: 3, addresses: 400, hosts: false });
    cluster.run(15_000);
    cluster.moves.length = 0;
    scale(cluster, []);
    cluster.run(10_000);
    scale(cluster, cluster.names);
    cluster.run(10_000);
    expect([cluster.moves, unsound(cluster)]).toEqual([[], []]);
  });
});
