/**
 * The format of a speaker's heartbeat Lease (coordination.k8s.io/v1). Each node has one, named `berth-speaker-<node>`.
 * It names the speaker process (the "instance") that is active on the node, and its annotations publish the node info
 * that other nodes need.
 *
 * The Lease's timestamps are not used to decide expiry. Each observer measures the age of a Lease on its own clock,
 * from the moment it saw the last renewal.
 */

import { type Family, type Ip, parseIp } from "../address/ip.ts";
import { formatMac, parseMac } from "../address/mac.ts";
import { BGP_ANNOTATION } from "./bgp/report.ts";
import { GONE_PEERS_ANNOTATION, type GonePeers } from "./dead-nodes.ts";
import { asInteger, asText, fields, type Json, parseJson, parseMeta, textMap, texts } from "./decode.ts";
import { DHCP_REPORTS_ANNOTATION } from "./dhcp.ts";
import { IPV6_PREFIXES_ANNOTATION } from "./ipv6-prefixes.ts";
import { LAYER2_KEY } from "./layer2-group.ts";
import { parseCurrentReport } from "./lease-report.ts";
import { parseLeaseSeconds } from "./lease-seconds.ts";
import type { Labels, ObjectMeta } from "./meta.ts";
import { NFTABLES_ANNOTATION } from "./nftables-report.ts";
import {
  INTERFACES_MAX,
  LINK_NAME,
  parseInterfaces,
  type SpeakerInterface,
  serializeInterfaces,
} from "./speaker-interface.ts";
import { STEERING_ANNOTATION } from "./steering.ts";

export const COMPONENT_LABEL = "berth.dev/component";
export const SPEAKER_COMPONENT = "speaker";
/** The label selector that lists the Leases of all speakers and nothing else. */
export const SPEAKER_LEASE_SELECTOR = `${COMPONENT_LABEL}=${SPEAKER_COMPONENT}`;
export const CONTROLLER_COMPONENT = "controller";
/** Selects the Leases of the speakers and of the controller. */
export const LEASE_SELECTOR = `${COMPONENT_LABEL} in (${SPEAKER_COMPONENT},${CONTROLLER_COMPONENT})`;

/** The node's network interfaces (`SpeakerNodeInfo.interfaces`), as JSON. */
export const INTERFACES_ANNOTATION = "berth.dev/interfaces";
/** Whether kube-proxy is ready on the node: "true" or "false". Older speakers omit it, which means true. */
const PROXY_READY_ANNOTATION = "berth.dev/proxy-ready";
/** See `SpeakerNodeInfo.proxyUnseenBy`. Older speakers omit it. */
const PROXY_UNSEEN_ANNOTATION = "berth.dev/proxy-unseen-by";
/** A JSON list of the virtual IPs for which the node's kernel replies by itself. Absent means none. */
const KERNEL_ANSWERS_ANNOTATION = "berth.dev/kernel-answers";
/** A JSON list of the interfaces whose gateway has stopped replying. Absent means none. */
const UPLINK_LOST_ANNOTATION = "berth.dev/uplink-lost";
/**
 * A JSON object that maps each interface to the name of its L2 segment. The segment of an unlisted interface is
 * unknown.
 */
const SEGMENTS_ANNOTATION = "berth.dev/segments";
/**
 * A JSON object that says for each interface whether other hosts reply to the speaker's probes on it. Nothing is known
 * about an unlisted interface. Older speakers neither write nor remove the annotation, so it goes stale after a
 * downgrade. A change is costly: every node recomputes which nodes should announce each address.
 */
const CONNECTIVITY_ANNOTATION = "berth.dev/hearing";
/** A JSON object; see ForeignHosts. Older speakers omit it, which means that no foreign host was found. */
export const FOREIGN_HOSTS_ANNOTATION = "berth.dev/foreign-hosts";
/** `SpeakerNodeInfo.announcesDespiteExcludeLabel` as "true" or "false". Older speakers omit it, which means false. */
const ANNOUNCES_DESPITE_EXCLUDE_LABEL_ANNOTATION = "berth.dev/answers-excluded";
/** This and the next two annotations store the SpeakerLease fields `leaving`, `nextInstance` and `previousInstance`. */
export const LEAVING_ANNOTATION = "berth.dev/leaving";
export const NEXT_INSTANCE_ANNOTATION = "berth.dev/next-instance";
export const PREVIOUS_INSTANCE_ANNOTATION = "berth.dev/previous-instance";
/**
 * Obsolete. Older speakers write this on the Lease of a node whose addresses they take over. Current speakers ignore
 * and remove it.
 */
