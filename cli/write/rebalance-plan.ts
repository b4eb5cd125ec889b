/** Plans the moves of `kubectl berth rebalance`, which evens out the number of layer 2 addresses per node. */
import { parseIp } from "../../lib/address/ip.ts";
import { usesLayer2 } from "../../lib/model/bgp/rules.ts";
import { readNftablesReport } from "../../lib/model/nftables-report.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { addressEndpoints } from "../../speaker/eligibility/endpoints.ts";
import { type Candidate, rankCandidates } from "../../speaker/layer2/candidates/order.ts";
import { endpointsByService, listNodesWithSpeakers, type Snapshot } from "../cluster/snapshot.ts";
import { announcingHolder } from "../explain/holder.ts";

export interface Move {
  readonly vip: VirtualIP;
  readonly from: string;
  readonly to: string;
  /** Both nodes report that keepConnections works. */
  readonly keepsConnections: boolean;
}

interface RebalancePlan {
  readonly moves: readonly Move[];
  /** The number of addresses afterwards on each node that has or may have one, sorted by node name. */
  readonly counts: readonly (readonly [node: string, count: number])[];
}

interface Assignment {
  readonly vip: VirtualIP;
  readonly from: string;
  /** The nodes that may get the address. */
  readonly targets: readonly string[];
  to: string;
}

/**
 * Repeatedly takes an address from the fullest node that can give one to a node with at least two fewer. Each address
 * is moved at most once, straight to its final node. An address that was placed with `move` gets no special treatment.
 */
export function planRebalance(snapshot: Snapshot): RebalancePlan {
  const assignments = listAssignments(snapshot);
  const counts = new Map(assignments.flatMap(({ targets }) => targets.map((node): [string, number] => [node, 0])));
  const countOf = (node: string): number => counts.get(node) ?? 0;
  for (const { to } of assignments) counts.set(to, countOf(to) + 1);
  const emptiest = ({ targets, to }: Assignment): string =>
    targets.reduce((best, node) => (countOf(node) < countOf(best) ? node : best), to);
  for (;;) {
    const next = assignments
      .toSorted((left, right) => countOf(right.to) - countOf(left.to))
      .find((assignment) => countOf(assignment.to) - countOf(emptiest(assignment)) >= 2);
    if (next === undefined) break;
    const to = emptiest(next);
    counts.set(next.to, countOf(next.to) - 1).set(to, countOf(to) + 1);
    next.to = to;
  }
  const keeping = snapshot.speakers.filter((lease) => readNftablesReport(lease).working.includes("keepConnections"));
  const keeps = (name: string): boolean => keeping.some(({ node }) => node === name);
  return {
    moves: assignments.flatMap(({ vip, from, to }) =>
      from === to ? [] : [{ vip, from, to, keepsConnections: keeps(from) && keeps(to) }],
    ),
    counts: [...counts].sort(([left], [right]) => (left < right ? -1 : 1)),
  };
}

function listAssignments(snapshot: Snapshot): readonly Assignment[] {
  const [nodes, byService] = [listNodesWithSpeakers(snapshot), endpointsByService(snapshot)];
  return snapshot.vips.flatMap((vip) => {
    const [ip, from] = [parseIp(vip.address), announcingHolder(vip)?.node];
    if (!ip.ok || from === undefined || !usesLayer2(vip)) return [];
    const endpoints = addressEndpoints(vip, ip.value.family, byService);
    const { ordered } = rankCandidates({ address: vip.address, ip: ip.value, l2: vip.l2, endpoints }, nodes);
    const targets = ordered.filter((candidate) => isEquallyGood(candidate, ordered[0])).map(({ node }) => node);
    return [{ vip, from, to: from, targets }];
  });
}

/** An even spread is no reason to use an unhealthy, drained or less preferred node. */
function isEquallyGood({ demoted, lastResort, preference }: Candidate, best: Candidate | undefined): boolean {
  return !demoted && lastResort === best?.lastResort && preference === best.preference;
}
