/** The VirtualIP custom resource. The controller writes its spec, and the speakers elect its holder. */
import { formatMac, parseMac } from "../address/mac.ts";
import { parseConditions } from "./conditions.ts";
import { asObject, asText, fields, type Json, parseMeta, texts } from "./decode.ts";
import * as field from "./field.ts";
import { INHERITED_FIELDS, type InheritedSettings } from "./ip-pool.ts";
import { API_VERSION, type Condition, type ObjectMeta } from "./meta.ts";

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
/**
 * Marks an IPv4 address that the controller restored from a Service's status before its pool existed. If that pool
 * arrives with `spec.dhcp`, the address gets a lease, unlike a static address whose pool is changed to DHCP.
 */
export const AWAITS_POOL_ANNOTATION = "berth.dev/awaits-pool";

/** These two limits are in the VirtualIP schema. The second follows from the ring size in speaker/nftables/rules.ts. */
export const SOURCE_RANGES_MAX = 256;
const PREVIOUS_HOLDERS_MAX = 14;

const PORT_FIELDS = {
  name: field.omitEmpty(field.textOrEmpty),
  protocol: field.required(field.oneOf("TCP", "UDP", "SCTP")),
  port: field.required(field.integer),
};

const SERVICE_FIELDS = {
  namespace: field.required(field.text),
  name: field.required(field.text),
  uid: field.required(field.text),
  externalTrafficPolicy: field.withDefault(field.oneOf("Cluster", "Local"), "Cluster"),
  ports: field.list(field.object(PORT_FIELDS)),
  /**
   * The value of the Service's `berth.dev/renumber` annotation when it got this address; absent or "" if it had none. A
   * new value on the Service requests a different address.
   */
  renumber: field.omitEmpty(field.text),
  /** The Service's `loadBalancerSourceRanges`, at most SOURCE_RANGES_MAX of them. Absent if it has none. */
  sourceRanges: field.nonEmpty(field.plain(texts)),
};
export type VirtualIPService = field.Values<typeof SERVICE_FIELDS>;

const QUARANTINE_FIELDS = {
  /** In RFC 3339 format. */
  until: field.required(field.text),
  /** How many times in a row the address has been quarantined. */
  times: field.withDefault(field.integer, 1),
  /** The foreign host's MAC. */
  mac: field.textOrEmpty,
};
/** Why and for how long an address is kept out of allocation after a foreign host was found using it. */
export type Quarantine = field.Values<typeof QUARANTINE_FIELDS>;

/** A quarantine without an end is read as none. */
const optionalQuarantine: field.Field<Quarantine | undefined> = {
  parse: (raw) => field.parseFields(QUARANTINE_FIELDS, raw),
  toJson: (quarantine) => field.fieldsJson(QUARANTINE_FIELDS, quarantine),
};

const DHCP_FIELDS = {
  /** The synthetic MAC that identifies the lease. */
  mac: field.textOrEmpty,
  /** Absent if the VirtualIP was recreated and no speaker has reported on the lease since. */
  server: field.text,
};
export type VipDhcp = field.Values<typeof DHCP_FIELDS>;

export const DHCP_STATUS_FIELDS = {
  /** By the clock of the node that renewed the lease, in RFC 3339 format. For display only. */
  leaseEnd: field.text,
  leaseSeconds: field.integer,
  /** Where the DHCP client runs. */
  node: field.text,
  interface: field.text,
};
export type VipDhcpStatus = field.Values<typeof DHCP_STATUS_FIELDS>;

/** Whether the DHCP server's lease covers the address. Only a VirtualIP with `spec.dhcp` has this condition. */
export const LEASED_CONDITION = "Leased";

/** The fields of the spec that do not come from the pool. */
export const ALLOCATION_FIELDS = {
  /** In canonical form. The object's name is derived from it. */
  address: field.required(field.text),
  pool: field.textOrEmpty,
  /** The Services as one string for a kubectl column (see `usedByText`). Absent if a user removed the field. */
  usedBy: field.text,
  services: field.list(field.object(SERVICE_FIELDS)),
  /** The Services' `berth.dev/sharing-key` annotation. Absent or "" if the address is exclusive to one Service. */
  sharingKey: field.omitEmpty(field.text),
  /** A quarantined VirtualIP has no Services. */
  quarantine: optionalQuarantine,
  /**
   * True if a Service had the address before this object was created, from a deleted VirtualIP or from another load
   * balancer. Clients may then be using the address even before this VirtualIP has a holder.
   */
  inUseBefore: field.omitEmpty(field.plain((raw): boolean | undefined => (raw === true ? true : undefined))),
};
const SPEC_FIELDS = {
  ...ALLOCATION_FIELDS,
  /** Absent unless the address is leased from a DHCP server. */
  dhcp: field.optionalObject(DHCP_FIELDS),
  ...INHERITED_FIELDS,
};
export type VirtualIPSpec = field.Values<typeof SPEC_FIELDS>;
/** A spec that the controller writes. It replaces the stored one whole, so it must have every inherited field. */
export type DesiredVipSpec = VirtualIPSpec & InheritedSettings;

