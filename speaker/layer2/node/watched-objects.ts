/**
 * Stores the VirtualIPs, Nodes and endpoints from a batch of inputs, and notes which addresses they affect. The work is
 * in proportion to the number of changed objects.
 */

import { changedKeys, withChanges } from "../../../lib/collections/sharded-map.ts";
import { type L2Rules, selectorLabelKeys } from "../../../lib/model/selector.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { ServiceEndpoints } from "../../eligibility/endpoints.ts";
import type { NodeObjectInfo } from "../../eligibility/node.ts";
import type { Batch } from "./batch.ts";
import type { SpeakerInput, SpeakerState } from "./state.ts";

/** `batch.state` must already have the batch's `scan.next`. */
export function storeWatchedObjects(batch: Batch, before: SpeakerState, inputs: readonly SpeakerInput[]): void {
  const vips = new Map<string, VirtualIP | undefined>();
  const nodes = new Map<string, NodeObjectInfo | undefined>();
  const endpoints = new Map<string, ServiceEndpoints | undefined>();
  for (const input of inputs) {
    if (input.type === "virtual-ip") vips.set(input.name, input.vip);
    else if (input.type === "node") nodes.set(input.name, input.node);
    else if (input.type === "endpoints") endpoints.set(input.service, input.endpoints);
  }
  if (vips.size + nodes.size + endpoints.size === 0 && batch.state.scan.next === before.scan.next) return;
  const state = {
    ...batch.state,
    vips: withChanges(before.vips, vips),
    vipsByService: indexByService(before, vips),
    endpoints: withChanges(before.endpoints, endpoints),
    nodesWithAllLabels: withChanges(before.nodesWithAllLabels, nodes),
  };
  for (const service of endpoints.keys())
    for (const name of state.vipsByService.get(service) ?? []) batch.stalePlacements.add(name);
  batch.state = updateNodes(before, state);
}

function indexByService(
  { vips, vipsByService }: SpeakerState,
  changedVips: ReadonlyMap<string, VirtualIP | undefined>,
): SpeakerState["vipsByService"] {
  const changes = new Map<string, readonly string[] | undefined>();
  const namesOf = (service: string) => (changes.has(service) ? changes : vipsByService).get(service) ?? [];
  for (const [name, vip] of changedVips) {
    const [previous, current] = [servicesOf(vips.get(name)), servicesOf(vip)];
    for (const service of current.difference(previous)) changes.set(service, namesOf(service).concat(name));
    for (const service of previous.difference(current)) {
      const others = namesOf(service).filter((other) => other !== name);
      changes.set(service, others.length > 0 ? others : undefined);
    }
  }
  return withChanges(vipsByService, changes);
}

function servicesOf(vip: VirtualIP | undefined): ReadonlySet<string> {
  return new Set(vip?.services.map(({ namespace, name }) => `${namespace}/${name}`));
}

/**
 * Updates `nodes`, which has only the labels that a selector uses. Finding those labels means reading every VirtualIP,
 * so that is done only if a selector has a new label, or a Node changes in a way that seems to matter.
 */
function updateNodes(before: SpeakerState, state: SpeakerState): SpeakerState {
  const changedRules = [
    ...changedKeys(before.vips, state.vips).flatMap((name) => state.vips.get(name) ?? []),
    ...(state.scan.next === before.scan.next ? [] : state.scan.next),
  ];
  const changedNodes = changedKeys(before.nodesWithAllLabels, state.nodesWithAllLabels);
  const nodes = filterLabels(state, changedNodes, state.selectorLabels);
  if (nodes === state.nodes && labelsUsedBy(changedRules).isSubsetOf(state.selectorLabels)) return state;
  const selectorLabels = labelsUsedBy([...state.vips.values(), ...state.scan.next]);
  if (selectorLabels.symmetricDifference(state.selectorLabels).size === 0) return { ...state, nodes };
  const allNodes = [...changedNodes, ...state.nodesWithAllLabels.keys()];
  return { ...state, selectorLabels, nodes: filterLabels(state, allNodes, selectorLabels) };
}

/** Returns `state.nodes` with the named Nodes brought up to date. Keeps every entry whose content stays the same. */
function filterLabels(
  { nodes, nodesWithAllLabels }: SpeakerState,
  names: readonly string[],
  keys: ReadonlySet<string>,
): SpeakerState["nodes"] {
  const changes = names.map((name): [string, NodeObjectInfo | undefined] => {
    const node = nodesWithAllLabels.get(name);
    const labels = Object.fromEntries(Object.entries(node?.labels ?? {}).filter(([key]) => keys.has(key)));
    return [name, node && { ...node, labels }];
  });
  return withChanges(
    nodes,
    changes.filter(([name, node]) => JSON.stringify(node) !== JSON.stringify(nodes.get(name))),
  );
}

function labelsUsedBy(objects: readonly { readonly l2: L2Rules }[]): ReadonlySet<string> {
  const keys = new Set<string>();
  for (const { l2 } of objects) {
    for (const selector of [l2.nodeSelector, ...l2.preferred.map((entry) => entry.selector)])
      for (const key of selectorLabelKeys(selector)) keys.add(key);
  }
  return keys;
}
