/** What avoidDeadNodes does for a Service at the moment, according to the reports of its addresses' holders. */

import { announcementMode } from "../../lib/model/bgp/rules.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import { isSteerable, readSteeringReport } from "../../lib/model/steering.ts";
import { vipsOfService } from "../ipam/allocation/allocations.ts";
import type { DeadEndpointsRow } from "./dead-nodes.ts";
import { type ClusterView, hasSpeakerLeaseExpired } from "./view.ts";

export interface SteeredAddress {
  readonly address: string;
  readonly holder: string;
  /** The nodes that the holder steers around, and that have a ready endpoint of the Service. Sorted. */
  readonly deadNodes: readonly string[];
  /** The holder has no verdict on some of them. */
  readonly isSuspected: boolean;
}

/** A report lists addresses, which Services can share. So the Service must itself be one that a speaker steers. */
export function findSteeredAddresses(view: ClusterView, service: Service): readonly SteeredAddress[] {
  if (!isSteerable(service) || service.ports.every(({ protocol }) => protocol === "SCTP")) return [];
  const key = serviceKey(service.meta);
  const readyNodes = new Set(view.slices?.flatMap((slice) => (slice.service === key ? slice.ready : [])));
  return vipsOfService(view.context.allocations, key).flatMap(({ address, holder }) => {
    const lease = view.speakers.find(({ node }) => node === holder?.node);
    if (lease === undefined || hasSpeakerLeaseExpired(view, lease.node)) return [];
    const reported = (readSteeringReport(lease)?.deadNodes ?? []).filter(
      ({ node, addresses }) => readyNodes.has(node) && addresses.includes(address),
    );
    const isSuspected = reported.some((one) => one.isSuspected);
    const deadNodes = reported.map(({ node }) => node).sort();
    const hasLivePod = deadNodes.length < readyNodes.size;
    return deadNodes.length > 0 && hasLivePod ? { address, holder: lease.node, deadNodes, isSuspected } : [];
  });
}

/**
 * Leaves out the Services whose new connections no longer reach the dead nodes. Only a holder steers, so that excludes
 * an address that BGP also routes to other nodes. SCTP is never steered.
 */
export function withoutSteered(view: ClusterView, rows: readonly DeadEndpointsRow[]): readonly DeadEndpointsRow[] {
  if (rows.length === 0) return rows;
  const services = new Map(view.services.map((service) => [serviceKey(service.meta), service]));
  return rows.filter(({ service: key, nodes }) => {
    const service = services.get(key);
    if (service === undefined || service.ports.some(({ protocol }) => protocol === "SCTP")) return true;
    const covered = findSteeredAddresses(view, service)
      .filter(({ deadNodes }) => nodes.every((node) => deadNodes.includes(node)))
      .map(({ address }) => address);
    const vips = vipsOfService(view.context.allocations, key);
    return (
      vips.length === 0 || vips.some((vip) => announcementMode(vip) !== "layer2" || !covered.includes(vip.address))
    );
  });
}
