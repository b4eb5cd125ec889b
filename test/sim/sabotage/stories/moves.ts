/** Mutation scenarios for take-overs and hand-overs. */
import { begin } from "../../random/faults.ts";
import { ADDRESS, allOnFirst, cachedNodes, FOR_LONG_MS, settled, unsound } from "../../stories/story.ts";
import type { Cluster } from "../../world/cluster.ts";
import { endpointsOn, nodeObject, SERVICE } from "../../world/objects.ts";
import { expected, nothingMoved, type SabotageStory, told } from "./common.ts";
import { roundAsItBegins } from "./leave.ts";

const MINUTE_MS = 60_000;
export const EDGE = { edge: "yes" };

/** Makes every VirtualIP prefer the nodes with the EDGE label. */
export function prefer(cluster: Cluster): void {
  const selector = { matchLabels: EDGE, matchExpressions: [] };
  for (const vip of cluster.api.vips.values()) {
    cluster.api.putVip({ ...vip, l2: { ...vip.l2, preferred: [{ weight: 10, selector }] } });
  }
}

export function answeredWithin(cluster: Cluster, limitMs: number): readonly string[] {
  const gap = cluster.invariants.longestGapMs;
  return expected(gap < limitMs, `unannounced for ${Math.round(gap)} ms`);
}

export function neverTwo(cluster: Cluster, limitMs: number): readonly string[] {
  const { longestMs } = cluster.invariants;
  return expected(longestMs < limitMs, `overlap of ${Math.round(longestMs)} ms`);
}

/** The successor's worker freezes before it announces. After a second the next candidate must have the address. */
export const unheardSuccessor: SabotageStory = (sabotage) => {
  const { cluster, holder, others } = settled({ sabotage });
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  for (let ran = 0; ran < 3_000 && cluster.holder(ADDRESS) === holder; ran += 1) cluster.run(1);
  const first = cluster.holder(ADDRESS) ?? "";
  for (const process of cluster.processes.get(first) ?? []) process.worker.freeze();
  cluster.run(2_500);
  const [second = ""] = others.filter((node) => node !== first);
  const [answers] = cluster.invariants.answering(ADDRESS);
  return [
    ...expected(cluster.holder(ADDRESS) === second, `the record names ${cluster.holder(ADDRESS)}, not ${second}`),
    ...expected(answers === second, `announced by ${answers}`),
    ...answeredWithin(cluster, 150),
  ];
};

/**
 * The holder has no API access until its Node is NotReady. The newly recorded holder must not wait for it to stop
 * announcing.
 */
export const cutOffForLong: SabotageStory = (sabotage) => {
  return [2, 4].flatMap((seed) => {
    const { cluster, holder } = settled({ sabotage, seed });
    cluster.setReach(holder, false);
    cluster.run(MINUTE_MS);
    return [...unsound(cluster), ...expected(cluster.holder(ADDRESS) !== holder, `${holder} is not replaced`)];
  });
};

/** A preferred node comes and goes every minute. */
export const comesAndGoes: SabotageStory = (sabotage) => {
  const { cluster, others } = settled({ sabotage });
  const [preferred = ""] = others;
  prefer(cluster);
  cluster.api.putNode(preferred, nodeObject({ labels: EDGE }));
  for (let minute = 0; minute < 10; minute++) {
    cluster.run(45_000);
    begin(cluster, "unplug", preferred, 15_000);
    cluster.run(15_000);
  }
  const chosen = cluster.moves.filter(({ reason }) => reason === "hand-over-preferred").length;
  return expected(chosen > 0 && chosen <= 2, `${chosen} voluntary moves`);
};

/** A node is preferred for only ten seconds at a time. */
export const looksIn: SabotageStory = (sabotage) => {
  const { cluster, others } = settled({ sabotage });
  prefer(cluster);
  for (let turn = 0; turn < 4; turn++) {
    for (const labels of [EDGE, {}]) {
      cluster.api.putNode(others[0] ?? "", nodeObject({ labels }));
      cluster.run(10_000);
    }
  }
  return nothingMoved(cluster);
};

/** The holder's node gets the exclude label, as before maintenance. */
export const labelled: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage });
  cluster.api.putNode(holder, nodeObject({ excluded: true }));
  cluster.run(2_000);
  return [...unsound(cluster), ...expected(cluster.holder(ADDRESS) !== holder, `${holder} still holds the address`)];
};

