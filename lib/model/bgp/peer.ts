/** The BGPPeer custom resource: a router to which the nodes announce the addresses of BGP pools. */
import { parseConditions } from "../conditions.ts";
import { fields, type Json, parseMeta, texts, trimmedTexts } from "../decode.ts";
import * as field from "../field.ts";
import type { Condition, ObjectMeta } from "../meta.ts";
import { optionalSelector } from "../selector.ts";

/** The reason of the Ready condition while a node's sessions have not come back after an edit. */
export const RESET_FAILED = "ResetFailed";

const BFD_FIELDS = {
  intervalMs: field.withDefault(field.integer, 300),
  multiplier: field.withDefault(field.integer, 3),
};
export type BfdTimers = field.Values<typeof BFD_FIELDS>;

const SPEC_FIELDS = {
  /** The router's AS number. If it equals `localAsn`, the session is iBGP. */
  asn: field.required(field.integer),
  localAsn: field.named("localASN", field.withDefault(field.integer, 64_512)),
  /** The router's IP addresses. If empty, each node peers with its default gateways. */
  addresses: field.plain(trimmedTexts),
  /** For an unnumbered peer: the interface on which each node finds the router. `addresses` is then empty. */
  interfaceName: field.named("interface", field.text),
  /** The interface whose address is the source of the sessions. */
  sourceInterface: field.text,
  /** The name of the Secret, in Berth's namespace, whose key "password" is the TCP MD5 password. */
  passwordSecret: field.text,
  /** Undefined if the nodes do not run BFD with the router. */
  bfd: field.optionalObject(BFD_FIELDS),
  port: field.withDefault(field.integer, 179),
  /** The nodes that open sessions. Undefined selects all. */
  nodeSelector: optionalSelector,
  holdSeconds: field.withDefault(field.integer, 9),
  /** How long the router keeps a node's routes while its speaker restarts (RFC 4724). 0 disables graceful restart. */
  restartSeconds: field.withDefault(field.integer, 15),
};

const CONNECTED_NODE_FIELDS = {
  name: field.textOrEmpty,
  /** See `BgpReport.rank`. */
  rank: field.withDefault(field.integer, 0),
  /** See `BgpReport.selectors`. */
  selectors: field.plain((raw) => (raw ? texts(raw) : undefined)),
};

const RESET_TURN_FIELDS = {
  node: field.textOrEmpty,
  /** The `BgpReport.resetRequest` that is granted. Absent once the node is reconnecting. */
  request: field.integer,
};
/** The node that other nodes wait for before they interrupt their sessions. */
export type ResetTurn = field.Values<typeof RESET_TURN_FIELDS>;

/** The parts of the status that speakers act on. */
const COORDINATION_FIELDS = {
  /** The nodes that have an established session, sorted by name. */
  connectedNodes: field.list(field.object(CONNECTED_NODE_FIELDS)),
  /** Undefined unless that node has sessions with this BGPPeer. */
  reset: field.optionalObject(RESET_TURN_FIELDS),
};

const NODE_SESSION_FIELDS = {
  node: field.textOrEmpty,
  address: field.textOrEmpty,
  reason: field.textOrEmpty,
  message: field.textOrEmpty,
};
export type NodeSession = field.Values<typeof NODE_SESSION_FIELDS>;

/** The parts of the status that are for users. Speakers do not keep them in memory. */
const SUMMARY_FIELDS = {
  observedGeneration: field.withDefault(field.integer, -1),
  addresses: field.textOrEmpty,
  /** Established and total, as in "2/3". */
  sessions: field.textOrEmpty,
  /** The same for BFD; "" if the BGPPeer does not use it. */
  bfd: field.textOrEmpty,
  downSessions: field.list(field.object(NODE_SESSION_FIELDS)),
};

export interface BGPPeer extends field.Values<typeof SPEC_FIELDS>, field.Values<typeof COORDINATION_FIELDS> {
  readonly meta: ObjectMeta;
  readonly conditions: readonly Condition[];
}

export interface PeerWithStatus extends BGPPeer {
  readonly status: field.Values<typeof SUMMARY_FIELDS>;
}

/** Returns undefined without a name or an AS number, or with an invalid selector. The CRD admits none of these. */
export function parseBGPPeer(raw: Json): BGPPeer | undefined {
  const meta = parseMeta(raw);
  const spec = field.parseFields(SPEC_FIELDS, fields(raw)["spec"]);
  const status = fields(fields(raw)["status"]);
  const coordination = field.parseFields(COORDINATION_FIELDS, status);
  if (meta === undefined || spec === undefined || coordination === undefined) return undefined;
  return { meta, ...spec, ...coordination, conditions: parseConditions(status["conditions"]) };
}

export function parsePeerWithStatus(raw: Json): PeerWithStatus | undefined {
  const peer = parseBGPPeer(raw);
  const status = field.parseFields(SUMMARY_FIELDS, fields(raw)["status"]);
  return peer && status && { ...peer, status };
}
