/** The speaker's layer 2 metrics. */
import { counter, gauge, histogram } from "../../../lib/runtime/metrics.ts";
import { MOVE_REASONS } from "../reasons.ts";
import { FENCE_REASONS } from "../worker/fence.ts";

export const addressesHeld = gauge("berth_speaker_addresses_held", "Addresses announced by this node");
export const addressesContested = gauge(
  "berth_speaker_addresses_contested",
  "Addresses announced by this node that a host outside the cluster also replies for",
);
export const highestEpoch = gauge(
  "berth_speaker_epoch_max",
  "Highest status.holder.epoch among the VirtualIPs that this node announces. The epoch rises whenever a node becomes or stops being the holder",
);
export const moves = counter("berth_speaker_moves_total", "Addresses that moved to this node, by reason", ["reason"]);
export const failoverSeconds = histogram(
  "berth_speaker_failover_seconds",
  "Time from a failed node's last ARP or NDP reply until this node announces one of its addresses",
  [],
  [0.1, 0.2, 0.3, 0.4, 0.5, 0.75, 1, 2.5, 5, 10, 30],
);
export const withdrawals = counter(
  "berth_speaker_yields_total",
  "Addresses that this node stopped announcing, by reason",
  ["reason"],
);
export const recordCalls = counter(
  "berth_speaker_record_calls_total",
  "API requests that read or write VirtualIPs, by purpose and result",
  ["call", "result"],
);
export const fences = counter(
  "berth_speaker_fences_total",
  "Times this speaker stopped replying to ARP and NDP because one of its threads had hung, so another node might have taken over, by reason",
  ["reason"],
);
export const actingGauge = gauge(
  "berth_speaker_acting",
  "1 if this process holds its node's Lease and may announce addresses. 0 if it has lost the Lease or is waiting for it, as during a rolling update",
);
export const isolated = gauge(
  "berth_speaker_isolated_interfaces",
  "Interfaces on which other hosts have stopped replying to this node, which suggests a dead cable or switch port. This node does not take over addresses on them",
);
export const brokenPathsGauge = gauge(
  "berth_speaker_broken_paths",
  "Other nodes to which the network path seems broken: they wrongly declared this node dead, and do not reply to this node's ARP or NDP probes",
);
export const wirelessInterfaces = gauge(
  "berth_speaker_wireless_interfaces",
  "Wireless interfaces on which this node may announce addresses. Such announcements may not reach all clients",
);
export const unresponsivePeers = gauge(
  "berth_speaker_silent_peers",
  "Other nodes and gateways that have stopped replying to this node's ARP or NDP probes",
);
export const eventsDropped = counter("berth_speaker_events_dropped_total", "Kubernetes Events dropped by rate limit");
/** The label `what` is the name of one of the frame worker's counters: an outcome, or a reason for dropping a frame. */
export const frames = counter(
  "berth_speaker_frames_total",
  "ARP, NDP and MLD frames handled by this speaker, by outcome",
  ["what"],
);

/*
 * Start these series at 0. Prometheus sees no increase in a series that begins at 1, so the first event of a kind would
 * appear in no alert or graph.
 */
for (const reason of MOVE_REASONS) moves.inc({ reason }, 0);
for (const reason of FENCE_REASONS) fences.inc({ reason }, 0);
/** Frames that the kernel dropped because a socket's receive queue was full. */
frames.inc({ what: "receive-dropped" }, 0);

/**
 * Turns the frame worker's running totals into increments of the `frames` metric. `#last` is bounded by the worker's
 * fixed set of counter names.
 */
export class FrameCounters {
  readonly #last = new Map<string, number>();

  update(counters: Readonly<Record<string, number>>): void {
    for (const [what, total] of Object.entries(counters)) {
      const increase = total - (this.#last.get(what) ?? 0);
      this.#last.set(what, total);
      if (increase > 0) frames.inc({ what }, increase);
    }
  }
}
