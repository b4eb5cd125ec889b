/**
 * The heartbeat Lease of a speaker (election.md section 2; coordination.k8s.io/v1 Lease): one per node, named
 * `berth-speaker-<node>`. It says which process acts for the node and what other nodes must know about it. Its
 * timestamps are for people: age is judged by speaker/lease/peers.ts from the moment a change was seen.
 */
import { type Family, formatIp, type Ip, parseIp } from "../address/ip.ts";
import { formatMac, parseMac } from "../address/mac.ts";
import { parseCidr } from "../address/range.ts";
import { asInteger, asObject, asText, fields, items, type Json, parseMeta, textMap, texts } from "./decode.ts";
import type { ObjectMeta } from "./meta.ts";

export const COMPONENT_LABEL = "berth.dev/component";
export const SPEAKER_COMPONENT = "speaker";
/** The label selector that lists the Leases of all speakers and nothing else. */
export const SPEAKER_LEASE_SELECTOR = `${COMPONENT_LABEL}=${SPEAKER_COMPONENT}`;
export const CONTROLLER_COMPONENT = "controller";
/** These and that of the controllers. */
export const LEASE_SELECTOR = `${COMPONENT_LABEL} in (${SPEAKER_COMPONENT},${CONTROLLER_COMPONENT})`;

/** Not renewed for this long: the speaker is gone, cut off, or silent. Three renewals with jitter and time-outs fit in. */
export const LEASE_EXPIRY_MS = 10_000;

export const INTERFACES_ANNOTATION = "berth.dev/interfaces";
/** Written as "true" or "false"; absent, as from an older speaker, means true. */
export const PROXY_READY_ANNOTATION = "berth.dev/proxy-ready";
/** A JSON list; absent means that the kernel answers for none. */
export const KERNEL_ANSWERS_ANNOTATION = "berth.dev/kernel-answers";
/** A JSON list; absent means that no uplink is known to be lost. */
export const UPLINK_LOST_ANNOTATION = "berth.dev/uplink-lost";
/** A JSON object; an interface that is not in it stands on a segment that is not known. */
export const SEGMENTS_ANNOTATION = "berth.dev/segments";
/**
 * A JSON object; of an interface that is not in it, as from an older speaker, nothing is known. An older speaker that is put back
 * leaves what stands there. Each change makes every node weigh all places anew: 80 ms for 500 addresses and 300 nodes.
 */
export const HEARING_ANNOTATION = "berth.dev/hearing";
/** A JSON object; absent, as from an older speaker, means that no foreign host was found. */
export const FOREIGN_HOSTS_ANNOTATION = "berth.dev/foreign-hosts";
/** Written as "true" or "false"; absent, as from an older speaker, means false. */
export const ANSWERS_EXCLUDED_ANNOTATION = "berth.dev/answers-excluded";
export const LEAVING_ANNOTATION = "berth.dev/leaving";
export const NEXT_INSTANCE_ANNOTATION = "berth.dev/next-instance";
export const PREVIOUS_INSTANCE_ANNOTATION = "berth.dev/previous-instance";
/** Older speakers write this on the Lease of a node that they take over from. It is ignored and removed. */
export const FENCED_BY_ANNOTATION = "berth.dev/fenced-by";

const NAME_PREFIX = "berth-speaker-";
/** BOUNDED: more interfaces than this in one Lease are neither written nor read; a node announces on a handful. */
const INTERFACES_MAX = 64;
/** BOUNDED: 3 KB of the annotations for an interface. Of more addresses the first in the order of their text are told. */
export const OWN_ADDRESSES_MAX = 64;
/** BOUNDED: an interface usually has one default gateway for each family. */
export const GATEWAYS_MAX = 16;
/** BOUNDED: systemd gives an interface up to five. */
export const ALT_NAMES_MAX = 16;
/** BOUNDED: a bond has a handful of members, with two MACs each at most. */
export const BOND_MACS_MAX = 32;
/** What the kernel takes as the name of a link: up to 15 characters, none of them white space, `/` or `:`. */
const LINK_NAME = /^[^\s/:]{1,15}$/;
/** ALTIFNAMSIZ of the kernel. */
const ALT_NAME = /^[^\s/:]{1,127}$/;
/** BOUNDED: 16 KB of an object's 256 KB of annotations. The node refuses also those that did not fit, only others learn it later. */
const KERNEL_ANSWERS_MAX = 1_000;
/** BOUNDED: 16 KB of the annotations, and as many as the hosts of a /24. */
export const FOREIGN_HOSTS_MAX = 256;

