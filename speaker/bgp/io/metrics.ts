/** The metrics of BGP and BFD sessions. A session's series are removed with it. */
import { counter, gauge } from "../../../lib/runtime/metrics.ts";
import type { SessionConfig } from "../engine.ts";
import { SESSION_DOWN_REASONS } from "../protocol/failures.ts";
import { MESSAGE_TYPES } from "../protocol/messages.ts";

export const sessionUp = gauge("berth_speaker_bgp_session_up", "1 while the BGP session is established, otherwise 0", [
  "peer",
  "address",
]);
export const sessionDowns = counter("berth_speaker_bgp_session_downs_total", "Established BGP sessions that failed", [
  "peer",
  "address",
  "reason",
]);
export const announcedRoutes = gauge("berth_speaker_bgp_routes", "Routes announced on the BGP session", [
  "peer",
  "address",
]);
export const messages = counter("berth_speaker_bgp_messages_total", "BGP messages sent and received", [
  "peer",
  "address",
  "direction",
  "type",
]);
export const bfdSessionUp = gauge("berth_speaker_bfd_session_up", "1 while the BFD session is up, otherwise 0", [
  "peer",
  "address",
]);
export const bfdSessionDowns = counter(
  "berth_speaker_bfd_session_downs_total",
  "BFD sessions that were up and failed",
  ["peer", "address"],
);
export const bfdPackets = counter("berth_speaker_bfd_packets_total", "BFD control packets sent and received", [
  "peer",
  "address",
  "direction",
]);

export function removeSessionMetrics({ peer, address }: SessionConfig): void {
  sessionUp.remove({ peer, address });
  announcedRoutes.remove({ peer, address });
  for (const reason of SESSION_DOWN_REASONS) sessionDowns.remove({ peer, address, reason });
  for (const direction of ["sent", "received"])
    for (const type of MESSAGE_TYPES) messages.remove({ peer, address, direction, type });
}
