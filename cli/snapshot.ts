/** What the command looks at: the objects of the cluster at one moment, and what the programs make of them. */
import { vipsOfService } from "../controller/books/ledger.ts";
import { isManagedByBerth } from "../controller/plan/plan.ts";
import { FIELD_MANAGER } from "../controller/rules/other-writers.ts";
import { type ClusterView, createLeaseExpiryCheck } from "../controller/view/view.ts";
import { type Service, serviceKey } from "../lib/model/service.ts";
import type { SliceSummary } from "../speaker/candidates/endpoints.ts";
import type { ClusterNode } from "../speaker/candidates/order.ts";
import { toNodeObjectInfo } from "../speaker/candidates/place.ts";
import { speakerFromLease } from "../speaker/neighbours/neighbours.ts";

export interface Snapshot extends ClusterView {
  /** Those of the Services that are asked about. */
  readonly slices: readonly SliceSummary[];
}

/** The nodes as the speakers see them. */
export function speakerViewOfNodes(snapshot: Snapshot): readonly ClusterNode[] {
  const isExpired = createLeaseExpiryCheck(snapshot);
  const speakers = new Map(snapshot.speakers.map((lease) => [lease.node, lease]));
  return snapshot.nodes.map((node) => {
    const lease = speakers.get(node.meta.name);
    const hasSpeaker = lease !== undefined && lease.instance !== "";
    const speaker = hasSpeaker ? speakerFromLease(lease, isExpired(lease.renewTime)) : undefined;
    return { name: node.meta.name, node: toNodeObjectInfo(node), speaker };
  });
}

/**
 * Whether another program has written other addresses than Berth's into the status. The writer's name alone does not tell: a list that Berth took
 * over as it was keeps the name of the load balancer before it.
 */
export function isStatusOverwritten({ context }: Snapshot, service: Service): boolean {
  const { ingress, ingressWriter = FIELD_MANAGER, meta } = service;
  if (!isManagedByBerth(service, true) || ingressWriter === FIELD_MANAGER) return false;
  const allocated = vipsOfService(context.allocations, serviceKey(meta)).map(({ address }) => address);
  return ingress.length !== allocated.length || ingress.some(({ ip }) => !allocated.includes(ip));
}
