/**
 * The format of the annotation `berth.dev/interfaces`. Each speaker sets it on its own Lease, to describe its node's
 * interfaces to the other nodes and the controller.
 */
import { formatIp, type Ip, parseIp } from "../address/ip.ts";
import { formatMac, parseMac } from "../address/mac.ts";
import { parseCidr } from "../address/range.ts";
import { memoize, memoizeByIdentity } from "../runtime/memoize.ts";
import { asObject, asText, fields, items, type Json, parseJson, texts } from "./decode.ts";

/**
 * At most this many interfaces per Lease are written or read. Unassigned SR-IOV functions count too. A node announces
 * on only a few.
 */
export const INTERFACES_MAX = 64;
/**
 * The most addresses published per interface, which limits them to about 3 KB of the annotation. If there are more, the
 * first in string order are published.
 */
export const OWN_ADDRESSES_MAX = 64;
/** An interface usually has one default gateway per IP family. */
export const GATEWAYS_MAX = 16;
/** The most routes published per interface and IP family. They take about 500 bytes. */
export const ROUTES_MAX = 8;
/** systemd gives an interface up to five alternative names. */
export const ALT_NAMES_MAX = 16;
/** A bond has a few members, with at most two MACs each. */
export const BOND_MACS_MAX = 32;
/** A valid Linux interface name: up to 15 characters, without white space, `/` or `:`. */
export const LINK_NAME = /^[^\s/:]{1,15}$/;
/** The length is limited by the kernel's ALTIFNAMSIZ. */
const ALT_NAME = /^[^\s/:]{1,127}$/;

/**
 * The destinations for which the kernel may reply by proxy ARP on an interface: "subnets" is the addresses in the
 * interface's connected subnets, and "others" is all addresses outside them.
 */
const PROXY_ARP_SCOPES = ["subnets", "others"] as const;

export type ProxyArpScope = (typeof PROXY_ARP_SCOPES)[number];

export interface InterfaceRoute {
  /** The destination in CIDR form. */
  readonly to: string;
  /** The next hop. Absent if the destination is on-link, and for a default route. */
  readonly via?: string;
}

/** One interface that the node may announce on. */
export interface SpeakerInterface {
  readonly name: string;
  /**
   * Alternative names of the interface (`altname` in `ip link`). Absent if there are none, or if an older speaker wrote
   * the Lease.
   */
  readonly altNames?: readonly string[] | undefined;
  /** Six lower-case hex pairs. */
  readonly mac: string;
  /**
   * The MACs of the bond's members, sorted and excluding `mac`. In balance-alb mode the kernel may send ARP replies
   * from any of them. Absent if there is no bond, or if an older speaker wrote the Lease.
   */
  readonly bondMacs?: readonly string[] | undefined;
  /**
   * The addresses for which the kernel replies by proxy ARP on this interface. Absent if there are none, or if an older
   * speaker wrote the Lease.
   */
  readonly proxyArp?: readonly ProxyArpScope[] | undefined;
  /**
   * The addresses of the interface's default gateways. The controller never allocates them to a Service. Absent if
   * there are none, or if an older speaker wrote the Lease.
   */
  readonly gateways?: readonly string[] | undefined;
  /**
   * The routes by which replies to clients leave through this interface, of both families. Only the CLI reads them.
   * Absent if an older speaker wrote the Lease, and empty if there are none.
   */
  readonly routes?: readonly InterfaceRoute[] | undefined;
  /** Connected subnets in CIDR form, both families. */
  readonly subnets: readonly string[];
  readonly carrier: boolean;
  /**
   * The link-local IPv6 address in canonical form; "" if there is none. Other nodes send neighbour solicitations to it
   * to check that this node is alive.
   */
  readonly linkLocal: string;
  /**
   * The node's own IPv4 address on the interface, for which the kernel replies even if the speaker is down; "" if there
   * is none.
   */
  readonly address4: string;
  /**
   * The node's own addresses on the interface, of both families, sorted. Excludes temporary and link-local addresses.
   * Empty if an older speaker wrote the Lease.
   */
  readonly addresses: readonly string[];
}

/** All the MACs from which an interface may send. */
export function interfaceMacs({ mac, bondMacs = [] }: Pick<SpeakerInterface, "mac" | "bondMacs">): readonly string[] {
  return [mac, ...bondMacs];
}

/**
 * Serialises the annotation `berth.dev/interfaces`. Equal input gives equal text. The interfaces are not sorted but
 * stay in this node's order of preference. When another node hands a Service address over to this one, it records which
 * interface will announce the address, and it needs that order to make the same choice as this node.
 */
export function serializeInterfaces(nodeInfo: { readonly interfaces: readonly SpeakerInterface[] }): string {
  return serializeInterfaceList(nodeInfo.interfaces);
}

/** Cached, because a speaker compares the text at every renewal of any Lease. */
const serializeInterfaceList = memoizeByIdentity((interfaces: readonly SpeakerInterface[]) =>
  JSON.stringify(
    interfaces.slice(0, INTERFACES_MAX).map((iface) => ({
      name: iface.name,
      ...(iface.altNames === undefined || iface.altNames.length === 0 ? {} : { altNames: iface.altNames }),
      mac: iface.mac,
      ...(interfaceMacs(iface).length === 1 ? {} : { bondMacs: iface.bondMacs }),
      proxyArp: iface.proxyArp,
      gateways: iface.gateways,
      routes: iface.routes,
      subnets: [...iface.subnets].sort(),
      carrier: iface.carrier,
      linkLocal: iface.linkLocal,
      address4: iface.address4,
      addresses: iface.addresses,
    })),
  ),
);

/** More than the nodes that should take part in layer 2, whose Leases each speaker receives. */
const MAX_CACHED_ANNOTATIONS = 128;

/** Cached, because every renewal of a Lease repeats the annotation. */
export const parseInterfaces: (text: string) => readonly SpeakerInterface[] = memoize(
  (text) =>
    items(parseJson(text))
      .slice(0, INTERFACES_MAX)
      .map(parseInterface)
      .filter((iface) => iface !== undefined),
  MAX_CACHED_ANNOTATIONS,
);

/**
 * Parses one published interface. Unknown fields from newer versions are ignored, and an interface without a valid name
 * or MAC is dropped. Other nodes build failure detection probes from the published MAC and IP addresses, so these are
 * validated here instead of trusting the writer of the Lease.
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
    ...(Array.isArray(entry["routes"]) ? { routes: parseRoutes(entry["routes"]) } : {}),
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

function parseRoutes(raw: Json): readonly InterfaceRoute[] {
  return items(raw)
    .slice(0, 2 * ROUTES_MAX)
    .flatMap((item) => {
      const to = asText(fields(item)["to"]) ?? "";
      const via = canonicalAddressOrEmpty(asText(fields(item)["via"]), () => true);
      return parseCidr(to).ok ? [{ to, ...(via === "" ? {} : { via }) }] : [];
    });
}

/** The canonical form of an address that passes `isAccepted`; "" for anything else. */
function canonicalAddressOrEmpty(text: string | undefined, isAccepted: (ip: Ip) => boolean): string {
  const ip = parseIp(text ?? "");
  return ip.ok && isAccepted(ip.value) ? formatIp(ip.value) : "";
}

/** fe80::/10 (RFC 4291 section 2.5.6). */
function isLinkLocal6(ip: Ip): boolean {
  return ip.family === 6 && ip.value >> 118n === 0xfe80n >> 6n;
}
