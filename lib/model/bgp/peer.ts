/** The BGPPeer custom resource: a router to which the nodes announce the addresses of BGP pools. */
import { parseConditions } from "../conditions.ts";
import { asInteger, asObject, asText, fields, items, type Json, parseMeta, texts } from "../decode.ts";
import type { Condition, ObjectMeta } from "../meta.ts";
import { type LabelSelector, parseLabelSelector } from "../selector.ts";

export interface BGPPeer {
  readonly meta: ObjectMeta;
  /** The router's AS number. If it equals `localAsn`, the session is iBGP. */
  readonly asn: number;
  readonly localAsn: number;
  /** The router's IP addresses. If empty, each node peers with its default gateways. */
  readonly addresses: readonly string[];
  /** For an unnumbered peer: the interface on which each node finds the router. `addresses` is then empty. */
  readonly interfaceName: string | undefined;
  /** The interface whose address is the source of the sessions. */
  readonly sourceInterface: string | undefined;
  /** The name of the Secret, in Berth's namespace, whose key "password" is the TCP MD5 password. */
  readonly passwordSecret: string | undefined;
  /** Undefined if the nodes do not run BFD with the router. */
  readonly bfd: BfdTimers | undefined;
  readonly port: number;
  /** The nodes that open sessions. Undefined selects all. */
  readonly nodeSelector: LabelSelector | undefined;
  readonly holdSeconds: number;
  /** How long the router keeps a node's routes while its speaker restarts (RFC 4724). 0 disables graceful restart. */
  readonly restartSeconds: number;
  /** From the status: the nodes that have an established session, sorted by name. */
  readonly connectedNodes: readonly ConnectedNode[];
  /** From the status. Undefined unless that node has sessions with this BGPPeer. */
  readonly reset: ResetTurn | undefined;
  readonly conditions: readonly Condition[];
}

/** The reason of the Ready condition while a node's sessions have not come back after an edit. */
export const RESET_FAILED = "ResetFailed";

/** The node that other nodes wait for before they interrupt their sessions. */
export interface ResetTurn {
  readonly node: string;
  /** The `BgpReport.resetRequest` that is granted. Absent once the node is reconnecting. */
  readonly request?: number | undefined;
}

export interface BfdTimers {
  readonly intervalMs: number;
  readonly multiplier: number;
}

export interface ConnectedNode {
  readonly name: string;
  /** See `BgpReport.rank`. */
  readonly rank: number;
  /** See `BgpReport.selectors`. */
  readonly selectors?: readonly string[];
}

/** Returns undefined without a name or an AS number, or with an invalid selector. The CRD admits none of these. */
export function parseBGPPeer(raw: Json): BGPPeer | undefined {
  const meta = parseMeta(raw);
  const spec = fields(fields(raw)["spec"]);
  const status = fields(fields(raw)["status"]);
  const asn = asInteger(spec["asn"]);
  const bfd = asObject(spec["bfd"]);
  const reset = asObject(status["reset"]);
  const rawSelector = spec["nodeSelector"] ?? undefined;
  const nodeSelector = rawSelector === undefined ? undefined : parseLabelSelector(rawSelector);
  if (meta === undefined || asn === undefined || (rawSelector !== undefined && nodeSelector === undefined))
    return undefined;
  return {
    meta,
    asn,
    localAsn: asInteger(spec["localASN"]) ?? 64_512,
    addresses: texts(spec["addresses"]).map((address) => address.trim()),
    interfaceName: asText(spec["interface"]),
    sourceInterface: asText(spec["sourceInterface"]),
    passwordSecret: asText(spec["passwordSecret"]),
    bfd: bfd && { intervalMs: asInteger(bfd["intervalMs"]) ?? 300, multiplier: asInteger(bfd["multiplier"]) ?? 3 },
    port: asInteger(spec["port"]) ?? 179,
    nodeSelector,
    holdSeconds: asInteger(spec["holdSeconds"]) ?? 9,
    restartSeconds: asInteger(spec["restartSeconds"]) ?? 15,
    connectedNodes: items(status["connectedNodes"])
      .map(fields)
      .map(({ name, rank, selectors }) => ({
        name: asText(name) ?? "",
        rank: asInteger(rank) ?? 0,
        ...(selectors ? { selectors: texts(selectors) } : {}),
      })),
    reset: reset && { node: asText(reset["node"]) ?? "", request: asInteger(reset["request"]) },
    conditions: parseConditions(status["conditions"]),
  };
}
