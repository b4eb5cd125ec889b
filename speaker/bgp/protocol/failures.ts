/**
 * Why a session is down. Every change of a message causes API writes, so a message contains nothing that differs between
 * two attempts, such as a count, a time or a source port.
 */
import type { SessionConfig } from "../engine.ts";
import type { Notification } from "./messages.ts";

export const SESSION_DOWN_REASONS = [
  "Connecting",
  "Unreachable",
  "Refused",
  "NoSourceAddress",
  "RouterHasNoPassword",
  "TimeoutWithPassword",
  "ClosedByRouter",
  "SessionConflict",
  "WrongASN",
  "Notification",
  "HoldTimerExpired",
  "BFDDown",
  "ProtocolError",
] as const;

export interface Failure {
  readonly reason: (typeof SESSION_DOWN_REASONS)[number];
  readonly message: string;
}

const SEE_LOG = "see the router's log";
const CHECK_NEIGHBOUR = "check that the router has this node as an enabled neighbour";

export const CONNECTING: Failure = { reason: "Connecting", message: "the node is connecting to the router" };

export const CLOSED_BY_ROUTER: Failure = {
  reason: "ClosedByRouter",
  message: `the router closed the connection; ${CHECK_NEIGHBOUR}, and is not waiting after an earlier error`,
};

/** Adds the address by which the router must know the node, if the message suggests that it does not. */
export function withSourceAddress<T extends { readonly message: string }>(status: T, source: string): T {
  if (source === "" || !status.message.includes(CHECK_NEIGHBOUR)) return status;
  return { ...status, message: `${status.message}; the node connects from ${source}` };
}

export const SESSION_CONFLICT: Failure = {
  reason: "SessionConflict",
  message:
    "another BGP speaker on this node (Calico, Cilium or a previous load balancer) seems to peer with the router, so Berth backs off; stop it and wait or restart Berth's speaker, or leave BGP to it with bgp.peers: [] in the IPPool and no BGPPeer, or use another address with spec.sourceInterface",
};

export const HOLD_TIMER_EXPIRED: Failure = {
  reason: "HoldTimerExpired",
  message: "the router sent no BGP message in time; check the router and the network path to it",
};

export const BFD_DOWN: Failure = {
  reason: "BFDDown",
  message: "the BFD session failed; check the router and the network path to it, or raise spec.bfd.intervalMs",
};

/**
 * One message covers timeouts and routing errors, because they alternate when a host is down.
 * @param errorCode The socket's error, or undefined if the router closed the connection in the normal way.
 */
export function socketFailure({ port, password }: SessionConfig, errorCode: string | undefined): Failure {
  if (errorCode === undefined || errorCode === "ECONNRESET" || errorCode === "EPIPE") return CLOSED_BY_ROUTER;
  if (errorCode === "ECONNREFUSED") {
    const remedy =
      "check spec.port, and that BGP is enabled on the router and accepts connections, because Berth never listens for the router's";
    return { reason: "Refused", message: `the router refuses connections to TCP port ${port}; ${remedy}` };
  }
  const passwordCheck = password === undefined ? "requires no BGP password" : "has the same BGP password";
  const remedy = `check its address, the route to it and firewalls, and that it ${passwordCheck}`;
  return { reason: "Unreachable", message: `the router does not respond on TCP port ${port}; ${remedy}` };
}

/** For example, the kernel lacks IPv6. */
export function socketSetupFailure(cause: string): Failure {
  if (cause.includes("TCP_MD5SIG): ENOPROTOOPT")) {
    const remedy = "use a kernel with CONFIG_TCP_MD5SIG, or remove spec.passwordSecret and the router's password";
    return { reason: "Unreachable", message: `the node's kernel has no TCP MD5, which a password needs; ${remedy}` };
  }
  return { reason: "Unreachable", message: `the node cannot create the socket: ${cause}` };
}

export function noSourceAddress({ address, sourceInterface }: SessionConfig): Failure {
  const problem = `is missing or down, or has no global IPv${address.includes(":") ? 6 : 4} address`;
  const message = `the node's interface ${sourceInterface} ${problem}; add one, or correct spec.sourceInterface`;
  return { reason: "NoSourceAddress", message };
}

export const SOURCE_ADDRESS_REMOVED: Failure = {
  reason: "Connecting",
  message: "the session's address was removed from spec.sourceInterface, so the node is connecting again",
};