const PREVIOUS_HOLDER_FIELDS = {
  node: field.textOrEmpty,
  /** When forwarding to the node ends, by that node's own clock, in RFC 3339 format. */
  until: field.textOrEmpty,
};
type PreviousHolder = field.Values<typeof PREVIOUS_HOLDER_FIELDS>;

/** `node` and `epoch` are required, because the compare-and-set depends on both. */
export const HOLDER_FIELDS = {
  /** Node name; "" if the last holder gave up the address and no node has taken it over. */
  node: field.required(field.text),
  /**
   * The ID of the speaker process that won the election. A rolling update does not change this field, although a new
   * process then announces the address. The node's Lease names its current process.
   */
  instance: field.textOrEmpty,
  /** A counter that rises with each change of the record. */
  epoch: field.required(field.integer),
  /** When the node became the holder, in RFC 3339 format. Informational only. */
  since: field.textOrEmpty,
  interface: field.textOrEmpty,
  /**
   * The MAC of `interface`, as six lower-case hex pairs. An invalid MAC is parsed as "", so that other nodes send no
   * failure detection probes to it.
   */
  mac: field.plain((raw) => {
    const mac = parseMac(asText(raw) ?? "");
    return mac.ok ? formatMac(mac.value) : "";
  }),
  /**
   * During a hand-over, the previous holder; otherwise "". That node keeps announcing until it sees the new holder's
   * announcement, for at most one second.
   */
  from: field.textOrEmpty,
  /** Why the holder last changed, such as "first-holder" or "holder-unreachable". */
  reason: field.textOrEmpty,
  /** Earlier holders that may still have open connections, newest first. Written only with --keep-connections. */
  previous: field.nonEmpty(field.list(field.object(PREVIOUS_HOLDER_FIELDS))),
};
/** The holder record (`status.holder`), which is changed only by compare-and-set. */
export type Holder = field.Values<typeof HOLDER_FIELDS>;

const optionalHolder = field.optional(field.object(HOLDER_FIELDS));

export interface VirtualIP extends VirtualIPSpec {
  readonly meta: ObjectMeta;
  readonly holder: Holder | undefined;
  /** `status.bgp.nodes`: the nodes that announce a route, as text for display. Absent if there are none. */
  readonly bgpNodes?: string | undefined;
  /** `status.dhcp`. */
  readonly dhcpStatus?: VipDhcpStatus | undefined;
  readonly conditions: readonly Condition[];
}

/**
 * Returns undefined if a required part is missing. Nothing is guessed, because the object decides which node announces
 * the address.
 */
export function parseVirtualIP(raw: Json): VirtualIP | undefined {
  const meta = parseMeta(raw);
  const spec = field.parseFields(SPEC_FIELDS, fields(raw)["spec"]);
  const status = fields(fields(raw)["status"]);
  const holder = optionalHolder.parse(status["holder"]);
  if (meta === undefined || spec === undefined || holder === field.INVALID) return undefined;
  const conditions = parseConditions(status["conditions"]);
  const bgpNodes = asText(fields(status["bgp"])["nodes"]);
  const dhcpStatus = asObject(status["dhcp"]) && field.parseFields(DHCP_STATUS_FIELDS, status["dhcp"]);
  const optional = { ...(bgpNodes !== undefined && { bgpNodes }), ...(dhcpStatus && { dhcpStatus }) };
  return { meta, ...spec, holder, conditions, ...optional };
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

export function holderJson(holder: Holder): Json {
  return { ...holder };
}

/** The whole object, for a create request. `name` must be the name derived from the address. */
export function virtualIPJson(name: string, spec: VirtualIPSpec, awaitsPool = false): Json {
  return {
    apiVersion: API_VERSION,
    kind: "VirtualIP",
    metadata: awaitsPool ? { name, annotations: { [AWAITS_POOL_ANNOTATION]: "true" } } : { name },
    spec: virtualIPSpecJson(spec),
  };
}

/**
 * Serialises `spec`, for creation or for a JSON patch that replaces it whole. A merge patch is unsuitable, because it
 * would keep labels that were removed from `l2.nodeSelector`.
 */
export function virtualIPSpecJson(spec: VirtualIPSpec): Json {
  return field.fieldsJson(SPEC_FIELDS, { ...spec, usedBy: usedByText(spec.services) });
}

/** Joins the Services into one string, because a kubectl column shows only the first item of a list. */
export function usedByText(services: readonly VirtualIPService[]): string {
  return services.map((service) => `${service.namespace}/${service.name}`).join(",");
}