export const FENCED_BY_ANNOTATION = "berth.dev/fenced-by";

/** Where each feature publishes its report. See lease-report.ts. */
const REPORT_ANNOTATIONS = [
  ["bgp", BGP_ANNOTATION],
  ["nftables", NFTABLES_ANNOTATION],
  ["steering", STEERING_ANNOTATION],
  ["ipv6-prefixes", IPV6_PREFIXES_ANNOTATION],
  ["dhcp", DHCP_REPORTS_ANNOTATION],
] as const;
export type ReportKind = (typeof REPORT_ANNOTATIONS)[number][0];

const NAME_PREFIX = "berth-speaker-";
/**
 * The most addresses listed in KERNEL_ANSWERS_ANNOTATION, which then uses 16 KB of an object's 256 KB of annotations. A
 * node never announces an address for which its own kernel replies. That also holds for addresses left off the list,
 * but the other nodes cannot then know it in advance.
 */
const KERNEL_ANSWERS_MAX = 1_000;
/**
 * The most addresses listed in FOREIGN_HOSTS_ANNOTATION. They take 16 KB, and are enough for all the hosts of a /24.
 */
export const FOREIGN_HOSTS_MAX = 256;

/** Unallocated addresses that are in use by foreign hosts, with the MACs of those hosts. */
interface ForeignHosts {
  /**
   * The instance ID of the speaker process that found them. If the Lease now names another process, the entries are
   * stale, because nothing probes them any more.
   */
  readonly instance: string;
  /** Maps each address to the MAC of the host that uses it. */
  readonly macs: Readonly<Record<string, string>>;
  /**
   * The pools and IP families (as `poolFamilyKey`s) in which the probe of at least one free address got no reply. This
   * shows that no host replies for the whole pool by proxy ARP, so the replies in `macs` come from hosts that really
   * use the addresses. Absent if an older speaker wrote the Lease.
   */
  readonly unanswered?: readonly string[];
}

export function poolFamilyKey(pool: string, family: Family): string {
  return `${pool}/IPv${family}`;
}

/** What a speaker publishes about its node in the annotations of its Lease. Written only when it changes. */
export interface SpeakerNodeInfo {
  /** In order of preference: lowest route metric, then lowest interface index. */
  readonly interfaces: readonly SpeakerInterface[];
  /**
   * Whether kube-proxy on the node is healthy (HTTP 200) or not installed, so that traffic for an address would be
   * forwarded.
   */
  readonly proxyReady: boolean;
  /**
   * Virtual IPs for which the node's kernel replies by itself, even when another node is elected to announce them.
   * Sorted.
   */
  readonly kernelOwnedAddresses: readonly string[];
  /** Interfaces whose default gateway has stopped replying to pings, sorted. Always empty without --uplink-check. */
  readonly uplinkLost: readonly string[];
  /**
   * The L2 segment of each interface. A segment is named after the alphabetically first node that this process has seen
   * on it, its own node included, so nodes that can reach each other agree on the name. Probes do not cross segments,
   * so a node on another segment must not be considered failed because it does not reply.
   */
  readonly segments: Readonly<Record<string, string>>;
  /**
   * Connectivity by interface: true if another host replies to this process's probes, false if all the hosts that used
   * to reply have stopped. An interface on which no host has ever replied is not listed.
   */
  readonly connectivity: Readonly<Record<string, boolean>>;
  /**
   * Whether the node may still announce addresses, as a last resort, while its Node has the label
   * node.kubernetes.io/exclude-from-external-load-balancers. If false, it never announces while it has the label.
   */
  readonly announcesDespiteExcludeLabel: boolean;
  /** Read only by the controller, through `parseRawNodeNetworks`, and never by speakers. Absent if there are none. */
  readonly foreignHosts?: ForeignHosts | undefined;
  /** Read through `readGonePeers`, and never by speakers. Absent if there are none. */
  readonly gonePeers?: GonePeers | undefined;
  /** Serialised. A report is absent until its feature is used. Speakers do not read each other's. */
  readonly reports?: Readonly<Partial<Record<ReportKind, string>>> | undefined;
  /**
   * The speaker's instance ID until something has listened on kube-proxy's health port, and then "". Read through
   * `isProxyUnseen`, and never by speakers.
   */
  readonly proxyUnseenBy?: string | undefined;
  /** Whether the speaker is in the layer 2 group. It is written as a label, and read with `isInLayer2`. */
  readonly isInLayer2?: boolean | undefined;
}