/** Addresses in the subnets of an interface, and all others. */
const PROXY_ARP_SCOPES = ["subnets", "others"] as const;
export type ProxyArpScope = (typeof PROXY_ARP_SCOPES)[number];

/** One interface that the node may announce on. */
export interface SpeakerInterface {
  readonly name: string;
  /** Further names that the kernel knows it by (`altname` of `ip link`). Absent without any, and from an older speaker. */
  readonly altNames?: readonly string[] | undefined;
  /** Lower case, six pairs. */
  readonly mac: string;
  /**
   * The MACs of the members of its bond, sorted, without `mac`: in mode balance-alb the kernel sends ARP replies with any of them. Absent
   * without a bond, and from an older speaker.
   */
  readonly bondMacs?: readonly string[] | undefined;
  /** What the kernel answers for there by proxy ARP. Absent for nothing, and from an older speaker. */
  readonly proxyArp?: readonly ProxyArpScope[] | undefined;
  /** Its default gateways, which the controller never allocates. Absent without any, and from an older speaker. */
  readonly gateways?: readonly string[] | undefined;
  /** Connected subnets in CIDR form, both families. */
  readonly subnets: readonly string[];
  readonly carrier: boolean;
  /** Canonical link-local IPv6 address, the target of probes by neighbour solicitation; "" if there is none. */
  readonly linkLocal: string;
  /** The node's own IPv4 address there, which its kernel answers for whatever becomes of its speaker; "" if there is none. */
  readonly address4: string;
  /** All of the node's own addresses there that last, both families, without link-local ones; sorted. None from an older speaker. */
  readonly addresses: readonly string[];
}

/** All MACs by which an interface may be heard. */
export function interfaceMacs({ mac, bondMacs = [] }: Pick<SpeakerInterface, "mac" | "bondMacs">): readonly string[] {
  return [mac, ...bondMacs];
}

/** Addresses that no Service has and that hosts outside the cluster have answered for, with their MACs. */
export interface ForeignHosts {
  /** The process that has found them: what another one left in the Lease nobody asks for any more. */
  readonly instance: string;
  readonly macs: Readonly<Record<string, string>>;
  /** The `poolFamilyKey`s in which a probe went unanswered, so no host does proxy ARP. Absent from an older speaker. */
  readonly unanswered?: readonly string[];
}

export function poolFamilyKey(pool: string, family: Family): string {
  return `${pool}/IPv${family}`;
}

/** What a speaker tells the others about its node; written on change only. */
export interface SpeakerNodeInfo {
  /** Best first: lowest route metric, then lowest index. */
  readonly interfaces: readonly SpeakerInterface[];
  /** kube-proxy answers 200 on the node, or there is none: traffic for an address would be translated (E14). */
  readonly proxyReady: boolean;
  /** Addresses of VirtualIPs that the node's own kernel answers for, whoever holds them; sorted (E12). */
  readonly kernelAnswers: readonly string[];
  /** Interfaces whose gateway does not answer any more, sorted; only a speaker that checks its uplink knows any. */
  readonly uplinkLost: readonly string[];
  /**
   * The segment that each interface stands on, by a name that all who hear each other there have in common: the first by name of those
   * that this process has heard there, itself included (E3).
   */
  readonly segments: Readonly<Record<string, string>>;
  /** By interface: true where another station has answered this process, false where all that did are silent; none where nobody ever has (E1). */
  readonly hearing: Readonly<Record<string, boolean>>;
  /** Whether it answers where nobody else may while its Node has the exclude label; else never. */
  readonly answersExcluded: boolean;
  /** For the controller alone, which reads it by `parseNetworksText`: no speaker does. Absent: there are none. */
  readonly foreignHosts?: ForeignHosts | undefined;
}

