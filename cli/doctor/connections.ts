/**
 * Chooses the Services to which `doctor` connects, and reports the results. `doctor` connects to the first address and
 * TCP port of each Service, and after a failure to its NodePort on up to two nodes.
 *
 * A completed handshake does not show who replied. A control connection to an unused port would not either, because
 * many transparent proxies intercept only ports 80 and 443. So `doctor` notices such a proxy only if an address that no
 * node announces accepts a connection.
 */

import { ASSIGNED_CONDITION } from "../../controller/ipam/allocation/published.ts";
import { bgpNodesOf, listBgpReports } from "../../controller/view/bgp.ts";
import { listRunningSpeakers } from "../../controller/view/view.ts";
import { announcementMode, usesLayer2 } from "../../lib/model/bgp/rules.ts";
import { serviceKey } from "../../lib/model/service.ts";
import type { ServiceDetails } from "../cluster/service-details.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { announcingHolder } from "../explain/holder.ts";
import { formatList } from "../output/text.ts";
import {
  type Cause,
  causeInCluster,
  causeInSpec,
  causeKey,
  causeOfPartialFailure,
  causeOnNetwork,
  gotReply,
  type Target,
  type TestedTarget,
} from "./causes.ts";
import { type AffectedAddress, type Finding, failure, skipped, warning } from "./finding.ts";

/** A small sample is enough, because a network fault that blocks one address usually blocks the others too. */
export const MAX_SERVICES_TESTED = 5;
/** If one of two pods is unreachable, all of them reach the same pod in 1 run of 128. */
export const CONNECTIONS_PER_SERVICE = 8;

const UNANNOUNCED_NOTE =
  "no node is known to announce the address. A transparent proxy, another host or this machine's own kube-proxy may have accepted it, so test from another client";
const DOUBT_NOTE = "which proves little, because an address that is not announced did too";

export interface ConnectionFinding extends Finding {
  readonly failed?: FailedConnection;
}

interface FailedConnection {
  readonly cause: Cause;
  readonly isPartial: boolean;
  readonly affected: Required<AffectedAddress>;
}

/** Chooses the first address and TCP port of the first few Services. The findings say what is left out. */
export function chooseTargets({ services }: Snapshot): {
  readonly targets: readonly Target[];
  readonly omissions: readonly Finding[];
} {
  const assigned = services.filter(
    ({ conditions, ingress }) => conditions.some(({ type }) => type === ASSIGNED_CONDITION) && ingress[0]?.ip,
  );
  const candidates = assigned.flatMap((service) => {
    const port = service.ports.find(({ protocol }) => protocol === "TCP");
    return port === undefined ? [] : [{ service, address: service.ingress[0]?.ip ?? "", port }];
  });
  const targets = candidates.slice(0, MAX_SERVICES_TESTED);
  const omit = (what: string, omitted: readonly ServiceDetails[], reason: string): readonly Finding[] => {
    const names = formatList(omitted.map(({ meta }) => serviceKey(meta)));
    return omitted.length === 0 ? [] : [skipped(`Did not connect to ${what}${names}: ${reason}`)];
  };
  const withTcp = candidates.map(({ service }) => service);
  const partlyTested = withTcp
    .slice(0, targets.length)
    .filter(({ ports, ingress }) => ports.length > 1 || ingress.length > 1);
  const omissions = [
    ...omit("the other ports and addresses of ", partlyTested, "doctor tests one of each"),
    ...omit("", withTcp.slice(targets.length), `doctor tests only ${MAX_SERVICES_TESTED} Services`),
    ...omit("", [...new Set(assigned).difference(new Set(withTcp))], "doctor cannot test UDP or SCTP"),
  ];
  return { targets, omissions };
}

/**
 * Returns one finding per target.
 * @param dataPlaneHints Settings of the cluster's CNI that can block an address.
 * @param hasBackends Whether the snapshot includes the targets' EndpointSlices.
 */
