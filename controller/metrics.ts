/** The controller's Prometheus metrics. */
import { counter, gauge, histogram } from "../lib/runtime/metrics.ts";

export const reconciles = counter("berth_service_passes_total", "Service reconciles, by outcome", ["outcome"]);
export const writes = counter("berth_writes_total", "Writes to the API server, by operation and result", [
  "write",
  "result",
]);
export const addressCollisions = counter(
  "berth_address_taken_total",
  "Allocations rejected by the API server because the VirtualIP already exists",
);
/** An address is reused only once its holder no longer announces it. The label `because` says how that is known. */
export const addressesReleased = counter(
  "berth_addresses_released_total",
  "Addresses freed for reuse, by cause: released (the holder confirmed that it stopped announcing), node-gone (the holder's Node was deleted) or lease-expired (the holder's Lease expired)",
  ["because"],
);
export const eventsDropped = counter(
  "berth_events_dropped_total",
  "Kubernetes Events dropped by deduplication or rate limit",
);
export const addressesInUse = gauge("berth_addresses_in_use", "VirtualIPs, including those being deleted", ["family"]);
export const layer2AddressesUnannounced = gauge(
  "berth_layer2_addresses_unannounced",
  "Assigned layer 2 addresses whose Announced condition is False or Unknown, by status. Excludes the reason NoEndpoint",
  ["status"],
);
export const pendingServices = gauge(
  "berth_services_waiting",
  "Services that have no address, or lack an address that they request",
);
export const poolsInvalid = gauge("berth_pools_invalid", "IPPools with an invalid spec");
/* Bounded by the number of IPPools: these series are removed with their pool. */
export const poolAddresses = gauge("berth_pool_addresses", "Allocatable addresses in an IPPool, both used and free", [
  "pool",
  "family",
]);
export const poolAddressesInUse = gauge("berth_pool_addresses_in_use", "Addresses in use in an IPPool", [
  "pool",
  "family",
]);
export const quarantined = gauge(
  "berth_addresses_quarantined",
  "Addresses temporarily not allocated because a host outside the cluster uses them",
  ["pool"],
);
export const prefixAdvertised = gauge(
  "berth_pool_ipv6_prefix_advertised",
  "1 if a router advertises the prefix of an IPPool with dynamicIPv6, 0 if not or if the pool has no prefix",
  ["pool"],
);
export const prefixChanges = counter("berth_ipv6_prefix_changes_total", "Changes of an IPPool's IPv6 prefix");
export const dhcpLeases = gauge(
  "berth_pool_dhcp_leases",
  "DHCP leases of an IPPool, by state: leased, unrenewed (the server does not reply to renewals), unleased (the Leased condition is False or Unknown) or pending",
  ["pool", "state"],
);
export const reconcileSeconds = histogram(
  "berth_service_pass_seconds",
  "Duration of a Service reconcile, including writes",
);
/* Bounded by the number of BGPPeers: these series are removed with their peer. */
export const bgpSessions = gauge(
  "berth_bgp_sessions",
  "Sessions that the running speakers should have with a BGPPeer, including those that they cannot attempt",
  ["peer"],
);
export const bgpSessionsEstablished = gauge("berth_bgp_sessions_established", "Established sessions with a BGPPeer", [
  "peer",
]);
export const bgpAddressesUnannounced = gauge(
  "berth_bgp_addresses_unannounced",
  "Assigned addresses that use BGP, but for which no node announces a route",
);
export const podsMarked = counter(
  "berth_pods_marked_not_ready_total",
  "Pods marked not ready because their node seemed dead. Either replica may count them",
);
export const podMarksUndone = counter(
  "berth_pod_marks_undone_total",
  "Marked pods that the controller made ready again before their kubelet did",
);