export interface SpeakerLease {
  readonly meta: ObjectMeta;
  readonly node: string;
  /** Instance id of the one process that acts for the node; "" when the last one released it. */
  readonly instance: string;
  /** How often the instance changed (spec.leaseTransitions). */
  readonly transitions: number;
  /** RFC 3339. What it says is for people; that it is another one than before is the sign of life (isRenewed). */
  readonly renewTime: string;
  readonly nodeInfo: SpeakerNodeInfo;
  /** The node gives up all it holds: every successor starts at once. */
  readonly leaving: boolean;
  /** The process on the same node that waits to take over (rolling update); "" if none. */
  readonly nextInstance: string;
  /** Whose records `instance` may adopt without a move: it handed the Lease over while it lived; "" if nobody did. */
  readonly previousInstance: string;
}

/** Instance id of a process: `<podUid>/<random>`, so that a restarted container knows its own predecessor. */
export function instanceId(podUid: string, random: string): string {
  return `${podUid}/${random}`;
}

/** True for two different processes of one pod's container: the kubelet starts one only when the other is dead. */
export function isSamePod(left: string, right: string): boolean {
  const pod = left.slice(0, left.indexOf("/") + 1);
  return pod.length > 1 && right.startsWith(pod);
}

/**
 * Whether the process that acts for the node has written since. Others write in its Lease, too: the one that waits its name, another node its
 * mark. That says nothing of who may be dead. Any other time counts, an earlier one as well: clocks are set, and stores put back.
 */
export function isRenewed(before: SpeakerLease, after: SpeakerLease): boolean {
  return before.instance !== after.instance || before.renewTime !== after.renewTime;
}

export function speakerLeaseName(node: string): string {
  return `${NAME_PREFIX}${node}`;
}

/** Reads a Lease of a speaker; undefined for an object that is none. Facts that cannot be read are left out. */
export function parseSpeakerLease(raw: Json): SpeakerLease | undefined {
  const meta = parseMeta(raw);
  if (meta === undefined || !meta.name.startsWith(NAME_PREFIX) || meta.name === NAME_PREFIX) return undefined;
  const spec = fields(fields(raw)["spec"]);
  const { annotations } = meta;
  return {
    meta,
    node: meta.name.slice(NAME_PREFIX.length),
    instance: asText(spec["holderIdentity"]) ?? "",
    transitions: asInteger(spec["leaseTransitions"]) ?? 0,
    renewTime: asText(spec["renewTime"]) ?? "",
    nodeInfo: {
      interfaces: parseInterfaces(annotations[INTERFACES_ANNOTATION] ?? "[]"),
      proxyReady: annotations[PROXY_READY_ANNOTATION] !== "false",
      kernelAnswers: parseStringList(annotations[KERNEL_ANSWERS_ANNOTATION] ?? "[]").slice(0, KERNEL_ANSWERS_MAX),
      uplinkLost: parseStringList(annotations[UPLINK_LOST_ANNOTATION] ?? "[]").slice(0, INTERFACES_MAX),
      segments: textMap(parseJson(annotations[SEGMENTS_ANNOTATION] ?? "{}")),
      hearing: parseConnectivity(annotations[HEARING_ANNOTATION] ?? "{}"),
      answersExcluded: annotations[ANSWERS_EXCLUDED_ANNOTATION] === "true",
    },
    leaving: annotations[LEAVING_ANNOTATION] === "true",
    nextInstance: annotations[NEXT_INSTANCE_ANNOTATION] ?? "",
    previousInstance: annotations[PREVIOUS_INSTANCE_ANNOTATION] ?? "",
  };
}