export interface SpeakerLease {
  readonly meta: ObjectMeta;
  readonly node: string;
  /** Instance ID of the speaker process that is active on the node; "" if the last one released the Lease. */
  readonly instance: string;
  /** How often the instance changed (spec.leaseTransitions). */
  readonly transitions: number;
  /** In RFC 3339 format. The value is informational: only a change counts as a sign of life (see isRenewed). */
  readonly renewTime: string;
  /** The Lease expires if it is not renewed for this long: its speaker is then dead, cut off or hung. */
  readonly leaseSeconds: number;
  readonly nodeInfo: SpeakerNodeInfo;
  /**
   * The speaker is shutting down and gives up all its addresses. For each, the next eligible node takes over at once.
   */
  readonly leaving: boolean;
  /** The process on the same node that is waiting to take over during a rolling update; "" if there is none. */
  readonly nextInstance: string;
  /**
   * The process that handed the Lease over to `instance` in a rolling update; "" if there was none. `instance` may keep
   * announcing the addresses whose VirtualIP status still names that process, so they need not move to another node.
   */
  readonly previousInstance: string;
}

/**
 * Builds the instance ID of a process, `<podUid>/<random>`. The pod UID lets a restarted container recognise its own
 * predecessor.
 */
export function instanceId(podUid: string, random: string): string {
  return `${podUid}/${random}`;
}

/**
 * Whether two instance IDs belong to the same pod. If so the older process is dead, because the kubelet restarts a
 * container only after it has exited.
 */
export function isSamePod(left: string, right: string): boolean {
  const pod = left.slice(0, left.indexOf("/") + 1);
  return pod.length > 1 && right.startsWith(pod);
}

/** The fields of a Lease that a renewal changes. */
export type Renewal = Pick<SpeakerLease, "instance" | "renewTime" | "leaseSeconds">;

export function parseRenewal(raw: Json): Renewal {
  const spec = fields(fields(raw)["spec"]);
  const leaseSeconds = parseLeaseSeconds(raw);
  return { instance: asText(spec["holderIdentity"]) ?? "", renewTime: asText(spec["renewTime"]) ?? "", leaseSeconds };
}

/**
 * Whether the node's active process has renewed the Lease between the two versions. Other writes are no sign of life: a
 * process that waits to take over sets `nextInstance`, and older speakers annotate the Leases of other nodes. Any
 * different renewTime counts, even an earlier one, because clocks get adjusted and etcd can be restored from a backup.
 */
export function isRenewed(before: Renewal, after: Renewal): boolean {
  return before.instance !== after.instance || before.renewTime !== after.renewTime;
}

/** "awaited": the speaker has just started, and cannot tell yet whether kube-proxy is late or has been replaced. */
export function readProxyState(lease: SpeakerLease): "ready" | "awaited" | "not-ready" {
  if (lease.nodeInfo.proxyReady) return "ready";
  return isProxyUnseen(lease) ? "awaited" : "not-ready";
}

/** Whether nothing has listened on kube-proxy's health port since the speaker started. */
export function isProxyUnseen({ meta, instance }: SpeakerLease): boolean {
  return meta.annotations[PROXY_UNSEEN_ANNOTATION] === instance;
}

export function speakerLeaseName(node: string): string {
  return `${NAME_PREFIX}${node}`;
}

/** The node of the speaker whose Lease has this `namespace/name`; undefined for any other Lease. */
export function nodeOfLeaseKey(key: string): string | undefined {
  const name = key.slice(key.indexOf("/") + 1);
  return name.startsWith(NAME_PREFIX) ? name.slice(NAME_PREFIX.length) : undefined;
}

