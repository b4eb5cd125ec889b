/** Builds the frames that Berth sends on its own initiative: announcements and probes. */
import { formatIp, parseIp } from "../../../lib/address/ip.ts";
import { formatMac } from "../../../lib/address/mac.ts";
import { multicastMac, solicitedNodeGroup } from "../../../lib/address/ndp.ts";
import { assertNever, BerthError } from "../../../lib/runtime/errors.ts";
import { BROADCAST_MAC, ETHER_TYPE_ARP, ETHER_TYPE_IPV6, encodeEthernet } from "../../sockets/ethernet.ts";
import type { DetectorProbe } from "../detector/types.ts";
import { encodeArp } from "../packet/arp.ts";
import { ALL_NODES, encodeNd } from "../packet/ndp-codec.ts";

const NO_MAC = "00:00:00:00:00:00";
const ALL_NODES_MAC = "33:33:00:00:00:01";

/** An IPv4 address is announced by an ARP request and an ARP reply, an IPv6 address by an unsolicited advertisement. */
export type AnnouncementForm = "request" | "reply" | "advertisement";

/** A frame to send on `interface`. `address` is the IP address that it announces or probes. */
export type OutgoingFrame = { readonly interface: string; readonly address: string } & (
  | { readonly type: "announcement"; readonly form: AnnouncementForm }
  | { readonly type: "probe"; readonly to?: string | undefined; readonly from?: string | undefined }
  | ({ readonly type: "detector-probe" } & DetectorProbe)
  /** An advertisement for one client, which the kernel has redirected to an outdated MAC. */
  | { readonly type: "correction"; readonly client: Destination }
);

interface Destination {
  readonly mac: string;
  readonly address: string;
}

export interface FrameOutput {
  /** Sends the frames in order. Returns the interfaces on which a frame could not be sent. */
  send(frames: readonly OutgoingFrame[], counter: SentCounter): ReadonlySet<string>;
}

/** The counters for sent frames that are not replies. */
export type SentCounter = "announcements-sent" | "corrections-sent" | "probes-sent" | "liveness-sent";

/** Writes the frame with `mac` as its source, and returns its end offset. */
export function writeFrame(frame: OutgoingFrame, mac: string, out: Uint8Array, offset: number): number {
  switch (frame.type) {
    case "announcement":
      return writeAnnouncement(frame.form, frame.address, mac, out, offset);
    case "probe":
      return writeProbe(frame.address, mac, out, offset, frame.to, frame.from);
    case "detector-probe":
      return writeDetectorProbe(frame, mac, out, offset);
    case "correction":
      return writeAdvertisementTo(frame.client, frame.address, mac, out, offset);
    default:
      return assertNever(frame);
  }
}

/**
 * Writes an announcement and returns its end offset. ARP has the request form of RFC 5227 section 2.3 (target MAC zero)
 * and a reply form. The reply's target MAC equals its sender MAC, or Linux would ignore it for a neighbour entry that
 * was updated within the last second (the `locktime` sysctl). NDP follows RFC 4861 section 7.2.6, with the solicited
 * flag clear and the override flag set.
 */
export function writeAnnouncement(
  form: AnnouncementForm,
  address: string,
  mac: string,
  out: Uint8Array,
  offset: number,
): number {
  if (form === "advertisement")
    return writeAdvertisementTo({ mac: ALL_NODES_MAC, address: ALL_NODES }, address, mac, out, offset);
  const arpOffset = encodeEthernet({ destination: BROADCAST_MAC, source: mac, etherType: ETHER_TYPE_ARP }, out, offset);
  const targetMac = form === "request" ? NO_MAC : mac;
  const packet = { operation: form, senderMac: mac, senderIp: address, targetMac, targetIp: address };
  return encodeArp(packet, out, arpOffset);
}

/**
 * Writes an unsolicited advertisement that maps `address` to `mac`, addressed to one host or group (RFC 4861 section
 * 7.2.6). Returns its end offset.
 */