/**
 * The facts as the annotation `berth.dev/interfaces` holds them. Equal facts give equal text. The interfaces stay in the node's
 * own order, best first: another node that hands an address over must name the one this node would choose (W3).
 */
export function serializeInterfaces(nodeInfo: Pick<SpeakerNodeInfo, "interfaces">): string {
  return JSON.stringify(
    nodeInfo.interfaces.slice(0, INTERFACES_MAX).map((iface) => ({
      name: iface.name,
      ...(iface.altNames === undefined || iface.altNames.length === 0 ? {} : { altNames: iface.altNames }),
      mac: iface.mac,
      ...(interfaceMacs(iface).length === 1 ? {} : { bondMacs: iface.bondMacs }),
      proxyArp: iface.proxyArp,
      gateways: iface.gateways,
      subnets: [...iface.subnets].sort(),
      carrier: iface.carrier,
      linkLocal: iface.linkLocal,
      address4: iface.address4,
      addresses: iface.addresses,
    })),
  );
}

/** The facts as annotations, always all of them, so that a change is never a removal. Equal facts give equal text. */
export function nodeInfoAnnotations(nodeInfo: SpeakerNodeInfo): Readonly<Record<string, string>> {
  return {
    [INTERFACES_ANNOTATION]: serializeInterfaces(nodeInfo),
    [PROXY_READY_ANNOTATION]: String(nodeInfo.proxyReady),
    [KERNEL_ANSWERS_ANNOTATION]: JSON.stringify(nodeInfo.kernelAnswers.slice(0, KERNEL_ANSWERS_MAX)),
    [UPLINK_LOST_ANNOTATION]: JSON.stringify(nodeInfo.uplinkLost),
    [SEGMENTS_ANNOTATION]: JSON.stringify(Object.fromEntries(Object.entries(nodeInfo.segments).sort())),
    [HEARING_ANNOTATION]: JSON.stringify(Object.fromEntries(Object.entries(nodeInfo.hearing).sort())),
    [ANSWERS_EXCLUDED_ANNOTATION]: String(nodeInfo.answersExcluded),
    [FOREIGN_HOSTS_ANNOTATION]: JSON.stringify(nodeInfo.foreignHosts ?? {}),
  };
}

/** The whole object, as the API server would return it. Empty marks are left out. */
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
      labels: { ...lease.meta.labels, [COMPONENT_LABEL]: SPEAKER_COMPONENT },
      annotations: { ...nodeInfoAnnotations(lease.nodeInfo), ...Object.fromEntries(nonEmpty) },
    },
    spec: {
      ...(lease.instance === "" ? {} : { holderIdentity: lease.instance }),
      ...(lease.renewTime === "" ? {} : { renewTime: lease.renewTime }),
      leaseDurationSeconds: LEASE_EXPIRY_MS / 1_000,
      leaseTransitions: lease.transitions,
    },
  };
}

/** What a speaker's Lease says of its node's networks, as text: Leases change every few seconds, this does not. */
export interface RawNodeNetworks {
  readonly node: string;
  readonly interfacesJson: string;
  /** What its process says of foreign hosts; "" where it knows of none. */
  readonly foreignHostsJson: string;
}

export function parseRawNodeNetworks(raw: Json): RawNodeNetworks | undefined {
  const meta = fields(fields(raw)["metadata"]);
  const name = asText(meta["name"]) ?? "";
  if (!name.startsWith(NAME_PREFIX)) return undefined;
  const annotations = fields(meta["annotations"]);
  const interfacesJson = asText(annotations[INTERFACES_ANNOTATION]) ?? "[]";
  const instance = asText(fields(fields(raw)["spec"])["holderIdentity"]) ?? "";
  const foreignHostsJson = asText(annotations[FOREIGN_HOSTS_ANNOTATION]) ?? "";
  const isFromCurrentInstance = instance !== "" && fields(parseJson(foreignHostsJson))["instance"] === instance;
  return {
    node: name.slice(NAME_PREFIX.length),
    interfacesJson,
    foreignHostsJson: isFromCurrentInstance ? foreignHostsJson : "",
  };
}

