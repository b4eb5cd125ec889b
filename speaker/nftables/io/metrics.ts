import { gauge } from "../../../lib/runtime/metrics.ts";

export const featureWorking = gauge(
  "berth_nftables_feature_working",
  "1 if the rules of keepConnections or answerPing are in place, or avoidDeadNodes is able to steer, and 0 if not. keepConnections also needs kube-proxy to handle Service traffic. Absent while the setting is off.",
  ["feature"],
);

/** Has a series per address, which is bounded because they exist only while a node is dead. */
export const addressSteered = gauge(
  "berth_speaker_address_steered",
  "1 while avoidDeadNodes keeps new connections to the address away from the pods of the dead node. Absent otherwise.",
  ["address", "dead_node"],
);

export const steeredPorts = gauge(
  "berth_speaker_steered_ports",
  "Ports that avoidDeadNodes steers on this node, by the kind of their address: load-balancer, cluster-ip or pod-ip.",
  ["kind"],
);
