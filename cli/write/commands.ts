/**
 * The commands that change the cluster. Each prints its outcome, or in a dry run the expected outcome.
 * - move: makes a chosen node the holder of an address.
 * - drain, undrain: move all addresses off a node, and allow the node to hold addresses again.
 * - pin: makes Services request their current addresses explicitly.
 * - renumber: gives new addresses to Services whose address is no longer in its pool.
 */

import { vipsOfPool, vipsOfService } from "../../controller/ipam/allocation/allocations.ts";
import { ASSIGNED_CONDITION } from "../../controller/ipam/allocation/published.ts";
import { familyOfVipName, ipOfVipName } from "../../controller/ipam/allocation/vips.ts";
import { isSuffix, suffixOf } from "../../controller/ipam/pools/dynamic-ipv6.ts";
import { isOutsidePool } from "../../controller/ipam/rules/pool-source.ts";
import {
  IPS_ANNOTATION,
  parseRequest,
  RENUMBER_ANNOTATION,
  renumberPrefix,
  requestedIps,
  requestsSpecificAddress,
} from "../../controller/ipam/rules/requests.ts";
import { bgpNodesOf, listBgpReports } from "../../controller/view/bgp.ts";
import { followsPrefix } from "../../controller/view/ipv6-prefix.ts";
import { checkUsable, type Family, formatIp, type Ip } from "../../lib/address/ip.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { announcementMode } from "../../lib/model/bgp/rules.ts";
import { findCondition } from "../../lib/model/conditions.ts";
import { DRAINED_ANNOTATION, type Node } from "../../lib/model/node.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { systemClock } from "../../lib/runtime/clock.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { observeCluster } from "../cluster/dead-nodes.ts";
import { readCluster, readSlices } from "../cluster/read.ts";
import { resolveSubject } from "../cluster/read-subject.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { vipsOfSubject } from "../cluster/subject.ts";
import { ALLOCATE_ONLY, hasBgpReplacement } from "../explain/bgp.ts";
import {
  describeSilentSpeaker,
  hasHandOverTarget,
  ineligibilityMessage,
  unknownNodeMessage,
} from "../explain/holder.ts";
import { annotate, moveTo, setDrained, type WriteSession, waitUntil, waitUntilDrained } from "./speaker-requests.ts";

export type PrintLine = (line: string) => void;

/** The timeout is long because Services are renumbered one at a time. */
const RENUMBER_TIMEOUT_MS = 60_000;

/** What kubectl appends to the report of a change. */
export const DRY_RUN_SUFFIXES = { none: "", client: " (dry run)", server: " (server dry run)" } as const;

export async function moveAddresses(
  session: WriteSession,
  subjectText: string,
  targetNode: string,
  printLine: PrintLine,
): Promise<void> {
  const { snapshot, subject } = await resolveSubject(session, subjectText);
  const vips = vipsOfSubject(snapshot, subject);
  const problem = vips
    .map((vip) => ineligibilityMessage(snapshot, vip, targetNode))
    .find((message) => message !== undefined);
  if (problem !== undefined) throw new BerthError("bad-flag", problem);
  if (vips.length === 0) throw new BerthError("not-found", `${subjectText} has no assigned address to move`);
  for (const vip of vips) {
    if (vip.holder?.node === targetNode) {
      printLine(`${vip.address} is already announced by ${targetNode}`);
      continue;
    }
    await moveTo(session, vip, targetNode);
    printLine(`${vip.address}: ${vip.holder?.node || "<none>"} → ${targetNode}${DRY_RUN_SUFFIXES[session.dryRun]}`);
  }
  if (vips.some((vip) => announcementMode(vip) === "both"))
    printLine("A move affects only ARP and NDP. The BGP routes stay as they are");
}

