/** The interface of the BGP engine: sessions and routes in, state out. The engine knows nothing about Kubernetes. */
import type { Family } from "../../lib/address/ip.ts";
import type { RouteAttributes } from "../../lib/model/bgp/attributes.ts";
import type { BfdTimers } from "../../lib/model/bgp/peer.ts";
import type { SessionReport } from "../../lib/model/bgp/report.ts";

export interface SessionConfig {
  /** The name of the BGPPeer. With `address`, it identifies the session. */
  readonly peer: string;
  /** The router's IP address. A link-local one has a zone, as in "fe80::1%eth0". */
  readonly address: string;
  readonly port: number;
  readonly asn: number;
  readonly localAsn: number;
  readonly holdSeconds: number;
  /** 0 disables graceful restart. */
  readonly restartSeconds: number;
  /** The TCP MD5 password (RFC 2385), with one character for each byte. Never log it. */
  readonly password?: string | undefined;
  /** The interface whose address is the source of the connection. */
  readonly sourceInterface?: string | undefined;
}

export const sessionKey = ({ peer, address }: Pick<SessionConfig, "peer" | "address">): string => `${peer}/${address}`;

/** Whether an established session must be closed for the change. New timers can wait for the next connection. */
export function needsReset(before: SessionConfig, after: SessionConfig): boolean {
  const fields = ["port", "asn", "localAsn", "password", "sourceInterface"] as const;
  return fields.some((field) => before[field] !== after[field]);
}

/** By prefix in canonical form, such as "10.0.0.0/24". A host route has no length: "10.0.0.1". */
export type Routes = ReadonlyMap<string, RouteAttributes>;

export interface DesiredSession {
  readonly config: SessionConfig;
  readonly routes: Routes;
  /** A change does not reset the session. */
  readonly bfd?: BfdTimers | undefined;
  /** The previous process had this session until the hand-over. Only the first `configure` reads it. */
  readonly isHandedOver?: boolean;
}

export interface SessionStatus extends SessionReport {
  /** The prefixes that have been sent to the router and not withdrawn. Empty unless the session is established. */
  readonly announced: ReadonlySet<string>;
  /** The session is established, and has sent its initial routes. */
  readonly hasSentRoutes?: boolean;
  /** While the session is established: the parts of `message`, by the family whose routes it cannot carry. */
  readonly familyWarnings?: ReadonlyMap<Family, string>;
}

/** Removes the warnings about a family that another session with the same BGPPeer carries. */
export function withoutCoveredWarnings(session: SessionStatus, all: readonly SessionStatus[]): SessionStatus {
  const { familyWarnings, ...status } = session;
  if (familyWarnings === undefined) return session;
  const isCarried = (family: Family) =>
    all.some((other) => other.peer === session.peer && other.familyWarnings?.has(family) === false);
  const messages = [...familyWarnings].flatMap(([family, message]) => (isCarried(family) ? [] : message));
  return { ...status, message: messages.join("; ") };
}

export interface BgpEngine {
  /**
   * Opens, closes and updates sessions to match the list. Routes change by UPDATE alone. The first call must contain all
   * routes, because each new session ends its initial routes with End-of-RIB.
   */
  configure(sessions: readonly DesiredSession[]): void;
  /**
   * Closes all sessions, and resolves within a second. With "withdraw", the routers drop this node's routes at once. With
   * "restart", routers that support graceful restart keep them for the next process, and the others drop them.
   */
  stop(mode: "withdraw" | "restart"): Promise<void>;
}