export function describeConnections(
  snapshot: Snapshot,
  tested: readonly TestedTarget[],
  dataPlaneHints: readonly string[],
  hasBackends: boolean,
): readonly ConnectionFinding[] {
  const reachesCluster = tested.some(
    ({ attempt, accepted = 0, viaHolder, viaStandby }) =>
      accepted > 0 || [attempt, viaHolder, viaStandby].some(gotReply),
  );
  const unannounced = tested.filter(
    ({ attempt, address }) => attempt.outcome === "connected" && !mayBeAnnounced(snapshot, address),
  );
  return tested.map((target) => {
    const { service, address, port, attempt, accepted = 0 } = target;
    const subject = `${serviceKey(service.meta)}: ${address} port ${port.port}`;
    if (attempt.outcome === "connected") {
      const message = `${subject} accepted a connection from this machine`;
      if (unannounced.includes(target)) return warning(`${message}, but ${UNANNOUNCED_NOTE}`);
      return unannounced.length === 0 ? { isGood: true, message } : skipped(`${message}, ${DOUBT_NOTE}`);
    }
    const cause =
      (hasBackends ? causeInCluster(snapshot, target) : undefined) ??
      causeOfPartialFailure(snapshot, target) ??
      causeInSpec(snapshot, target) ??
      causeOnNetwork(snapshot, target, reachesCluster, dataPlaneHints);
    const isPartial = accepted > 0;
    const share = `${CONNECTIONS_PER_SERVICE - accepted} of ${CONNECTIONS_PER_SERVICE} connections failed: `;
    const result = `${isPartial ? share : ""}${attempt.text}`;
    const message = `${subject} is ${isPartial ? "only partly" : "not"} reachable from this machine (${result}). ${cause.text}`;
    const affected = { address, services: serviceKey(service.meta), connection: `port ${port.port}: ${result}` };
    return { isGood: false, message, failed: { cause, isPartial, affected } };
  });
}

/**
 * Appends the connections' findings so that each cause has one. A failed connection goes under the problem that was
 * already reported for its address, or else shares a finding with those that failed in the same way.
 */
export function addConnections(
  reported: readonly Finding[],
  connections: readonly ConnectionFinding[],
): readonly Finding[] {
  const failures = connections.flatMap(({ failed }) => failed ?? []);
  const explained = new Set<FailedConnection>();
  const annotate = (entry: AffectedAddress, problem: string): AffectedAddress => {
    const own = failures.filter((failed) => explains(problem, entry, failed));
    for (const failed of own) explained.add(failed);
    const texts = own.map(({ affected, cause }) =>
      // A cause in the ports or endpoints says more than the VirtualIP's condition.
      cause.type === "traffic" && !problem.includes(cause.text)
        ? `${affected.connection}. ${cause.text}`
        : affected.connection,
    );
    return own.length === 0 ? entry : { ...entry, connection: texts.join("; ") };
  };
  const annotated = reported.map((finding) => {
    const { cause = "", affected } = finding;
    return affected === undefined ? finding : { ...finding, affected: affected.map((entry) => annotate(entry, cause)) };
  });
  const keyOf = ({ cause, isPartial }: FailedConnection): string => `${isPartial} ${causeKey(cause)}`;
  const groups = Map.groupBy(
    failures.filter((failed) => !explained.has(failed)),
    keyOf,
  );
  return [
    ...annotated,
    ...connections.flatMap(({ failed, ...finding }) => {
      if (failed === undefined) return finding;
      const group = groups.get(keyOf(failed));
      if (group?.[0] !== failed) return [];
      if (group.length === 1) return finding;
      return failure(
        `${failed.isPartial ? "Only partly" : "Not"} reachable from this machine. ${failed.cause.text}`,
        group.map(({ affected }) => affected),
      );
    }),
  ];
}

/** A problem such as an address outside its pool does not explain a failed connection, so it takes a known fault. */
function explains(problem: string, entry: AffectedAddress, { affected, cause }: FailedConnection): boolean {
  const isKnownFault = cause.type === "traffic" || cause.type === "announcement";
  if (!isKnownFault || !entry.services.split(",").includes(affected.services)) return false;
  return entry.address === "" ? problem.includes(cause.text) : entry.address === affected.address;
}

/** Whether a running speaker announces the address, or its pool leaves that to another program. */
function mayBeAnnounced(snapshot: Snapshot, address: string): boolean {
  const vip = snapshot.vips.find((other) => other.address === address);
  if (vip === undefined) return false;
  if (announcementMode(vip) === "external" || bgpNodesOf(listBgpReports(snapshot), vip).length > 0) return true;
  const holder = usesLayer2(vip) ? announcingHolder(vip) : undefined;
  return listRunningSpeakers(snapshot).some(({ node }) => node === holder?.node);
}