/** Throws "api-timeout" if the node still announces an address that another node could take over. */
export async function drainNode(session: WriteSession, node: string, printLine: PrintLine): Promise<void> {
  const { namespace, vips } = await readClusterWithNode(session.api, node);
  await setDrained(session, node, currentTimestamp());
  const external = vips.filter((vip) => announcementMode(vip) === "external");
  for (const pool of new Set(external.map((vip) => vip.pool)))
    printLine(`The drain does not affect IPPool "${pool}": ${ALLOCATE_ONLY}`);
  if (session.dryRun !== "none") return previewDrain(session, node, printLine);
  if (await waitUntilDrained(session, node, namespace)) return printLine(`node/${node} drained`);
  const after = await observeCluster(session);
  const { movable: overdue, immovable } = await classifyAnnounced(session.api, after, node);
  if (overdue.length + immovable.length === 0) return printLine(`node/${node} drained`);
  if (immovable.length > 0)
    printLine(`node/${node} still announces ${immovable.join(", ")}: no other node is eligible`);
  if (overdue.length === 0) return;
  const remedy = describeSilentSpeaker(after, node) ?? "Check its speaker logs";
  const message = `timed out waiting for node "${node}" to hand over ${overdue.join(", ")}, although another node is eligible. The node stays drained. ${remedy}`;
  throw new BerthError("api-timeout", message);
}

/** Prints which addresses would leave the node, by ranking the nodes as if it were drained. */
async function previewDrain({ api, sleep, dryRun }: WriteSession, node: string, printLine: PrintLine): Promise<void> {
  const cluster = await observeCluster({ api, sleep });
  const nodes = cluster.nodes.map((other) => (other.meta.name === node ? asDrained(other) : other));
  const { movable, immovable } = await classifyAnnounced(api, { ...cluster, nodes }, node);
  printLine(`node/${node} drained${DRY_RUN_SUFFIXES[dryRun]}`);
  if (movable.length > 0) printLine(`node/${node} would hand over ${movable.join(", ")}`);
  if (immovable.length > 0)
    printLine(`node/${node} would still announce ${immovable.join(", ")}: no other node is eligible`);
}

function asDrained(node: Node): Node {
  return { ...node, meta: { ...node.meta, annotations: { ...node.meta.annotations, [DRAINED_ANNOTATION]: "" } } };
}

/** Splits the addresses that a drained node announces by whether another node can announce them instead. */
async function classifyAnnounced(api: KubeApi, cluster: Snapshot, node: string) {
  const reports = listBgpReports(cluster);
  const held = cluster.vips.filter(({ holder }) => holder?.node === node);
  const routed = cluster.vips.filter((vip) => bgpNodesOf(reports, vip).includes(node));
  const snapshot = { ...cluster, slices: await readSlices(api, servicesUsing(cluster, [...held, ...routed])) };
  const announced = [
    ...held.map((vip) => ({ label: vip.address, isMovable: hasHandOverTarget(snapshot, vip) })),
    ...routed.map((vip) => ({
      label: `${vip.address} (BGP)`,
      isMovable: hasBgpReplacement(snapshot, reports, vip, node),
    })),
  ];
  return {
    movable: announced.filter(({ isMovable }) => isMovable).map(({ label }) => label),
    immovable: announced.filter(({ isMovable }) => !isMovable).map(({ label }) => label),
  };
}

export async function undrainNode(session: WriteSession, node: string, printLine: PrintLine): Promise<void> {
  await readClusterWithNode(session.api, node);
  await setDrained(session, node, null);
  printLine(`node/${node} undrained${DRY_RUN_SUFFIXES[session.dryRun]}`);
}

/** Throws "not-found" if the cluster has no such node. */
async function readClusterWithNode(api: KubeApi, node: string): Promise<Snapshot> {
  const cluster = await readCluster(api);
  const problem = unknownNodeMessage(cluster, node);
  if (problem !== undefined) throw new BerthError("not-found", problem);
  return cluster;
}

/**
 * Annotates each Service to request its current addresses, so that it gets the same ones in another cluster. Skips
 * Services whose request for an address or a pool is unmet.
 */