/** Every node has the exclude label, and one of them loses it for ten seconds at a time. */
export const labelComesAndGoes: SabotageStory = (sabotage) => {
  const { cluster, holder, others } = settled({ sabotage });
  for (const node of [...others, holder]) cluster.api.putNode(node, nodeObject({ excluded: true }));
  cluster.run(10_000);
  const before = cluster.moves.length;
  const free = cluster.names.find((node) => node !== cluster.holder(ADDRESS)) ?? "";
  for (const excluded of [false, true, false, true]) {
    cluster.api.putNode(free, nodeObject({ excluded }));
    cluster.run(10_000);
  }
  return [...unsound(cluster), ...expected(cluster.moves.length === before, told(cluster))];
};

/** Two nodes start before either sees the other's announcement, and the API server takes seconds to decide. */
export const bothBegin: SabotageStory = (sabotage) => {
  return [3, 4].flatMap((seed) => {
    const cluster = allOnFirst({ sabotage, seed, addresses: 200 });
    cluster.api.slowMs = 2_000;
    begin(cluster, "power", "n1", FOR_LONG_MS);
    cluster.run(12_000);
    return [...answeredWithin(cluster, 500), ...neverTwo(cluster, 250)];
  });
};

/** A node dies while API calls take seconds. */
export const diesWithSlowApi: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, addresses: 20 });
  cluster.api.slowMs = 2_000;
  begin(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(6_000);
  return answeredWithin(cluster, 500);
};

/**
 * etcd is restored to before a move, and the API server restarts. The recorded holder must continue with an epoch above
 * all earlier ones.
 */
export const putBack: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage });
  const { revision } = cluster.api;
  begin(cluster, "power", holder, 20_000);
  cluster.run(40_000);
  const epoch = cluster.api.vips.get(ADDRESS)?.holder?.epoch ?? 0;
  cluster.api.rollBack(revision, true);
  cluster.run(12_000);
  const after = cluster.api.vips.get(ADDRESS)?.holder?.epoch ?? 0;
  return [...unsound(cluster), ...expected(after > epoch, `epoch ${after} is not above the earlier epoch ${epoch}`)];
};

/** etcd is restored by less than one renewal, so no resourceVersion reveals it. The recorded holder then probes. */
export const putBackUnseen: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, seed: 1 });
  cluster.kill(holder);
  for (let ran = 0; ran < 10_000 && cluster.holder(ADDRESS) === holder; ran += 10) cluster.run(10);
  const before = Number(cluster.api.leases.get(cluster.holder(ADDRESS) ?? "")?.meta.resourceVersion);
  cluster.run(20);
  cluster.api.rollBack(before, false);
  cluster.start(holder);
  cluster.run(30_000);
  return unsound(cluster);
};

/** The holder's watches stop delivering events, while its API calls still work. */
export const hushed: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage });
  cluster.api.hush(holder);
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  cluster.run(9_000);
  return [...unsound(cluster), ...expected(cluster.holder(ADDRESS) !== holder, `${holder} missed its exclusion`)];
};

/**
 * The VirtualIP is recreated for another tenant between two lists, so no speaker sees the deletion. Reads take seconds,
 * so the previous holder must withdraw without reading first.
 */
export const createdAnew: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage });
  const vip = cluster.api.vips.get(ADDRESS);
  if (vip === undefined) return ["the address is missing"];
  cluster.api.slowMs = 2_000;
  cluster.api.putVip({ ...vip, holder: undefined, meta: { ...vip.meta, uid: "another" } });
  cluster.run(150);
  const answers = cluster.invariants.answering(ADDRESS).includes(holder);
  cluster.run(20_000);
  return [...expected(!answers, `${holder} announces another tenant's address`), ...unsound(cluster)];
};

/** With externalTrafficPolicy Local, the endpoints on a NotReady node are about to be removed. */
export const notReadyWithLocal: SabotageStory = (sabotage) => {
  const { cluster, holder, others } = settled({ sabotage });
  for (const vip of cluster.api.vips.values()) {
    const services = vip.services.map((one) => ({ ...one, externalTrafficPolicy: "Local" as const }));
    cluster.api.putVip({ ...vip, services });
  }
  cluster.run(500);
  cluster.api.putNode(holder, nodeObject({ ready: false }));
  cluster.run(250);
  cluster.api.putEndpoints(SERVICE, endpointsOn(others));
  cluster.run(5_000);
  return [...unsound(cluster), ...answeredWithin(cluster, 1), ...expected(cluster.moves.length === 1, told(cluster))];
};

