/** Decides which speakers the pools need in the layer 2 group (see lib/model/layer2-group.ts). */
import { usesLayer2 } from "../../lib/model/bgp/rules.ts";
import { LAYER2_NODES_MAX } from "../../lib/model/layer2-group.ts";
import type { Labels } from "../../lib/model/meta.ts";
import { type L2Rules, matchesSelector } from "../../lib/model/selector.ts";
import { parseInterfaces } from "../../lib/model/speaker-interface.ts";

export interface GroupCandidate {
  readonly node: string;
  /** The Node's labels. */
  readonly labels: Labels;
  /** The speaker renews its Lease and is not shutting down. */
  readonly isLive: boolean;
  /** This leader has yet to see a renewal, so a speaker that counts as live may have been dead for days. */
  readonly isUnconfirmed: boolean;
  /** The Lease already has the annotation that lets the speaker leave. */
  readonly mayLeave: boolean;
  /** No speaker that knows about the group has written this Lease. */
  readonly isOlderVersion: boolean;
  /** The Lease's interfaces annotation. */
  readonly interfacesJson: string;
}

/** Returns the names of the nodes. `speakers` must be sorted by node. */
export function planLayer2Group(
  pools: readonly { readonly l2: L2Rules }[],
  speakers: readonly GroupCandidate[],
): ReadonlySet<string> {
  // The first pool usually selects every node. If they had to join, the fastest would get all the pending Services.
  if (pools.length === 0 && speakers.length <= LAYER2_NODES_MAX) return new Set(speakers.map(({ node }) => node));
  const selections = pools
    .filter(usesLayer2)
    .map(({ l2 }) => speakers.filter(({ labels }) => matchesSelector(l2.nodeSelector, labels)));
  const group = new Set(selections.flat());
  for (const selected of selections) {
    // While it is uncertain which speakers are live, an extra speaker neither joins nor leaves.
    if (!needsExtraSpeaker(selected, ({ isLive, isUnconfirmed }) => isLive && !isUnconfirmed)) continue;
    const extra = chooseExtraSpeaker(selected, speakers, group);
    if (extra !== undefined && (!extra.mayLeave || needsExtraSpeaker(selected, ({ isLive }) => isLive)))
      group.add(extra);
  }
  // An older speaker relies on every other speaker to probe the holders, so none may leave while one is running.
  if (selections.length > 0 && speakers.some(({ isLive, isOlderVersion }) => isLive && isOlderVersion))
    for (const speaker of speakers) if (!speaker.mayLeave) group.add(speaker);
  return new Set([...group].map(({ node }) => node));
}

/**
 * Without a live selected speaker, another one must report why the pool's addresses are not announced. And two speakers
 * need a third as a witness, or a failover between them waits for a missed Lease renewal.
 */
function needsExtraSpeaker(selected: readonly GroupCandidate[], isLive: (speaker: GroupCandidate) => boolean): boolean {
  const liveCount = selected.filter(isLive).length;
  return liveCount === 0 || (selected.length > 1 && liveCount < 3);
}

/** Prefers a live speaker on the same networks, and among those one that is in the group anyway. */
function chooseExtraSpeaker(
  selected: readonly GroupCandidate[],
  speakers: readonly GroupCandidate[],
  group: ReadonlySet<GroupCandidate>,
): GroupCandidate | undefined {
  const [first = [], ...rest] = selected.map(subnetsOf);
  const common = first.filter((subnet) => rest.every((subnets) => subnets.includes(subnet)));
  const rank = (speaker: GroupCandidate) => (!speaker.isLive ? 3 : group.has(speaker) ? 0 : speaker.mayLeave ? 2 : 1);
  const others = speakers.filter((speaker) => !selected.includes(speaker)).sort((a, b) => rank(a) - rank(b));
  const isNeighbour = (speaker: GroupCandidate) => new Set(subnetsOf(speaker)).isSupersetOf(new Set(common));
  return others.find((speaker) => speaker.isLive && isNeighbour(speaker)) ?? others[0];
}

function subnetsOf({ interfacesJson }: GroupCandidate): readonly string[] {
  return parseInterfaces(interfacesJson).flatMap(({ subnets }) => subnets);
}