export async function pinAddresses(session: WriteSession, allNamespaces: boolean, printLine: PrintLine): Promise<void> {
  const { api, namespace, dryRun } = session;
  const snapshot = await readCluster(api);
  const inScope = snapshot.services.filter(({ meta }) => allNamespaces || meta.namespace === namespace);
  const pins = inScope
    .map((service) => ({ service, vips: vipsOfSubject(snapshot, { service }) }))
    .filter(({ vips }) => vips.length > 0);
  for (const { service, vips: all } of pins) {
    const key = serviceKey(service.meta);
    // A recreated Service that requested a DHCP address would stay pending. An existing request is kept.
    const leased = requestsSpecificAddress(service, 4) ? undefined : all.find(({ dhcp }) => dhcp);
    if (leased !== undefined)
      printLine(`${key}: ${leased.address} not pinned: reserve it for MAC ${leased.dhcp?.mac} on the DHCP server`);
    const vips = all.filter((vip) => vip !== leased);
    if (vips.length === 0) continue;
    const suffixes = vips.map((vip) => suffixToPin(snapshot, service, vip));
    const addresses = vips.map(({ address }, index) => (suffixes[index] ? formatIp(suffixes[index]) : address));
    const unusable = suffixes.find((suffix) => suffix !== undefined && !checkUsable(suffix).ok);
    if (unusable !== undefined) {
      printLine(`${key} not pinned: the suffix ${formatIp(unusable)} cannot be requested. Request another one`);
      continue;
    }
    if (hasUnmetRequest(service, addresses)) {
      printLine(
        `${key} not pinned: its current request is not satisfied. For details, run: kubectl berth explain svc/${key}`,
      );
      continue;
    }
    await annotate(session, servicePath(service), IPS_ANNOTATION, addresses.join());
    printLine(`${key} pinned to ${addresses.join(" and ")}${DRY_RUN_SUFFIXES[dryRun]}`);
  }
  if (pins.length > 0) return;
  const scopeText = allNamespaces
    ? "any namespace"
    : `namespace "${namespace}". Use -n for another namespace, or -A for all`;
  printLine(`No Services with an address found in ${scopeText}`);
}

/**
 * The suffix to request instead of the address, if there is one. A request for the full address would keep the Service
 * in the old prefix after a change. An existing request keeps its form.
 */
function suffixToPin({ context }: Snapshot, service: Service, vip: VirtualIP): Ip | undefined {
  const ip = ipOfVipName(vip.meta.name);
  if (ip?.family !== 6) return undefined;
  const requested = requestedIps(service).find(({ family }) => family === 6);
  const isSuffixWanted = requested === undefined ? followsPrefix(context, vip) : isSuffix(requested);
  return isSuffixWanted ? suffixOf(ip) : undefined;
}

/**
 * Requests new addresses for Services whose address is no longer in the pool. Throws "api-timeout" if a Service does
 * not get one in time.
 */
