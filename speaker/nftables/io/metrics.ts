import { gauge } from "../../../lib/runtime/metrics.ts";

export const featureWorking = gauge(
  "berth_nftables_feature_working",
  "1 if the rules of keepConnections or answerPing are in place and the data plane is known to suit them, 0 if not. Absent while the setting is off.",
  ["feature"],
);
