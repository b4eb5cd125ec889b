import { formatMac, parseMac } from "../address/mac.ts";
import { type BgpRules, bgpRulesJson, parseBgpRules } from "./bgp/rules.ts";
import { parseConditions } from "./conditions.ts";
import { asBoolean, asInteger, asText, fields, items, type Json, parseAll, parseMeta, texts } from "./decode.ts";
import { API_VERSION, type Condition, type ObjectMeta, type PortProtocol } from "./meta.ts";
import { type L2Rules, l2RulesJson, parseL2Rules } from "./selector.ts";

export type ExternalTrafficPolicy = "Cluster" | "Local";

/**
 * The maximum length of the Service annotation `berth.dev/renumber`, as limited by the VirtualIP schema. Each new value
 * of that annotation requests a different address for the Service, once.
 */
export const RENUMBER_MAX_LENGTH = 63;

/**
 * Requests that another node announce the address. The value is `NODE/EPOCH`: the target node, and the `Holder.epoch`
 * that the user saw when making the request. A request applies only while that epoch is current. The move raises the
 * epoch, so the request is carried out once.
 */
export const MOVE_TO_ANNOTATION = "berth.dev/move-to";

/** These two limits are in the VirtualIP schema. The second follows from the ring size in speaker/nftables/rules.ts. */
export const SOURCE_RANGES_MAX = 256;
const PREVIOUS_HOLDERS_MAX = 14;

export interface VirtualIPService {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly externalTrafficPolicy: ExternalTrafficPolicy;
  readonly ports: readonly { readonly name: string; readonly protocol: PortProtocol; readonly port: number }[];
  /**
   * The value of the Service's `berth.dev/renumber` annotation when it got this address; absent or "" if it had none. A
   * new value on the Service requests a different address.
   */
  readonly renumber?: string | undefined;
  /** The Service's `loadBalancerSourceRanges`, at most SOURCE_RANGES_MAX of them. Absent if it has none. */
  readonly sourceRanges?: readonly string[] | undefined;
}

/** Why and for how long an address is kept out of allocation after a host outside the cluster was found using it. */
export interface Quarantine {
  /** In RFC 3339 format. */
  readonly until: string;
  /** How many times in a row the address has been quarantined. */
  readonly times: number;
  /** The MAC of the host that uses the address. */
  readonly mac: string;
}

/**
 * The holder record (`status.holder`). The holder is the node elected to announce the address by ARP or NDP. The record
 * is changed only by compare-and-set.
 */
export interface Holder {
  /** Node name; "" if the last holder gave up the address and no node has taken it over. */
  readonly node: string;
  /**
   * The ID of the speaker process (Berth's agent on the node) that won the election. A rolling update does not change
   * this field, although a new process then announces the address. Each node has a Lease that names its current
   * process.
   */
  readonly instance: string;
  /** A counter that rises with each change of the record. */
  readonly epoch: number;
  /** When the node became the holder, in RFC 3339 format. Informational only. */
  readonly since: string;
  readonly interface: string;
  /**
   * The MAC of `interface`, as six lower-case hex pairs. An invalid MAC is parsed as "", so that other nodes send no
   * failure detection probes to it.
   */
  readonly mac: string;
  /**
   * During a hand-over (a planned move), the previous holder; otherwise "". That node keeps announcing until it sees
   * the new holder's announcement, for at most one second.
   */
  readonly from: string;
  /** Why the holder last changed, such as "first-holder" or "holder-unreachable". */
  readonly reason: string;
  /** Earlier holders that may still have open connections, newest first. Written only with --keep-connections. */
  readonly previous?: readonly PreviousHolder[] | undefined;
}

export type PreviousHolder = {
  readonly node: string;
  /** When forwarding to the node ends, by that node's own clock, in RFC 3339 format. */
  readonly until: string;
};