export async function renumberPool(session: WriteSession, pool: string, printLine: PrintLine): Promise<void> {
  const { api, sleep, dryRun } = session;
  const before = await readCluster(api);
  if (!before.context.pools.has(pool) && !before.context.allocations.poolUsage.has(pool)) {
    const names = [...before.context.pools.keys()].join(", ") || "<none>";
    throw new BerthError("not-found", `IPPool "${pool}" not found. Available: ${names}`);
  }
  const affected = servicesOutsidePool(before, pool);
  const explicitRequesters = affected.filter((service) =>
    familiesOutsidePool(before, pool, service).some((family) => requestsSpecificAddress(service, family)),
  );
  const familiesToRenumber = (snapshot: Snapshot, service: Service) =>
    familiesOutsidePool(snapshot, pool, service).filter((family) => !requestsSpecificAddress(service, family));
  const renumberable = affected.filter((service) => familiesToRenumber(before, service).length > 0);
  for (const { meta } of explicitRequesters)
    printLine(
      `${serviceKey(meta)} not renumbered: it requests its address explicitly. Change the annotation or field that requests it`,
    );
  if (affected.length === 0)
    printLine(`Nothing to renumber: all addresses assigned from IPPool "${pool}" are still in the pool`);
  if (affected.length === 0 && before.context.pools.get(pool)?.pool.dhcp !== undefined)
    printLine("To change a DHCP address, reserve another for its MAC on the server (kubectl get virtualips -o wide)");
  for (const service of renumberable) {
    const families = familiesToRenumber(before, service);
    await annotate(session, servicePath(service), RENUMBER_ANNOTATION, renumberValue(service, families));
    if (dryRun !== "none") printLine(`${previewRenumber(before, service, families)}${DRY_RUN_SUFFIXES[dryRun]}`);
  }
  if (dryRun !== "none") return;
  let after = before;
  const currentAddresses = (snapshot: Snapshot, service: Service) =>
    vipsOfSubject(snapshot, { service }).map((vip) => vip.address);
  let pending = renumberable;
  const isDone = async (): Promise<boolean> => {
    after = await readCluster(api);
    pending = renumberable.filter(
      (service) => familiesToRenumber(after, service).length > 0 || currentAddresses(after, service).length === 0,
    );
    return pending.length === 0;
  };
  const finishedInTime = await waitUntil(sleep, "waiting for the new addresses", isDone, RENUMBER_TIMEOUT_MS);
  for (const service of renumberable.filter((service) => !pending.includes(service)))
    printLine(
      `${serviceKey(service.meta)}: ${currentAddresses(before, service).join(", ")} → ${currentAddresses(after, service).join(", ")}`,
    );
  if (finishedInTime) return;
  const names = pending.map(({ meta }) => serviceKey(meta));
  const message = `timed out after ${RENUMBER_TIMEOUT_MS / 1_000} s waiting for a new address for ${names.join(", ")}. For details, run: kubectl berth explain svc/${names[0]}`;
  throw new BerthError("api-timeout", message);
}

/** The controller chooses the new addresses, so a dry run can name only the old ones. */
function previewRenumber(snapshot: Snapshot, service: Service, families: readonly Family[]): string {
  const replaced = vipsOfSubject(snapshot, { service }).filter(({ meta }) =>
    families.includes(familyOfVipName(meta.name)),
  );
  return `${serviceKey(service.meta)} would request a replacement for ${replaced.map(({ address }) => address).join(" and ")}`;
}

function servicesOutsidePool(snapshot: Snapshot, pool: string): readonly Service[] {
  const { context } = snapshot;
  return servicesUsing(
    snapshot,
    vipsOfPool(context.allocations, pool).filter((vip) => isOutsidePool(vip, context)),
  );
}

/** The families in which the Service has an address that is no longer in this pool. */
function familiesOutsidePool({ context }: Snapshot, pool: string, { meta }: Service): readonly Family[] {
  const outsidePool = vipsOfService(context.allocations, serviceKey(meta)).filter(
    (vip) => vip.pool === pool && isOutsidePool(vip, context),
  );
  return [...new Set(outsidePool.map((vip) => familyOfVipName(vip.meta.name)))];
}

/**
 * Returns a value for the renumber annotation. Each new value requests another address, so a timestamp is used. A
 * prefix limits the request to one IP family of a dual-stack Service.
 */
function renumberValue({ ipFamilies }: Service, families: readonly Family[]): string {
  const [family] = families;
  return family !== undefined && families.length < ipFamilies.length
    ? `${renumberPrefix(family)}${currentTimestamp()}`
    : currentTimestamp();
}

export function servicesUsing({ services }: Snapshot, vips: readonly VirtualIP[]): readonly Service[] {
  const keys = new Set(vips.flatMap((vip) => vip.services.map(serviceKey)));
  return services.filter(({ meta }) => keys.has(serviceKey(meta)));
}

/** Whether the Service has an invalid or unmet request, which pinning would overwrite or contradict. */
function hasUnmetRequest(service: Service, addresses: readonly string[]): boolean {
  const request = parseRequest(service);
  if (!request.ok || findCondition(service.conditions, ASSIGNED_CONDITION)?.reason === "RequestNotMet") return true;
  return [...request.value.ips.values()].some((ip) => !addresses.includes(formatIp(ip)));
}

function servicePath({ meta }: Service): string {
  return apiPath("v1", "services", { namespace: meta.namespace, name: meta.name });
}

function currentTimestamp(): string {
  return new Date(systemClock.wallMs()).toISOString();
}
