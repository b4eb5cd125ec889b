/** What `kubectl berth doctor` says about avoidDeadNodes. `checkSpeakers` reports why it does not work on a node. */

import { listRunningSpeakers } from "../../controller/view/view.ts";
import { usesLayer2 } from "../../lib/model/bgp/rules.ts";
import { isProxyUnseen } from "../../lib/model/speaker-lease.ts";
import { readSteeringReport } from "../../lib/model/steering.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { formatList } from "../output/text.ts";
import { type Finding, skipped } from "./finding.ts";

const RECOMMENDATION =
  "To keep new connections away from a dead node's pods, turn on avoidDeadNodes with the Helm value speaker.avoidDeadNodes=true or the manifest deploy/recommended/berth.yaml";

/** @param hasOtherDataPlane Whether anything suggests that kube-proxy is bypassed, or uses IPVS. */
export function checkSteering(snapshot: Snapshot, hasOtherDataPlane: boolean): readonly Finding[] {
  const running = listRunningSpeakers(snapshot);
  // A released Lease has no instance.
  const speakers = snapshot.speakers.filter(({ instance }) => instance !== "");
  if (speakers.every((lease) => readSteeringReport(lease) === undefined)) {
    const hasKubeProxy = running.length > 0 && !running.some(isProxyUnseen) && !hasOtherDataPlane;
    const wouldHelp = hasKubeProxy && snapshot.nodes.length > 1 && snapshot.pools.some(usesLayer2);
    return wouldHelp ? [{ isGood: true, isRecommendation: true, message: RECOMMENDATION }] : [];
  }
  const reports = new Map(running.map((lease) => [lease.node, readSteeringReport(lease)]));
  const notWorking = speakers.map(({ node }) => node).filter((node) => reports.get(node)?.isWorking !== true);
  if (notWorking.length === 0) return [{ isGood: true, message: "avoidDeadNodes is on" }];
  const unexplained = notWorking.filter((node) => !reports.get(node)?.problem);
  if (unexplained.length === 0) return [];
  const causes = "the speaker is starting, is not reporting, or has the setting off";
  return [skipped(`avoidDeadNodes was not confirmed on ${formatList(unexplained)}: ${causes}`)];
}
