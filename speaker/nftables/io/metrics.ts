import { gauge } from "../../../lib/runtime/metrics.ts";

export const featureWorking = gauge(
  "berth_nftables_feature_working",
  "1 if the rules of keepConnections or answerPing are in place, 0 if not. keepConnections also needs kube-proxy to handle Service traffic. Absent while the setting is off.",
  ["feature"],
);
