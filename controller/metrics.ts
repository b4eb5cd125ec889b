/**
 * The controller's Prometheus metrics. A VirtualIP is the custom resource for one allocated address, and its holder is
 * the node that announces that address. A quarantined address is withheld from Services for a while.
 */
import { counter, gauge, histogram } from "../lib/runtime/metrics.ts";

export const reconciles = counter("berth_service_passes_total", "Service reconciles, by outcome", ["outcome"]);
export const writes = counter("berth_writes_total", "Writes to the API server, by kind and result", [
  "write",
  "result",
]);
export const addressCollisions = counter(
  "berth_address_taken_total",
  "Allocations rejected by the API server because the VirtualIP already exists",
);
export const addressesReleased = counter(
  "berth_addresses_released_total",
  "Addresses released for reuse, by how announcing ended: released (by the holder), node-gone or lease-expired",
  ["because"],
);
export const eventsDropped = counter("berth_events_dropped_total", "Events dropped as duplicates or by the rate limit");
export const addressesInUse = gauge("berth_addresses_in_use", "Number of VirtualIPs, including those being released", [
  "family",
]);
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
  "Addresses quarantined because a host outside the cluster uses them",
  ["pool"],
);
export const reconcileSeconds = histogram(
  "berth_service_pass_seconds",
  "Duration of a Service reconcile, including writes",
);