/** Parses a speaker's Lease. Returns undefined for any other object. Invalid parts of the node info are skipped. */
export function parseSpeakerLease(raw: Json): SpeakerLease | undefined {
  const meta = parseMeta(raw);
  if (meta === undefined || !meta.name.startsWith(NAME_PREFIX) || meta.name === NAME_PREFIX) return undefined;
  const spec = fields(fields(raw)["spec"]);
  const { annotations } = meta;
  return {
    meta,
    node: meta.name.slice(NAME_PREFIX.length),
    ...parseRenewal(raw),
    transitions: asInteger(spec["leaseTransitions"]) ?? 0,
    nodeInfo: {
      interfaces: parseInterfaces(annotations[INTERFACES_ANNOTATION] ?? "[]"),
      proxyReady: annotations[PROXY_READY_ANNOTATION] !== "false",
      kernelOwnedAddresses: parseStringList(annotations[KERNEL_ANSWERS_ANNOTATION] ?? "[]").slice(
        0,
        KERNEL_ANSWERS_MAX,
      ),
      uplinkLost: parseStringList(annotations[UPLINK_LOST_ANNOTATION] ?? "[]").slice(0, INTERFACES_MAX),
      segments: textMap(parseJson(annotations[SEGMENTS_ANNOTATION] ?? "{}")),
      connectivity: parseConnectivity(annotations[CONNECTIVITY_ANNOTATION] ?? "{}"),
      announcesDespiteExcludeLabel: annotations[ANNOUNCES_DESPITE_EXCLUDE_LABEL_ANNOTATION] === "true",
    },
    leaving: annotations[LEAVING_ANNOTATION] === "true",
    nextInstance: annotations[NEXT_INSTANCE_ANNOTATION] ?? "",
    previousInstance: annotations[PREVIOUS_INSTANCE_ANNOTATION] ?? "",
  };
}

/**
 * The node info as annotations. An update never has to remove one: all are always present, except for those that
 * are void once the Lease names another process. Equal input gives equal text.
 */
export function nodeInfoAnnotations(nodeInfo: SpeakerNodeInfo): Readonly<Record<string, string>> {
  const reports = REPORT_ANNOTATIONS.map(([kind, key]) => [key, nodeInfo.reports?.[kind]]);
  return {
    [INTERFACES_ANNOTATION]: serializeInterfaces(nodeInfo),
    [PROXY_READY_ANNOTATION]: String(nodeInfo.proxyReady),
    [KERNEL_ANSWERS_ANNOTATION]: JSON.stringify(nodeInfo.kernelOwnedAddresses.slice(0, KERNEL_ANSWERS_MAX)),
    [UPLINK_LOST_ANNOTATION]: JSON.stringify(nodeInfo.uplinkLost),
    [SEGMENTS_ANNOTATION]: JSON.stringify(Object.fromEntries(Object.entries(nodeInfo.segments).sort())),
    [CONNECTIVITY_ANNOTATION]: JSON.stringify(Object.fromEntries(Object.entries(nodeInfo.connectivity).sort())),
    [ANNOUNCES_DESPITE_EXCLUDE_LABEL_ANNOTATION]: String(nodeInfo.announcesDespiteExcludeLabel),
    [FOREIGN_HOSTS_ANNOTATION]: JSON.stringify(nodeInfo.foreignHosts ?? {}),
    [GONE_PEERS_ANNOTATION]: JSON.stringify(nodeInfo.gonePeers ?? {}),
    ...Object.fromEntries(reports.filter(([, text]) => text !== undefined)),
    ...(nodeInfo.proxyUnseenBy === undefined ? {} : { [PROXY_UNSEEN_ANNOTATION]: nodeInfo.proxyUnseenBy }),
  };
}

/** The labels that a speaker sets on its Lease. */
export function nodeInfoLabels({ isInLayer2 }: SpeakerNodeInfo): Labels {
  return isInLayer2 === undefined ? {} : { [LAYER2_KEY]: String(isInLayer2) };
}

export function hasNodeInfoLabels({ meta }: SpeakerLease, nodeInfo: SpeakerNodeInfo): boolean {
  return Object.entries(nodeInfoLabels(nodeInfo)).every(([key, value]) => meta.labels[key] === value);
}