/**
 * The holder dies during a partition, on the side of the router and the clients, which therefore miss the new holder's
 * announcements.
 */
export const routerIsBack: SabotageStory = (sabotage) => {
  const { cluster, holder, others } = settled({ sabotage });
  for (const node of others) cluster.wire.sides.set(node, 1);
  cluster.run(500);
  begin(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(15_000);
  cluster.wire.sides.clear();
  cluster.run(4_000);
  const caches = cachedNodes(cluster).join(" and ");
  return expected(caches === cluster.holder(ADDRESS), `the hosts send to ${caches}`);
};

/** All nodes lose the router, and each notices at a different time. */
export const uplinkLostToAll: SabotageStory = (sabotage) => {
  const { cluster, holder, others } = settled({ sabotage });
  for (const node of [holder, ...others]) {
    for (const process of cluster.processes.get(node) ?? []) process.post({ type: "uplink", lost: ["eth0"] });
    cluster.run(1_000);
  }
  cluster.run(2 * MINUTE_MS);
  return [...nothingMoved(cluster), ...unsound(cluster)];
};

/** The only pod of a Service restarts. The address is withdrawn meanwhile, and then announced by the same holder. */
export const onlyPodRestarts: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage });
  cluster.api.putEndpoints(SERVICE, endpointsOn([]));
  cluster.run(1_000);
  const answers = cluster.invariants.answering(ADDRESS);
  cluster.run(5_000);
  cluster.api.putEndpoints(SERVICE, endpointsOn([holder]));
  cluster.run(1_000);
  return [
    ...expected(answers.length === 0, `${answers} announces a Service without endpoints`),
    ...nothingMoved(cluster),
    ...unsound(cluster),
  ];
};

/**
 * Announcements cross during a hand-over. The previous holder must stop, and the new holder must continue without
 * waiting for the slow API server.
 */
export const handedOverInARound: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage });
  cluster.api.slowMs = 2_000;
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  const wrong = roundAsItBegins(cluster, holder);
  cluster.run(12_000);
  return [...wrong, ...unsound(cluster), ...answeredWithin(cluster, 1)];
};

/**
 * The only successor is briefly unplugged just as the record names it. The previous holder must announce until it is
 * back.
 */
export const successorFlickers: SabotageStory = (sabotage) => {
  const { cluster, holder, others } = settled({ sabotage, nodes: 2 });
  const [other = ""] = others;
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  for (let ran = 0; ran < 3_000 && cluster.holder(ADDRESS) === holder; ran += 1) cluster.run(1);
  begin(cluster, "unplug", other, 200);
  cluster.run(12_000);
  return [
    ...unsound(cluster),
    ...answeredWithin(cluster, 1),
    ...expected(cluster.holder(ADDRESS) === other && cluster.moves.length === 1, told(cluster)),
  ];
};

/**
 * A partition with an announcer on each side heals while the API server is down. Both see the other at the same moment
 * and withdraw. The new holder's main thread is busy, so its worker replies a little longer. If the recorded holder
 * probed immediately, it would get one of those last replies and leave the address unannounced for two seconds.
 */
export const bothYield: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage });
  const { invariants, wire } = cluster;
  cluster.setApi(false);
  wire.sides.set(holder, 1);
  cluster.run(5_000);
  const both = invariants.answering(ADDRESS);
  cluster.resetOutages();
  wire.sides.clear();
  for (const node of both) wire.announce(node, ADDRESS, "request");
  const busy = both.filter((node) => node !== holder).flatMap((node) => cluster.processes.get(node) ?? []);
  for (const process of busy) process.stick();
  cluster.run(40);
  for (const process of busy) process.thaw();
  cluster.run(5_000);
  const wrong = [...expected(both.length === 2, `announced by ${both}`), ...answeredWithin(cluster, 700)];
  cluster.setApi(true);
  cluster.run(20_000);
  return [...wrong, ...unsound(cluster)];
};