export const ROUTER_HAS_NO_PASSWORD: Failure = {
  reason: "RouterHasNoPassword",
  message:
    "the router accepts this node's connections only without a password; set the password for this neighbour on the router, or remove spec.passwordSecret",
};

export const TIMEOUT_WITH_PASSWORD: Failure = {
  reason: "TimeoutWithPassword",
  message:
    "the router responds neither with nor without the password; check that it has the same password as the Secret, that it is up, and that no firewall blocks BGP",
};

export function wrongAsn({ asn }: SessionConfig, routerAsn: number): Failure {
  return { reason: "WrongASN", message: `the router has AS ${routerAsn}, but spec.asn is ${asn}; correct one of them` };
}

/** @param sent The NOTIFICATION with which the node rejects the router's message. */
export function protocolError(sent: Notification): Failure {
  const remedy = `check that spec.port is the router's BGP port, and ${SEE_LOG}`;
  return { reason: "ProtocolError", message: `the router sent an invalid message: ${nameOf(sent)}; ${remedy}` };
}

export function notificationFailure({ localAsn }: SessionConfig, received: Notification): Failure {
  const key = `${received.code}/${received.subcode}`;
  if (key === "6/7") return SESSION_CONFLICT;
  if (key === "2/2") {
    const message = `the router expects another AS than spec.localASN, which is ${localAsn}; correct one of them`;
    return { reason: "WrongASN", message };
  }
  const text = key === "6/2" || key === "6/4" ? shutdownText(received) : "";
  const cause = `${nameOf(received)}${text === "" ? "" : ` "${text}"`}`;
  return { reason: "Notification", message: `the router ended the session: ${cause}; ${REMEDIES[key] ?? SEE_LOG}` };
}

/** By code, or code and subcode (RFC 4271 section 4.5, RFC 4486, RFC 5492, RFC 9234). */
const NAMES: Readonly<Record<string, string>> = {
  "1": "message header error",
  "2": "OPEN message error",
  "2/1": "unsupported BGP version",
  "2/3": "bad router ID",
  "2/4": "unsupported optional parameter",
  "2/6": "unacceptable hold time",
  "2/7": "unsupported capability",
  "2/11": "role mismatch",
  "3": "UPDATE message error",
  "3/8": "invalid next hop",
  "4": "hold timer expired",
  "5": "unexpected message",
  "6": "cease",
  "6/1": "maximum number of prefixes reached",
  "6/2": "administrative shutdown",
  "6/3": "peer de-configured",
  "6/4": "administrative reset",
  "6/5": "connection rejected",
  "6/6": "configuration change",
  "6/8": "out of resources",
  "6/10": "BFD down",
};

/** FRR 10.3 reports this as 6/0, and 10.7 as 5/0. Neither code is specific to it. */
const CHECK_ROUTER_IPV6 = `FRR sends this if IPv6 unicast is active for this node but the router's interface has no IPv6 address, so add one or deactivate IPv6 unicast; otherwise ${SEE_LOG}`;

const REMEDIES: Readonly<Record<string, string>> = {
  "2/6": "raise spec.holdSeconds to the router's minimum",
  "2/7": "enable IPv4 and IPv6 unicast for this node on the router, or turn off its strict capability check",
  "2/11": "Berth sends no BGP role, so turn off the router's strict role check for this node",
  "4/0": "check the node's load and the network path, or raise spec.holdSeconds",
  "5/0": CHECK_ROUTER_IPV6,
  "6/0": CHECK_ROUTER_IPV6,
  "6/1": "raise the router's prefix limit for this node",
  "6/2": CHECK_NEIGHBOUR,
  "6/3": CHECK_NEIGHBOUR,
  "6/5": CHECK_NEIGHBOUR,
};

function nameOf({ code, subcode }: Notification): string {
  return `${NAMES[`${code}/${subcode}`] ?? NAMES[code] ?? "unknown error"} (code ${code}/${subcode})`;
}

const SHUTDOWN_TEXT_MAX_CHARACTERS = 80;

/** The operator's text (RFC 9003), without control characters, quotes or anything else that could mislead a reader. */
function shutdownText({ data = [] }: Notification): string {
  const bytes = Uint8Array.from(data);
  const text = new TextDecoder().decode(bytes.subarray(1, 1 + (bytes[0] ?? 0)));
  const printable = text.replace(/[^\p{L}\p{N}.,:;!?#@%&()/+=_'-]+/gu, " ").trim();
  return [...printable].slice(0, SHUTDOWN_TEXT_MAX_CHARACTERS).join("");
}