/** Serialises the whole Lease, as the API server would return it. Empty lifecycle annotations are omitted. */
export function serializeSpeakerLease(lease: SpeakerLease): Json {
  const lifecycleAnnotations = {
    [LEAVING_ANNOTATION]: lease.leaving ? "true" : "",
    [NEXT_INSTANCE_ANNOTATION]: lease.nextInstance,
    [PREVIOUS_INSTANCE_ANNOTATION]: lease.previousInstance,
  };
  const nonEmpty = Object.entries(lifecycleAnnotations).filter(([, value]) => value !== "");
  return {
    apiVersion: "coordination.k8s.io/v1",
    kind: "Lease",
    metadata: {
      name: lease.meta.name,
      namespace: lease.meta.namespace,
      ...(lease.meta.uid === "" ? {} : { uid: lease.meta.uid }),
      ...(lease.meta.resourceVersion === "" ? {} : { resourceVersion: lease.meta.resourceVersion }),
      labels: { ...lease.meta.labels, ...nodeInfoLabels(lease.nodeInfo), [COMPONENT_LABEL]: SPEAKER_COMPONENT },
      annotations: { ...nodeInfoAnnotations(lease.nodeInfo), ...Object.fromEntries(nonEmpty) },
    },
    spec: {
      ...(lease.instance === "" ? {} : { holderIdentity: lease.instance }),
      ...(lease.renewTime === "" ? {} : { renewTime: lease.renewTime }),
      leaseDurationSeconds: lease.leaseSeconds,
      leaseTransitions: lease.transitions,
    },
  };
}

/** The unparsed network annotations of a speaker's Lease. The Lease changes every few seconds, but these rarely do. */
export interface RawNodeNetworks extends Renewal {
  readonly node: string;
  /** When the Lease was created, in RFC 3339 format. */
  readonly creationTimestamp: string;
  readonly interfacesJson: string;
  /** The foreign hosts that the Lease's current process reports; "" if it reports none. */
  readonly foreignHostsJson: string;
  /** The input of `parseIpv6Prefixes`. Absent unless the Lease's current process has reported. */
  readonly ipv6PrefixesJson?: string | undefined;
  /** The input of `parseDhcpReports`. Absent unless the Lease's current process has reported. */
  readonly dhcpReportsJson?: string | undefined;
}

export function parseRawNodeNetworks(raw: Json): RawNodeNetworks | undefined {
  const meta = fields(fields(raw)["metadata"]);
  const name = asText(meta["name"]) ?? "";
  if (!name.startsWith(NAME_PREFIX)) return undefined;
  const annotations = fields(meta["annotations"]);
  const interfacesJson = asText(annotations[INTERFACES_ANNOTATION]) ?? "[]";
  const renewal = parseRenewal(raw);
  const currentJson = (key: string): string | undefined => {
    const text = asText(annotations[key]);
    return parseCurrentReport(text, renewal.instance) === undefined ? undefined : text;
  };
  return {
    node: name.slice(NAME_PREFIX.length),
    ...renewal,
    creationTimestamp: asText(meta["creationTimestamp"]) ?? "",
    interfacesJson,
    foreignHostsJson: currentJson(FOREIGN_HOSTS_ANNOTATION) ?? "",
    ipv6PrefixesJson: currentJson(IPV6_PREFIXES_ANNOTATION),
    dhcpReportsJson: currentJson(DHCP_REPORTS_ANNOTATION),
  };
}

/** Parses the foreign hosts annotation into one entry per address. Invalid entries are skipped. */
export function parseForeignHosts(text: string): readonly { readonly ip: Ip; readonly mac: string }[] {
  const entries = Object.entries(textMap(fields(parseJson(text))["macs"])).slice(0, FOREIGN_HOSTS_MAX);
  return entries.flatMap(([address, macText]) => {
    const ip = parseIp(address);
    const mac = parseMac(macText);
    return ip.ok && mac.ok ? [{ ip: ip.value, mac: formatMac(mac.value) }] : [];
  });
}

/** Reads `ForeignHosts.unanswered` from the foreign hosts annotation. */
export function parsePoolsWithUnansweredProbe(text: string): readonly string[] {
  return texts(fields(parseJson(text))["unanswered"]);
}

function parseStringList(text: string): readonly string[] {
  return texts(parseJson(text));
}

function parseConnectivity(text: string): Readonly<Record<string, boolean>> {
  const entries = Object.entries(fields(parseJson(text))).filter(
    ([name, hasConnectivity]) => LINK_NAME.test(name) && typeof hasConnectivity === "boolean",
  );
  return Object.fromEntries(entries.slice(0, INTERFACES_MAX)) as Record<string, boolean>;
}
