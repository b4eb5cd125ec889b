/** A BGP peer in the fields of Berth's BGPPeer, and readers for the fields that MetalLB and OpenELB share. */
import { checkUsable, formatIp, parseIp } from "../../../lib/address/ip.ts";
import type { BfdTimers } from "../../../lib/model/bgp/peer.ts";
import type { LabelSelector } from "../../../lib/model/selector.ts";
import type { FieldReader } from "../input/field-reader.ts";
import type { InputLocation } from "../input/report.ts";
import type { PasswordSource } from "./passwords.ts";

export interface PeerDraft {
  readonly at: InputLocation;
  readonly name: string;
  readonly asn: number;
  /** Each group becomes one BGPPeer, because a BGPPeer has only one node selector and one local AS number. */
  readonly nodeGroups: readonly { readonly localASN: number; readonly selector?: LabelSelector | undefined }[];
  readonly router: Router;
  readonly port: number | undefined;
  readonly holdSeconds: number | undefined;
  readonly restartSeconds?: number | undefined;
  readonly bfd?: Partial<Record<keyof BfdTimers, number | undefined>> | undefined;
  readonly password: PasswordSource | undefined;
}

type Router = { readonly addresses: readonly string[] } | { readonly interface: string };

export const PEER_SKIPPED = "is not supported, so this peer was not imported";
export const VRF_NOTE = `${PEER_SKIPPED}. Berth peers only in the default VRF. If the router is reachable there, create the BGPPeer yourself`;
export const ROUTER_ID_NOTE =
  "was not imported. Each node derives its own router ID. Check that the router does not require this one";

const AS_TRANS = 23_456;

export function readAsn(reader: FieldReader, field: string): number | undefined {
  const asn = reader.integerInRange(field, 1, 4_294_967_294);
  return asn === AS_TRANS ? reader.reject(field, "is reserved (AS_TRANS). Use the real AS number") : asn;
}

/** Returns undefined, with a problem or a note, if no BGPPeer can name the router. */
export function readRouter(reader: FieldReader, addressField: string, interfaceField: string): Router | undefined {
  const [address, name] = [reader.text(addressField), reader.text(interfaceField)];
  if (address === "" && name !== "")
    return /^[^/:%*?\s]{1,15}$/.test(name)
      ? { interface: name }
      : reader.reject(interfaceField, "must be an interface name, such as eth1");
  const ip = parseIp(address.replace(/%.*/, ""));
  if (!ip.ok) return reader.reject(addressField, "must be the router's IP address, such as 10.0.0.1");
  const text = formatIp(ip.value);
  // Unlike an IPPool, a BGPPeer accepts IPv4 link-local and loopback addresses.
  if (checkUsable(ip.value).ok || /^(169\.254\.|127\.|::1$)/.test(text)) return { addresses: [text] };
  const remedy = "Create a BGPPeer with another address of the router, or with spec.interface for a link-local one";
  reader.note(`${reader.location(addressField).path} "${address}" ${PEER_SKIPPED}. ${remedy}`);
  return undefined;
}