function writeAdvertisementTo(to: Destination, address: string, mac: string, out: Uint8Array, offset: number): number {
  const ipOffset = encodeEthernet({ destination: to.mac, source: mac, etherType: ETHER_TYPE_IPV6 }, out, offset);
  const flags = { router: false, solicited: false, override: true };
  const addresses = { source: address, destination: to.address, target: address };
  return encodeNd({ type: "advertisement", ...addresses, ...flags, linkLayer: mac }, out, ipOffset);
}

/**
 * Writes a probe that checks whether an address is in use, and returns its end offset. It is an ARP probe (RFC 5227
 * section 2.1.1) or a solicitation for duplicate address detection (RFC 4862 section 5.4.2).
 *
 * If `to` is set, the frame is sent only to that MAC. The IPv6 destination is still the multicast group, not the probed
 * address. A Service address is not configured on the node that announces it, so that node's kernel would forward a
 * packet sent to the address itself.
 *
 * If `from` is set, it is one of this node's addresses and becomes the sender address. The frame is then an ordinary
 * request (RFC 826, RFC 4861 section 7.2.2), which does not suggest that this node wants the probed address.
 */
export function writeProbe(
  address: string,
  mac: string,
  out: Uint8Array,
  offset: number,
  to?: string,
  from?: string,
): number {
  const ip = parseIp(address);
  if (!ip.ok) throw new BerthError("internal", ip.reason);
  if (ip.value.family === 6) {
    const group = solicitedNodeGroup(ip.value);
    const destination = to ?? formatMac(multicastMac(group));
    const ipOffset = encodeEthernet({ destination, source: mac, etherType: ETHER_TYPE_IPV6 }, out, offset);
    const addresses = { source: from ?? "::", destination: formatIp(group), target: address };
    return encodeNd(
      { type: "solicitation", ...addresses, ...(from === undefined ? {} : { linkLayer: mac }) },
      out,
      ipOffset,
    );
  }
  const arpOffset = encodeEthernet(
    { destination: to ?? BROADCAST_MAC, source: mac, etherType: ETHER_TYPE_ARP },
    out,
    offset,
  );
  const packet = {
    operation: "request",
    senderMac: mac,
    senderIp: from ?? "0.0.0.0",
    targetMac: NO_MAC,
    targetIp: address,
  } as const;
  return encodeArp(packet, out, arpOffset);
}

/**
 * Writes a probe that the failure detector sends to a target, and returns its end offset. For IPv4 it is a unicast or
 * broadcast ARP request from this node's address (RFC 826). For IPv6 it is a solicitation with a source link-layer
 * option (RFC 4861 section 4.3), sent to the target's link-local address or to all nodes. It is never sent to the
 * probed Service address, because the target's kernel would forward it.
 */
export function writeDetectorProbe(probe: DetectorProbe, mac: string, out: Uint8Array, offset: number): number {
  const { address, source } = probe;
  if (address.includes(":")) {
    const destination = probe.mac === "" ? ALL_NODES_MAC : probe.mac;
    const ipOffset = encodeEthernet({ destination, source: mac, etherType: ETHER_TYPE_IPV6 }, out, offset);
    const addresses = {
      source,
      destination: probe.destination === "" ? ALL_NODES : probe.destination,
      target: address,
    };
    return encodeNd({ type: "solicitation", ...addresses, linkLayer: mac }, out, ipOffset);
  }
  const destination = probe.mac === "" ? BROADCAST_MAC : probe.mac;
  const arpOffset = encodeEthernet({ destination, source: mac, etherType: ETHER_TYPE_ARP }, out, offset);
  const packet = {
    operation: "request",
    senderMac: mac,
    senderIp: source,
    targetMac: NO_MAC,
    targetIp: address,
  } as const;
  return encodeArp(packet, out, arpOffset);
}
