/** The BFD Control packet (RFC 5880 section 4.1), without authentication. */
import { fail, ok, type Result } from "../../../lib/runtime/result.ts";

const STATES = ["admin-down", "down", "init", "up"] as const;
export type BfdState = (typeof STATES)[number];

const PACKET_BYTES = 24;
const VERSION = 1;
const POLL = 0x20;
const FINAL = 0x10;
/**
 * Always set. It tells the router that a BFD failure is not a restart of BGP, so that the router drops the routes
 * despite graceful restart (RFC 5882 section 4.3). The BFD session outlasts a planned restart of the speaker.
 */
const CONTROL_PLANE_INDEPENDENT = 0x08;
const AUTHENTICATION_PRESENT = 0x04;
const MULTIPOINT = 0x01;

export interface BfdPacket {
  readonly state: BfdState;
  readonly diagnostic: number;
  readonly isPoll: boolean;
  readonly isFinal: boolean;
  readonly multiplier: number;
  readonly myDiscriminator: number;
  readonly yourDiscriminator: number;
  readonly desiredTxMs: number;
  readonly requiredRxMs: number;
}

/** Required Min Echo RX Interval stays 0, which declines the Echo function. */
export function encodePacket(packet: BfdPacket): Uint8Array {
  const bytes = new Uint8Array(PACKET_BYTES);
  const flags = (packet.isPoll ? POLL : 0) | (packet.isFinal ? FINAL : 0) | CONTROL_PLANE_INDEPENDENT;
  bytes.set([(VERSION << 5) | packet.diagnostic, (STATES.indexOf(packet.state) << 6) | flags]);
  bytes.set([packet.multiplier, PACKET_BYTES], 2);
  const view = new DataView(bytes.buffer);
  view.setUint32(4, packet.myDiscriminator);
  view.setUint32(8, packet.yourDiscriminator);
  view.setUint32(12, Math.round(packet.desiredTxMs * 1_000));
  view.setUint32(16, Math.round(packet.requiredRxMs * 1_000));
  return bytes;
}

/** Applies the checks of RFC 5880 section 6.8.6 that need no session. Never throws. */
export function decodePacket(bytes: Uint8Array): Result<BfdPacket> {
  const [first = 0, flags = 0, multiplier = 0, length = 0] = bytes;
  if (length < PACKET_BYTES || length > bytes.length) return fail("wrong length");
  if (first >> 5 !== VERSION) return fail("unknown version");
  if ((flags & (AUTHENTICATION_PRESENT | MULTIPOINT)) !== 0) return fail("unsupported flag");
  if (multiplier === 0) return fail("no multiplier");
  const view = new DataView(bytes.buffer, bytes.byteOffset, length);
  const state = STATES[flags >> 6] ?? "down";
  const myDiscriminator = view.getUint32(4);
  const yourDiscriminator = view.getUint32(8);
  if (myDiscriminator === 0 || (yourDiscriminator === 0 && (state === "init" || state === "up")))
    return fail("no discriminator");
  return ok({
    state,
    diagnostic: first & 0x1f,
    isPoll: (flags & POLL) !== 0,
    isFinal: (flags & FINAL) !== 0,
    multiplier,
    myDiscriminator,
    yourDiscriminator,
    desiredTxMs: view.getUint32(12) / 1_000,
    requiredRxMs: view.getUint32(16) / 1_000,
  });
}