/** By address; what cannot be read is left out. */
export function parseForeignHosts(text: string): readonly { readonly ip: Ip; readonly mac: string }[] {
  const entries = Object.entries(textMap(fields(parseJson(text))["macs"])).slice(0, FOREIGN_HOSTS_MAX);
  return entries.flatMap(([address, macText]) => {
    const ip = parseIp(address);
    const mac = parseMac(macText);
    return ip.ok && mac.ok ? [{ ip: ip.value, mac: formatMac(mac.value) }] : [];
  });
}

export function parseUnanswered(text: string): readonly string[] {
  return texts(fields(parseJson(text))["unanswered"]);
}

export function parseInterfaces(text: string): readonly SpeakerInterface[] {
  return items(parseJson(text))
    .slice(0, INTERFACES_MAX)
    .map(parseInterface)
    .filter((iface) => iface !== undefined);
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

/** An annotation that is no JSON says nothing. */
export function parseJson(text: string): Json {
  try {
    return JSON.parse(text) as Json;
  } catch {
    return [];
  }
}

/**
 * Fields that a newer version adds are ignored; without a name or a MAC the interface is of no use to anybody. Every node asks for
 * these addresses on its wire: a text that is none must end here, whoever wrote it.
 */
function parseInterface(raw: Json): SpeakerInterface | undefined {
  const entry = asObject(raw);
  const name = asText(entry?.["name"]) ?? "";
  const mac = parseMac(asText(entry?.["mac"]) ?? "");
  if (entry === undefined || !LINK_NAME.test(name) || !mac.ok) return undefined;
  const bondMacs = texts(entry["bondMacs"])
    .slice(0, BOND_MACS_MAX)
    .map(parseMac)
    .flatMap((parsed) => (parsed.ok ? [formatMac(parsed.value)] : []));
  const altNames = texts(entry["altNames"])
    .slice(0, ALT_NAMES_MAX)
    .filter((text) => ALT_NAME.test(text));
  const gateways = texts(entry["gateways"]).slice(0, GATEWAYS_MAX);
  const proxyArp = PROXY_ARP_SCOPES.filter((kind) => texts(entry["proxyArp"]).includes(kind));
  return {
    name,
    ...(altNames.length === 0 ? {} : { altNames }),
    mac: formatMac(mac.value),
    ...(bondMacs.length === 0 ? {} : { bondMacs }),
    ...(proxyArp.length === 0 ? {} : { proxyArp }),
    ...(gateways.length === 0 ? {} : { gateways }),
    subnets: texts(entry["subnets"]).filter((subnet) => parseCidr(subnet).ok),
    carrier: entry["carrier"] === true,
    linkLocal: canonicalAddressOrEmpty(asText(entry["linkLocal"]), isLinkLocal6),
    address4: canonicalAddressOrEmpty(asText(entry["address4"]), (ip) => ip.family === 4),
    addresses: texts(entry["addresses"])
      .slice(0, OWN_ADDRESSES_MAX)
      .map((text) => canonicalAddressOrEmpty(text, () => true))
      .filter((text) => text !== ""),
  };
}

/** The canonical text of an address that `isFit` takes; "" for every other text. */
function canonicalAddressOrEmpty(text: string | undefined, isAccepted: (ip: Ip) => boolean): string {
  const ip = parseIp(text ?? "");
  return ip.ok && isAccepted(ip.value) ? formatIp(ip.value) : "";
}

/** fe80::/10 (RFC 4291 section 2.5.6). */
function isLinkLocal6(ip: Ip): boolean {
  return ip.family === 6 && ip.value >> 118n === 0xfe80n >> 6n;
}
