/** The checks of `kubectl berth doctor` for the speakers, based on their Leases. */

import { listRunningSpeakers } from "../../controller/view/view.ts";
import { usesLayer2 } from "../../lib/model/bgp/rules.ts";
import { isInLayer2, LAYER2_NODES_MAX } from "../../lib/model/layer2-group.ts";
import { readNftablesReport } from "../../lib/model/nftables-report.ts";
import { readProxyState, type SpeakerLease } from "../../lib/model/speaker-lease.ts";
import { readSteeringReport } from "../../lib/model/steering.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { KUBE_PROXY_NOT_READY } from "../explain/holder.ts";
import { formatList, MAX_NODES_LISTED } from "../output/text.ts";
import { type Finding, skipped, warning } from "./finding.ts";

/**
 * Reports the node problems that each speaker publishes. Nodes with the same problem share a line, and in a
 * large cluster so do the others.
 */
export function checkSpeakers(snapshot: Snapshot): readonly Finding[] {
  const running = new Set(listRunningSpeakers(snapshot));
  const bgpOnly = new Set(snapshot.vips.filter((vip) => !usesLayer2(vip)).map(({ address }) => address));
  const results = snapshot.speakers.map((lease) => ({
    node: lease.node,
    problems: running.has(lease) ? listProblems(lease, bgpOnly).join("; ") : undefined,
  }));
  const groups = Map.groupBy(results, ({ node, problems }) =>
    problems || results.length > MAX_NODES_LISTED ? problems : node,
  );
  return [...groups.values()].map((group) => {
    const problems = group[0]?.problems;
    const names = formatList(group.map(({ node }) => node));
    const [subject, unchecked, healthy] =
      group.length === 1
        ? [`Node ${names}`, "was not checked: its speaker is not reporting", "the speaker reports no problems"]
        : [`Nodes ${names}`, "were not checked: their speakers are not reporting", "the speakers report no problems"];
    if (problems === undefined) return skipped(`${subject} ${unchecked}`);
    return { isGood: problems === "", message: `${subject}: ${problems || healthy}` };
  });
}

export function checkLayer2GroupSize(snapshot: Snapshot): readonly Finding[] {
  const size = listRunningSpeakers(snapshot).filter(isInLayer2).length;
  if (size <= LAYER2_NODES_MAX) return [];
  const pools = snapshot.pools.filter(usesLayer2).map(({ meta }) => meta.name);
  const remedy =
    pools.length === 0
      ? "No IPPool uses layer 2, so check that the controller and all speakers are running and up to date"
      : `Select a few dozen nodes with spec.l2.nodeSelector in each layer 2 IPPool (${formatList(pools)}), or use BGP`;
  const problem = `${size} speakers take part in layer 2, but Berth is tested with at most ${LAYER2_NODES_MAX}. Their API traffic grows with the square of their number`;
  return [warning(`${problem}. ${remedy}`)];
}

/** @param bgpOnly The addresses that are not announced in layer 2. */
function listProblems(lease: SpeakerLease, bgpOnly: ReadonlySet<string>): readonly string[] {
  const { connectivity, kernelOwnedAddresses, uplinkLost } = lease.nodeInfo;
  // A speaker outside layer 2 does not probe other nodes, so it cannot tell whether they still reply.
  const isolated = isInLayer2(lease) ? Object.keys(connectivity).filter((name) => !connectivity[name]) : [];
  // The node's kernel replies to ARP and NDP for these addresses even if another node announces them.
  const kernelOwned = kernelOwnedAddresses.filter((address) => !bgpOnly.has(address));
  const steeringProblem = readSteeringReport(lease)?.problem ?? "";
  return [
    ...(readProxyState(lease) === "not-ready" ? [KUBE_PROXY_NOT_READY] : []),
    ...(isolated.length === 0
      ? []
      : [`no traffic received on ${isolated.join(", ")} (check the cable and the switch port)`]),
    ...(uplinkLost.length === 0 ? [] : [`the gateway on ${uplinkLost.join(", ")} is not responding`]),
    ...(kernelOwned.length === 0
      ? []
      : [
          `the kernel replies to ARP or NDP for ${formatList(kernelOwned)} (to find the interface, run on the node: ip -br address)`,
        ]),
    ...readNftablesReport(lease).problems,
    ...(steeringProblem === "" ? [] : [steeringProblem]),
  ];
}
