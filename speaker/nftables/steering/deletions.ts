/** Decides which conntrack entries steering deletes. */
import type { AvoidedNode, AvoidedNodes } from "../../avoided-nodes.ts";
import type { ConntrackEntry } from "../../sockets/conntrack-messages.ts";
import { type AffectedPort, portKey } from "./plan.ts";

/**
 * Which conntrack entries are deleted. Deleting an unanswered one only makes the next packet choose a pod again. An
 * answered UDP flow moves to another pod, and an open TCP connection is reset.
 */
const DELETED_KINDS: Readonly<Record<AvoidedNode["state"], readonly ("unanswered" | "udp" | "open")[]>> = {
  suspected: ["unanswered"],
  dead: ["unanswered", "udp"],
  confirmed: ["unanswered", "udp", "open"],
  "long-dead": ["unanswered", "udp", "open"],
  restarted: [],
};

function deletedKinds({ kind }: AffectedPort, state: AvoidedNode["state"] = "restarted") {
  return DELETED_KINDS[kind === "cluster-ip" && state === "confirmed" ? "dead" : state];
}

/** Only an ingress's connections to a pod IP may be deleted, so those keys start with the source. */
function keyPrefixes(port: AffectedPort): readonly string[] {
  return port.kind === "pod-ip" ? (port.sources ?? []).map((source) => `${source} ${portKey(port)}`) : [portKey(port)];
}

/** In a deletion key, separates the port from the IPs of its live pods. */
const UNLESS_TO = " unanswered unless to ";

/**
 * The conntrack entries to delete, as keys for `matchDeletions`. While a port has a ready pod on an avoided node, that
 * includes every unanswered entry that leads to no live pod. After a power cut, such entries lead to the old IPs of the
 * other nodes' pods or predate kube-proxy's rules, and each blocks a client's source port for two minutes.
 */
export function planDeletions(ports: readonly AffectedPort[], deadNodes: AvoidedNodes): ReadonlySet<string> {
  const toDeadPods = ports.flatMap((port) =>
    port.dead.flatMap(({ ip, node }) =>
      deletedKinds(port, deadNodes.get(node)?.state).flatMap((kind) =>
        keyPrefixes(port).map((prefix) => `${prefix} ${ip} ${kind}`),
      ),
    ),
  );
  const stale = ports
    .filter(({ kind, dead }) => kind !== "pod-ip" && dead.some(({ isReady }) => isReady))
    .map((port) => `${portKey(port)}${UNLESS_TO}${port.live.map(({ ip }) => ip).join()}`);
  return new Set([...toDeadPods, ...stale]);
}

/**
 * The deletions that need no repeating once `planned` has been carried out. A node that does not monitor the dead one
 * loses and regains its confirmation every few seconds, and must not read all conntrack entries each time.
 */
export function rememberDeletions(done: ReadonlySet<string>, planned: ReadonlySet<string>): ReadonlySet<string> {
  return planned.union(new Set(done.values().filter((key) => planned.has(key.replace(/open$/, "udp")))));
}

export function matchDeletions(deletions: ReadonlySet<string>): (entry: ConntrackEntry) => boolean {
  const liveIps = new Map(
    [...deletions].map((key) => key.split(UNLESS_TO)).map(([port, ips]) => [port, ips?.split(",")]),
  );
  return (entry) => {
    const key = `${portKey(entry)} ${entry.translatedTo}`;
    const isListed = (kind: string) =>
      deletions.has(`${key} ${kind}`) || deletions.has(`${entry.source} ${key} ${kind}`);
    if (entry.hasSeenReply) return isListed(entry.protocol === "tcp" ? "open" : "udp");
    return isListed("unanswered") || liveIps.get(portKey(entry))?.includes(entry.translatedTo) === false;
  };
}
