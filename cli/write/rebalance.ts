/** Runs `kubectl berth rebalance`: moves the addresses one at a time, as `kubectl berth move` does. */
import { usesLayer2 } from "../../lib/model/bgp/rules.ts";
import { joinWithLimit } from "../../lib/model/text.ts";
import { usedByText } from "../../lib/model/virtual-ip.ts";
import { observeCluster } from "../cluster/dead-nodes.ts";
import { readSlices } from "../cluster/read.ts";
import { MAX_NODES_LISTED } from "../output/text.ts";
import { DRY_RUN_SUFFIXES, type PrintLine, servicesUsing } from "./commands.ts";
import { type Move, planRebalance } from "./rebalance-plan.ts";
import { moveTo, type WriteSession } from "./speaker-requests.ts";

/** Throws at the first move that fails. The earlier ones stay, so the command can be run again. */
export async function rebalance(session: WriteSession, printLine: PrintLine): Promise<void> {
  const cluster = await observeCluster(session);
  const slices = await readSlices(session.api, servicesUsing(cluster, cluster.vips.filter(usesLayer2)));
  const { moves, counts } = planRebalance({ ...cluster, slices });
  if (counts.length === 0) return printLine("Nothing to move: no node announces a layer 2 address");
  const suffix = DRY_RUN_SUFFIXES[session.dryRun];
  printLine(
    moves.length === 0
      ? "Nothing to move: the addresses are spread evenly over their eligible nodes"
      : describeEffect(moves),
  );
  for (const { vip, from, to } of moves) {
    await moveTo(session, vip, to);
    printLine(`${vip.address} (${usedByText(vip.services)}): ${from} → ${to}${suffix}`);
  }
  const spread = joinWithLimit(
    counts.map(([node, count]) => `${node} ${count}`),
    MAX_NODES_LISTED,
  );
  printLine(`Addresses per node: ${spread}${moves.length === 0 ? "" : suffix}`);
}

function describeEffect(moves: readonly Move[]): string {
  const resetting = moves.filter((move) => !move.keepsConnections).map(({ vip }) => vip.address);
  if (resetting.length === 0) return "Open TCP connections survive these moves. UDP flows may reach another pod";
  return `Moving ${joinWithLimit(resetting, MAX_NODES_LISTED)} resets open connections, because speaker.keepConnections is off or does not work on the nodes involved`;
}