/** The custom resource for one allocated address. The controller writes its spec, and the nodes elect its holder. */
export interface VirtualIP {
  readonly meta: ObjectMeta;
  /** In canonical form. The object's name is derived from it. */
  readonly address: string;
  readonly pool: string;
  readonly services: readonly VirtualIPService[];
  /** The nodes and interfaces that may announce the address, copied from the pool. */
  readonly l2: L2Rules;
  /** The routers to which the address is announced, copied from the pool. Absent unless the pool uses BGP. */
  readonly bgp?: BgpRules | undefined;
  /**
   * The value of the `berth.dev/sharing-key` annotation, which Services must have in common to share an address. Absent
   * or "" if the address is exclusive to one Service.
   */
  readonly sharingKey?: string | undefined;
  /**
   * Set while the address is quarantined because a host outside the cluster uses it. Such a VirtualIP has no Services.
   */
  readonly quarantine?: Quarantine | undefined;
  /**
   * True if a Service had the address before this object was created, from a deleted VirtualIP or from another load
   * balancer. Clients may then be using the address even before this VirtualIP has a holder.
   */
  readonly inUseBefore?: boolean | undefined;
  /** The Services as one string for a kubectl column (see `usedByText`). Absent if a user removed the field. */
  readonly usedBy?: string | undefined;
  readonly holder: Holder | undefined;
  /** `status.bgp.nodes`: the nodes that announce a route, as text for display. Absent if there are none. */
  readonly bgpNodes?: string | undefined;
  readonly conditions: readonly Condition[];
}

/** The part of a VirtualIP that the controller writes. */
export type VirtualIPSpec = Pick<
  VirtualIP,
  "address" | "pool" | "services" | "l2" | "bgp" | "sharingKey" | "quarantine" | "inUseBefore"
>;

/**
 * Parses a VirtualIP. Returns undefined if a required part is missing. Nothing is guessed, because the object decides
 * which node announces the address.
 */
export function parseVirtualIP(raw: Json): VirtualIP | undefined {
  const meta = parseMeta(raw);
  const spec = fields(fields(raw)["spec"]);
  const status = fields(fields(raw)["status"]);
  const address = asText(spec["address"]);
  const services = parseAll(spec["services"], parseService);
  const l2 = parseL2Rules(spec["l2"]);
  if (meta === undefined || address === undefined || services === undefined || l2 === undefined) return undefined;
  const rawHolder = status["holder"] ?? undefined;
  const holder = rawHolder === undefined ? undefined : parseHolder(rawHolder);
  if (rawHolder !== undefined && holder === undefined) return undefined;
  const pool = asText(spec["pool"]) ?? "";
  const sharingKey = asText(spec["sharingKey"]);
  const vip = { meta, address, pool, services, l2, holder, conditions: parseConditions(status["conditions"]) };
  const quarantine = parseQuarantine(spec["quarantine"]);
  const usedBy = asText(spec["usedBy"]);
  const bgp = parseBgpRules(spec["bgp"]);
  const bgpNodes = asText(fields(status["bgp"])["nodes"]);
  return {
    ...vip,
    ...(bgp === undefined ? {} : { bgp }),
    ...(bgpNodes === undefined ? {} : { bgpNodes }),
    ...(usedBy === undefined ? {} : { usedBy }),
    ...(asBoolean(spec["inUseBefore"]) === true ? { inUseBefore: true } : {}),
    ...(sharingKey === undefined ? {} : { sharingKey }),
    ...(quarantine === undefined ? {} : { quarantine }),
  };
}

/** The node that the current holder is requested to hand over to; "" if there is no request for the current epoch. */
export function requestedMoveTarget({ meta, holder }: VirtualIP): string {
  const [node = "", epoch = ""] = (meta.annotations[MOVE_TO_ANNOTATION] ?? "").split("/");
  return holder !== undefined && epoch === String(holder.epoch) ? node : "";
}

/** The current time on a node's wall clock, in milliseconds. The nodes' clocks need not agree. */
export type WallMsOf = (node: string) => number;

/** The previous holders to which connections are still forwarded. */
export function drainingHolders(holder: Holder | undefined, wallMsOf: WallMsOf): readonly PreviousHolder[] {
  return (holder?.previous ?? []).filter(({ node, until }) => Date.parse(until) > wallMsOf(node));
}

/** The value of `previous` for the record `next`, which replaces `current`. */
export function nextPreviousHolders(
  current: Holder | undefined,
  next: Pick<Holder, "node" | "reason">,
  wallMsOf: WallMsOf,
  drainMs: number,
): readonly PreviousHolder[] {
  const node = current === undefined || next.reason === "holder-unreachable" ? "" : current.node;
  return [{ node, until: new Date(wallMsOf(node) + drainMs).toISOString() }, ...drainingHolders(current, wallMsOf)]
    .filter((previous) => previous.node !== "" && previous.node !== next.node)
    .slice(0, PREVIOUS_HOLDERS_MAX);
}

