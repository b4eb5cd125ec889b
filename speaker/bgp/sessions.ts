/** Works out from the BGPPeers which sessions this node opens. */
import { formatIp, parseIp } from "../../lib/address/ip.ts";
import type { BGPPeer } from "../../lib/model/bgp/peer.ts";
import type { SessionReport } from "../../lib/model/bgp/report.ts";
import type { SessionConfig } from "./engine.ts";
import type { PasswordState } from "./passwords.ts";

/** The result of router discovery on one interface. */
export interface LinkRouters {
  /** Link-local, with the zone. */
  readonly addresses: readonly string[];
  /** "unusable" if the interface is missing or down, or has no link-local address. */
  readonly state: "searching" | "searched" | "unusable";
}

interface SessionInputs {
  /** Those that select this node, sorted by name. If several name the same router, the first gets the session. */
  readonly peers: readonly BGPPeer[];
  /** The node's default gateways, for BGPPeers without addresses. */
  readonly gateways: readonly string[];
  /** By interface name, for unnumbered BGPPeers. */
  readonly links: ReadonlyMap<string, LinkRouters>;
  /** By the name of the BGPPeer, for each that has a passwordSecret. */
  readonly passwords: ReadonlyMap<string, PasswordState>;
}

export interface SessionPlan {
  readonly configs: readonly SessionConfig[];
  /** The sessions that a BGPPeer asks for but that this node cannot open. */
  readonly impossible: readonly SessionReport[];
  /** By the name of the BGPPeer: a problem that does not stop its sessions. */
  readonly warnings: ReadonlyMap<string, string>;
}

export function planSessions({ peers, gateways, links, passwords }: SessionInputs): SessionPlan {
  const configs: SessionConfig[] = [];
  const impossible: SessionReport[] = [];
  const warnings = new Map<string, string>();
  for (const { meta, addresses, interfaceName, ...spec } of peers) {
    const { port, asn, localAsn, holdSeconds, restartSeconds, sourceInterface } = spec;
    const peer = meta.name;
    const reportImpossible = (address: string, reason: string, message: string) =>
      impossible.push({ peer, address, isEstablished: false, reason, message });
    const { password, problem } = passwords.get(peer) ?? {};
    if (password !== undefined && problem !== undefined && problem.reason !== "Connecting")
      warnings.set(peer, `the speaker uses the last known password until it restarts, because ${problem.message}`);
    const link = links.get(interfaceName ?? "");
    const routers = new Set(link?.addresses ?? (addresses.length > 0 ? addresses.map(canonicalAddress) : gateways));
    if (routers.size === 0)
      impossible.push({ peer, address: "", isEstablished: false, ...explainNoRouter(interfaceName, link) });
    for (const address of routers) {
      // A router accepts one session from each address, so two would keep resetting each other.
      const first = configs.find((other) => other.address === address && other.port === port);
      if (first !== undefined) {
        const remedy = "Delete one of them, or let them select different nodes";
        reportImpossible(address, "DuplicatePeer", `BGPPeer ${first.peer} has the same router. ${remedy}`);
      } else if (problem !== undefined && password === undefined)
        reportImpossible(address, problem.reason, problem.message);
      else configs.push({ peer, address, port, asn, localAsn, holdSeconds, restartSeconds, password, sourceInterface });
    }
  }
  return { configs, impossible, warnings };
}

/** The engine's sessions with the plan's warnings, followed by those that cannot be opened. */
export function reportSessions(plan: SessionPlan, sessions: readonly SessionReport[]): readonly SessionReport[] {
  const withWarning = (session: SessionReport) => {
    const messages = [session.message, plan.warnings.get(session.peer) ?? ""];
    return { ...session, message: messages.filter((text) => text !== "").join("; ") };
  };
  return [...sessions.map(withWarning), ...plan.impossible];
}

/** Describes the first BGPPeer that has an established session in `running`, but none in the plan. */
export function describeLostPeer(plan: SessionPlan, running: readonly SessionReport[]): string | undefined {
  const lost = plan.impossible.find(
    ({ peer }) =>
      running.some((session) => session.peer === peer && session.isEstablished) &&
      !plan.configs.some((config) => config.peer === peer),
  );
  return lost && `the running speaker has a session with BGPPeer ${lost.peer}, but this one cannot: ${lost.message}`;
}

function explainNoRouter(name: string | undefined, link: LinkRouters | undefined): { reason: string; message: string } {
  if (link === undefined)
    return { reason: "NoGateway", message: "the node has no default gateway. Set spec.addresses" };
  if (link.state === "searching")
    return { reason: "Connecting", message: `the node is looking for a router on ${name}` };
  if (link.state === "searched") {
    const remedy = "Enable IPv6 router advertisements on the router's port";
    return { reason: "NoRouter", message: `the node receives no router advertisement on ${name}. ${remedy}` };
  }
  const problem = "is missing or down, or has no IPv6 link-local address";
  return {
    reason: "NoInterface",
    message: `the node's interface ${name} ${problem}. Check it, or correct spec.interface`,
  };
}

function canonicalAddress(text: string): string {
  const ip = parseIp(text);
  return ip.ok ? formatIp(ip.value) : text;
}
