/** The data that the web UI shows: the output of `kubectl berth status` and the most recent moves. */

import type { AnnouncementMode } from "../../lib/model/bgp/rules.ts";
import { scaleToLease } from "../../lib/model/lease-seconds.ts";
import { formatSessionRow } from "../view/bgp.ts";
import type { Move } from "../view/moves.ts";
import { clusterProblem, formatProblem, type Problem } from "../view/problems.ts";
import {
  type AddressRow,
  buildStatus,
  formatAnnouncers,
  formatUsage,
  type NodeRow,
  type PendingRow,
} from "../view/status.ts";
import type { ClusterView } from "../view/view.ts";

/** The number of recent moves that are kept. */
export const MAX_MOVES = 20;
/** How long an address is highlighted after a move. */
const MOVE_HIGHLIGHT_MS = 60_000;
/**
 * By default, the controller's Lease changes every 2 s, and within 10 s after a leader dies. If no change is seen for
 * longer than this, the API server must be unreachable.
 */
const API_UNRESPONSIVE_MS = 12_000;

const MODE_LABELS: Readonly<Record<AnnouncementMode, string>> = {
  layer2: "Layer 2",
  bgp: "BGP",
  both: "Layer 2 + BGP",
  external: "Allocate only",
};

/** A page stays open while its controller is updated, so fields are only ever added. */
export interface PageState {
  readonly problems: readonly string[];
  readonly problemDetails: readonly Problem[];
  readonly pools: readonly PagePool[];
  readonly nodes: readonly NodeRow[];
  readonly bgpSessions: readonly PageSession[];
  /** The newest first. */
  readonly moves: readonly TimedMove[];
  /** Those with a problem first. */
  readonly addresses: readonly PageAddress[];
  readonly pendingServices: readonly PendingRow[];
}

export interface PagePool {
  readonly name: string;
  readonly mode: string;
  readonly warnings: readonly string[];
  /** The pool's address ranges, separated by commas. */
  readonly addresses: string;
  /** The pool's usage, one entry per IP family. `share` is the fraction of the addresses in use, from 0 to 1. */
  readonly use: readonly { readonly text: string; readonly share: number }[];
}

export interface PageAddress extends AddressRow {
  /** The announcing nodes as text, or "" if there are none. */
  readonly announcers: string;
  /** The address had a move within MOVE_HIGHLIGHT_MS, so its row is highlighted. */
  readonly moved: boolean;
  readonly hasProblem: boolean;
}

export type PageSession = ReturnType<typeof formatSessionRow>;

export interface TimedMove extends Move {
  /** Milliseconds since 1970. */
  readonly atMs: number;
}

/** `leaseUnchangedMs` is the time since the controller's Lease was last seen to change. */
export function buildPageState(view: ClusterView, moves: readonly TimedMove[], leaseUnchangedMs: number): PageState {
  const isApiUnresponsive = leaseUnchangedMs > scaleToLease(API_UNRESPONSIVE_MS, view.controller?.leaseSeconds);
  const status = buildStatus(view);
  const moved = new Set(
    moves.flatMap(({ address, atMs }) => (view.wallMs - atMs < MOVE_HIGHLIGHT_MS ? [address] : [])),
  );
  const problemDetails = [
    ...(isApiUnresponsive
      ? [clusterProblem("The controller cannot reach the API server. This page may be out of date")]
      : []),
    ...status.problemDetails,
  ];
  const faulty = new Set(problemDetails.flatMap(({ affected }) => affected.map(({ address }) => address)));
  return {
    ...status,
    problems: problemDetails.map(formatProblem),
    problemDetails,
    // The fullest pools come first.
    pools: status.pools
      .map(({ mode, use, ...pool }) => ({
        ...pool,
        mode: MODE_LABELS[mode],
        use: use.map((usage) => ({ text: formatUsage(usage), share: usage.share })),
      }))
      .sort((left, right) => fullness(right) - fullness(left) || compareNatural(left.name, right.name)),
    nodes: status.nodes.toSorted((left, right) => compareNatural(left.name, right.name)),
    bgpSessions: status.bgpSessions.map(formatSessionRow),
    moves,
    addresses: status.addresses
      .map((row) => ({
        ...row,
        announcers: formatAnnouncers(row),
        moved: moved.has(row.address),
        hasProblem: faulty.has(row.address),
      }))
      .sort(
        (left, right) =>
          Number(right.hasProblem) - Number(left.hasProblem) || compareNatural(left.address, right.address),
      ),
    pendingServices: status.pendingServices.toSorted((left, right) => compareNatural(left.service, right.service)),
  };
}

function fullness({ use }: PagePool): number {
  return Math.max(0, ...use.map(({ share }) => share));
}

/** Compares digits as numbers, so that "node10" sorts after "node9". */
const { compare: compareNatural } = new Intl.Collator("en", { numeric: true });