function parseQuarantine(raw: Json | undefined): Quarantine | undefined {
  const { until, times, mac } = fields(raw);
  const text = asText(until);
  return text === undefined ? undefined : { until: text, times: asInteger(times) ?? 1, mac: asText(mac) ?? "" };
}

function parseService(raw: Json): VirtualIPService | undefined {
  const service = fields(raw);
  const namespace = asText(service["namespace"]);
  const name = asText(service["name"]);
  const uid = asText(service["uid"]);
  const ports = parseAll(service["ports"], parsePort);
  if (namespace === undefined || name === undefined || uid === undefined || ports === undefined) return undefined;
  const externalTrafficPolicy = asText(service["externalTrafficPolicy"]) === "Local" ? "Local" : "Cluster";
  const renumber = asText(service["renumber"]);
  const sourceRanges = texts(service["sourceRanges"]);
  const entry = {
    namespace,
    name,
    uid,
    externalTrafficPolicy,
    ports,
    ...(sourceRanges.length > 0 && { sourceRanges }),
  } as const;
  return renumber === undefined ? entry : { ...entry, renumber };
}

function parsePort(raw: Json): VirtualIPService["ports"][number] | undefined {
  const { name, protocol, port } = fields(raw);
  const number = asInteger(port);
  if (number === undefined || !(protocol === "TCP" || protocol === "UDP" || protocol === "SCTP")) return undefined;
  return { name: asText(name) ?? "", protocol, port: number };
}

/** Parses `status.holder`. Returns undefined without a node or an epoch, since the compare-and-set depends on both. */
export function parseHolder(raw: Json): Holder | undefined {
  const holder = fields(raw);
  const node = asText(holder["node"]);
  const epoch = asInteger(holder["epoch"]);
  if (node === undefined || epoch === undefined) return undefined;
  const text = (field: string) => asText(holder[field]) ?? "";
  const mac = parseMac(text("mac"));
  const previous = items(holder["previous"])
    .map(fields)
    .map((entry) => ({ node: asText(entry["node"]) ?? "", until: asText(entry["until"]) ?? "" }));
  return {
    node,
    instance: text("instance"),
    epoch,
    since: text("since"),
    interface: text("interface"),
    mac: mac.ok ? formatMac(mac.value) : "",
    from: text("from"),
    reason: text("reason"),
    ...(previous.length > 0 && { previous }),
  };
}

export function holderJson(holder: Holder): Json {
  return { ...holder };
}

/** The whole object, for a create request. `name` must be the name derived from the address. */
export function virtualIPJson(name: string, spec: VirtualIPSpec): Json {
  return {
    apiVersion: API_VERSION,
    kind: "VirtualIP",
    metadata: { name },
    spec: virtualIPSpecJson(spec),
  };
}

/**
 * Serialises `spec`, for creation or for a JSON patch that replaces it whole. A merge patch is unsuitable, because it
 * would keep labels that were removed from `l2.nodeSelector`.
 */
export function virtualIPSpecJson(spec: VirtualIPSpec): Json {
  return {
    address: spec.address,
    pool: spec.pool,
    usedBy: usedByText(spec.services),
    services: spec.services.map((service) => ({
      namespace: service.namespace,
      name: service.name,
      uid: service.uid,
      externalTrafficPolicy: service.externalTrafficPolicy,
      ports: service.ports.map(({ name, protocol, port }) =>
        name === "" ? { protocol, port } : { name, protocol, port },
      ),
      ...((service.renumber ?? "") === "" ? {} : { renumber: service.renumber }),
      ...(service.sourceRanges === undefined ? {} : { sourceRanges: service.sourceRanges }),
    })),
    ...((spec.sharingKey ?? "") === "" ? {} : { sharingKey: spec.sharingKey }),
    ...(spec.quarantine === undefined ? {} : { quarantine: { ...spec.quarantine } }),
    ...(spec.inUseBefore === true ? { inUseBefore: true } : {}),
    l2: l2RulesJson(spec.l2),
    ...(spec.bgp === undefined ? {} : { bgp: bgpRulesJson(spec.bgp) }),
  };
}

/** Joins the Services into one string, because a kubectl column shows only the first item of a list. */
export function usedByText(services: readonly VirtualIPService[]): string {
  return services.map((service) => `${service.namespace}/${service.name}`).join(",");
}
