/** The metrics of the uplink check. */
import { gauge } from "../../lib/runtime/metrics.ts";

export const uplinkLostInterfaces = gauge(
  "berth_speaker_uplink_lost_interfaces",
  "Interfaces whose default gateway has stopped replying (--uplink-check). Service addresses on them move to other nodes",
);
export const gatewaysEverRepliedGauge = gauge(
  "berth_speaker_uplinks_known",
  "Interfaces whose default gateway has replied to a ping from this process (--uplink-check). A gateway that never replied is not treated as lost",
);
