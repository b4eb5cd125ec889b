/** Tests whether Service addresses are reachable from this machine. */

import { connect } from "node:net";
import type { KubeApi } from "../../lib/kube/api.ts";
import { readBackends, unlessForbidden } from "../cluster/read.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { relatedServices } from "../cluster/subject.ts";
import { isRoutedOnly, type NodeAddress } from "../explain/next-steps.ts";
import { type Attempt, entryPointOf, type Target, type TestedTarget } from "./causes.ts";
import { CONNECTIONS_PER_SERVICE, type ConnectionFinding, chooseTargets, describeConnections } from "./connections.ts";
import { skipped } from "./finding.ts";

/** Linux reports an unanswered ARP request after 3 s, and that error says more than a timeout. */
const TIMEOUT_MS = 4_000;

const ATTEMPTS_BY_ERROR: Readonly<Record<string, Attempt>> = {
  ECONNREFUSED: { outcome: "refused", text: "connection refused" },
  ENETUNREACH: { outcome: "no-route", text: "no route to that network" },
  EHOSTUNREACH: { outcome: "failed", text: "no route to host: no ARP or NDP reply, or rejected by a firewall" },
};

const ROUTED_ATTEMPTS_BY_ERROR: typeof ATTEMPTS_BY_ERROR = {
  ...ATTEMPTS_BY_ERROR,
  EHOSTUNREACH: { outcome: "failed", text: "no route to host" },
};

/**
 * Connects to a sample of the Services that have an address from Berth, and diagnoses the failures.
 * @param dataPlaneHints Settings of the cluster's CNI that can block an address.
 */
export async function checkReachability(
  api: KubeApi,
  snapshot: Snapshot,
  dataPlaneHints: readonly string[],
): Promise<readonly ConnectionFinding[]> {
  const { targets, omissions } = chooseTargets(snapshot);
  const services = new Set(targets.flatMap(({ service }) => relatedServices(snapshot, { service })));
  const backends = await unlessForbidden(readBackends(api, [...services]));
  const withBackends = { ...snapshot, ...backends };
  const tested = await Promise.all(targets.map((target) => testTarget(withBackends, target)));
  const isNodeAddress = (ip: string | undefined): boolean =>
    snapshot.nodes.some(({ addresses }) => addresses.some(({ address }) => address === ip));
  const isInCluster = tested.some(
    ({ attempt }) => process.env["KUBERNETES_SERVICE_HOST"] || isNodeAddress(attempt.source),
  );
  const untested = snapshot.vips.some(({ bgp }) => bgp !== undefined) ? "The announcements" : "ARP and NDP";
  const message = `${untested} were not tested: connections from a node or pod bypass them. Run doctor on a machine outside the cluster`;
  return [
    ...describeConnections(withBackends, tested, dataPlaneHints, backends !== undefined),
    ...(isInCluster ? [skipped(message)] : []),
    ...omissions,
  ];
}

async function testTarget(snapshot: Snapshot, target: Target): Promise<TestedTarget> {
  const { port, nodePort } = target.port;
  const entry = entryPointOf(snapshot, target);
  const attemptAddress = () =>
    attemptConnection(target.address, port, isRoutedOnly(entry) ? ROUTED_ATTEMPTS_BY_ERROR : ATTEMPTS_BY_ERROR);
  const others = Array.from({ length: CONNECTIONS_PER_SERVICE - 1 }, attemptAddress);
  const attempts = await Promise.all([attemptAddress(), ...others]);
  const failures = attempts.filter(({ outcome }) => outcome !== "connected");
  const [attempt, accepted] = [failures[0] ?? attempts[0], attempts.length - failures.length];
  const { holder, standby } = entry;
  if (accepted > 0 || nodePort === undefined || holder?.ip === undefined) return { ...target, attempt, accepted };
  const attemptNodePort = (node?: NodeAddress) =>
    node?.ip === undefined ? undefined : attemptConnection(node.ip, nodePort);
  const [viaHolder, viaStandby] = await Promise.all([attemptNodePort(holder), attemptNodePort(standby)]);
  return { ...target, attempt, viaHolder, viaStandby };
}

function attemptConnection(host: string, port: number, attemptsByError = ATTEMPTS_BY_ERROR): Promise<Attempt> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: TIMEOUT_MS });
    const end = (attempt: Attempt): void => {
      resolve({ ...attempt, source: socket.localAddress });
      socket.destroy();
    };
    socket.on("connect", () => end({ outcome: "connected", text: "connected" }));
    socket.on("timeout", () => end({ outcome: "timed-out", text: `timed out after ${TIMEOUT_MS / 1_000} s` }));
    socket.on("error", ({ code = "", message }: NodeJS.ErrnoException) =>
      end(attemptsByError[code] ?? { outcome: "failed", text: message }),
    );
  });
}
