/**
 * A snapshot is the input to the commands: the cluster's objects at one moment, and the state that the controller and
 * the speakers derive from them.
 */

import { vipsOfService } from "../../controller/ipam/allocation/allocations.ts";
import { isManagedByBerth } from "../../controller/ipam/rules/requests.ts";
import { type ClusterView, hasSpeakerLeaseExpired } from "../../controller/view/view.ts";
import type { BGPPeer } from "../../lib/model/bgp/peer.ts";
import { FIELD_MANAGER } from "../../lib/model/meta.ts";
import { type Service, type ServicePort, serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import {
  type AddressEndpoints,
  addressEndpoints,
  mergeServiceSlices,
  type ServiceEndpoints,
} from "../../speaker/eligibility/endpoints.ts";
import { toNodeObjectInfo } from "../../speaker/eligibility/node.ts";
import type { ClusterNode } from "../../speaker/layer2/candidates/order.ts";
import { speakerFromLease } from "../../speaker/layer2/peers/peers.ts";
import type { ServiceDetails, SliceDetails } from "./service-details.ts";

/** What is behind the Services that the command is about. It is not read for other Services. */
export interface Backends {
  readonly slices: readonly SliceDetails[];
  /**
   * The ports that each Service's pods declare, by the Service's `namespace/name`. A Service is missing if it has no
   * selector or its pods were not read.
   */
  readonly containerPorts: ReadonlyMap<string, readonly ServicePort[]>;
  /** The Services whose selector matches no pod, by `namespace/name`. Absent if no pods were read. */
  readonly withoutPods?: ReadonlySet<string>;
}

export interface Snapshot extends ClusterView, Backends {
  readonly services: readonly ServiceDetails[];
  readonly slices: Backends["slices"];
  /** Undefined if the account may not list them. */
  readonly bgpPeers: readonly BGPPeer[] | undefined;
  /**
   * By how much each node's clock is ahead of this machine's. It is missing unless the speaker runs, and 0 if the
   * difference is too small to be measured.
   */
  readonly clockOffsetsMs?: ReadonlyMap<string, number>;
}

export function endpointsByService({ slices }: Backends): ReadonlyMap<string, ServiceEndpoints> {
  const grouped = Map.groupBy(slices, (slice) => slice.service);
  return new Map([...grouped].map(([key, serviceSlices]) => [key, mergeServiceSlices(serviceSlices)]));
}

export function endpointsOf(backends: Backends, vip: VirtualIP): AddressEndpoints {
  return addressEndpoints(vip, vip.address.includes(":") ? 6 : 4, endpointsByService(backends));
}

/** The nodes as the speakers see them. */
export function listNodesWithSpeakers(snapshot: Snapshot): readonly ClusterNode[] {
  const speakers = new Map(snapshot.speakers.map((lease) => [lease.node, lease]));
  return snapshot.nodes.map((node) => {
    const lease = speakers.get(node.meta.name);
    // A released Lease has no instance.
    const hasSpeaker = lease !== undefined && lease.instance !== "";
    const speaker = hasSpeaker ? speakerFromLease(lease, hasSpeakerLeaseExpired(snapshot, lease.node)) : undefined;
    return { name: node.meta.name, node: toNodeObjectInfo(node), speaker };
  });
}

/**
 * Whether another program has written addresses other than Berth's into the Service's status. A foreign field manager
 * is not proof: if the previous load balancer had already written the addresses that Berth assigned, Berth leaves the
 * field unchanged and the old name stays. So the addresses are compared too.
 */
export function isStatusOverwritten({ context }: Snapshot, service: Service): boolean {
  const { ingress, ingressWriter = FIELD_MANAGER, meta } = service;
  // `true`: Services without a loadBalancerClass count as managed too.
  if (!isManagedByBerth(service, true) || ingressWriter === FIELD_MANAGER) return false;
  const allocated = vipsOfService(context.allocations, serviceKey(meta)).map(({ address }) => address);
  return ingress.length !== allocated.length || ingress.some(({ ip }) => !allocated.includes(ip));
}
