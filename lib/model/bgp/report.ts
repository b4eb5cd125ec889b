/**
 * What a speaker reports about BGP in its Lease. The controller turns the reports into the status of BGPPeers and
 * VirtualIPs, so that those objects have one writer however many nodes there are.
 */
import { asBoolean, asInteger, asText, fields, items, texts } from "../decode.ts";
import { parseCurrentReport } from "../lease-report.ts";
import { type AddressSet, formatAddressSet, parseAddressSet } from "./address-set.ts";

/** A speaker writes the annotation from the time that it first sees a BGPPeer or a VirtualIP with a `bgp` block. */
export const BGP_ANNOTATION = "berth.dev/bgp";

export interface SessionReport {
  /** The name of the BGPPeer. */
  readonly peer: string;
  /** The router's address; "" if the BGPPeer lists none and the node has no default gateway. */
  readonly address: string;
  readonly isEstablished: boolean;
  /** Why the session is down, in CamelCase; "" while it is established. */
  readonly reason: string;
  /** The same as a sentence with a remedy. While the session is established, "" or a warning. */
  readonly message: string;
  /** Absent unless the BGPPeer has `bfd`. */
  readonly isBfdUp?: boolean | undefined;
  /** True if the session is established, and the node offered graceful restart but the router did not. */
  readonly lacksGracefulRestart?: boolean | undefined;
}

/** A node's part in resetting sessions one node at a time. All fields are absent while it has none. */
export interface ResetReport {
  /** The node waits for its turn to apply an edit. Each request has another number. */
  readonly resetRequest?: number | undefined;
  /** The node's sessions are not back yet, so no other node should interrupt its own. */
  readonly isReconnecting?: boolean | undefined;
  /** The BGPPeer whose sessions have not come back after an edit. */
  readonly failedPeer?: string | undefined;
}

export interface BgpReport extends ResetReport {
  /** The speaker process that wrote the report. The report is void once the Lease names another process. */
  readonly instance: string;
  /**
   * 0 for a healthy, ordinary node, and higher for one that is unhealthy, has the exclude label or is drained. A node
   * withdraws an address while a node with a lower rank can announce it. Undefined if the node never announces.
   */
  readonly rank: number | undefined;
  /**
   * A hash of each node selector in `bgp.routes` that matches this node; absent if there is none. Other nodes
   * use it to tell whether this one can replace them.
   */
  readonly selectors?: readonly string[] | undefined;
  readonly sessions: readonly SessionReport[];
  /**
   * The addresses that the node has announced on at least one session and not withdrawn. An aggregate counts only for
   * the addresses on whose behalf it is announced.
   */
  readonly announced: AddressSet;
}

/** Equal reports give equal text. */
export function serializeBgpReport(report: BgpReport): string {
  return JSON.stringify({ ...report, announced: formatAddressSet(report.announced) });
}

/**
 * Returns undefined unless the text is a report by `instance`, the process that the Lease names.
 * @param text The value of BGP_ANNOTATION.
 */
export function parseBgpReport(text: string | undefined, instance: string): BgpReport | undefined {
  const report = parseCurrentReport(text, instance);
  if (report === undefined) return undefined;
  return {
    instance,
    rank: asInteger(report["rank"]),
    selectors: report["selectors"] ? texts(report["selectors"]) : undefined,
    sessions: items(report["sessions"])
      .map(fields)
      .map((session) => ({
        peer: asText(session["peer"]) ?? "",
        address: asText(session["address"]) ?? "",
        isEstablished: asBoolean(session["isEstablished"]) === true,
        reason: asText(session["reason"]) ?? "",
        message: asText(session["message"]) ?? "",
        isBfdUp: asBoolean(session["isBfdUp"]),
        lacksGracefulRestart: asBoolean(session["lacksGracefulRestart"]),
      })),
    announced: parseAddressSet(texts(report["announced"])),
    resetRequest: asInteger(report["resetRequest"]),
    isReconnecting: asBoolean(report["isReconnecting"]),
    failedPeer: asText(report["failedPeer"]),
  };
}
