/** A captured frame and its timestamp, in milliseconds since the Unix epoch with microsecond precision. */
export interface CapturedFrame {
  readonly timeMs: number;
  readonly bytes: Uint8Array;
}

const globalHeaderBytes = 24;
const recordHeaderBytes = 16;
const frameBytesMax = 262_144;

/**
 * Splits a pcap stream into frames incrementally. It returns the complete frames and keeps the rest for the next chunk.
 * The format is draft-ietf-opsawg-pcap, little-endian with microseconds, which is what tcpdump writes on our machines.
 */
export class PcapSplitter {
  #pending = Buffer.alloc(0);
  #started = false;

  push(chunk: Uint8Array): CapturedFrame[] {
    this.#pending = Buffer.concat([this.#pending, chunk]);
    const frames: CapturedFrame[] = [];
    if (!this.#started) {
      if (this.#pending.length < globalHeaderBytes) return frames;
      if (this.#pending.readUInt32LE(0) !== 0xa1b2c3d4) throw new RangeError("not a little-endian pcap stream");
      this.#pending = this.#pending.subarray(globalHeaderBytes);
      this.#started = true;
    }
    while (this.#pending.length >= recordHeaderBytes) {
      const size = this.#pending.readUInt32LE(8);
      if (size > frameBytesMax) throw new RangeError(`a frame of ${size} bytes: the pcap stream is broken`);
      if (this.#pending.length < recordHeaderBytes + size) break;
      const timeMs = this.#pending.readUInt32LE(0) * 1000 + this.#pending.readUInt32LE(4) / 1000;
      const bytes = Uint8Array.from(this.#pending.subarray(recordHeaderBytes, recordHeaderBytes + size));
      frames.push({ timeMs, bytes });
      this.#pending = this.#pending.subarray(recordHeaderBytes + size);
    }
    return frames;
  }
}

/**
 * The fields of a frame that the end-to-end tests check. The decoder is independent of the speaker's, so that each
 * checks the other.
 */
export interface DecodedFrame {
  readonly timeMs: number;
  readonly source: string;
  readonly destination: string;
  readonly etherType: number;
  readonly arp?: {
    readonly operation: "request" | "reply" | "other";
    readonly senderMac: string;
    readonly senderIp: string;
    readonly targetMac: string;
    readonly targetIp: string;
  };
  readonly nd?: {
    readonly kind: "solicitation" | "advertisement";
    readonly sourceIp: string;
    readonly destinationIp: string;
    readonly hopLimit: number;
    readonly target: string;
    /** Router, solicited, override: RFC 4861 section 4.4. */
    readonly flags: { readonly router: boolean; readonly solicited: boolean; readonly override: boolean };
    /** From the first source (1) or target (2) link-layer address option. */
    readonly linkLayerAddress?: string;
  };
  readonly dhcp?: {
    readonly type: (typeof DHCP_TYPES)[number];
    /** `chaddr` */
    readonly clientMac: string;
  };
}

/** The values of option 53, from 1 on (RFC 2132 section 9.6). */
const DHCP_TYPES = ["DISCOVER", "OFFER", "REQUEST", "DECLINE", "ACK", "NAK", "RELEASE"] as const;

function mac(bytes: Uint8Array, at: number): string {
  return Array.from(bytes.subarray(at, at + 6), (byte) => byte.toString(16).padStart(2, "0")).join(":");
}

function ipv4(bytes: Uint8Array, at: number): string {
  return bytes.subarray(at, at + 4).join(".");
}

/** RFC 5952: lower case, the first longest run of two or more zero groups as "::". */
function ipv6(bytes: Uint8Array, at: number): string {
  const groups = Array.from({ length: 8 }, (_, i) =>
    ((bytes[at + 2 * i] ?? 0) * 256 + (bytes[at + 2 * i + 1] ?? 0)).toString(16),
  );
  const text = groups.join(":");
  const runs = [...text.matchAll(/\b0(:0)+\b/g)].sort((a, b) => b[0].length - a[0].length || a.index - b.index);
  const run = runs[0];
  if (run === undefined) return text;
  const before = text.slice(0, run.index).replace(/:$/, "");
  return `${before}::${text.slice(run.index + run[0].length).replace(/^:/, "")}`;
}

function arpOf(bytes: Uint8Array): DecodedFrame["arp"] | undefined {
  if (bytes.length < 42) return undefined;
  const operation = (bytes[20] ?? 0) * 256 + (bytes[21] ?? 0);
  return {
    operation: operation === 1 ? "request" : operation === 2 ? "reply" : "other",
    senderMac: mac(bytes, 22),
    senderIp: ipv4(bytes, 28),
    targetMac: mac(bytes, 32),
    targetIp: ipv4(bytes, 38),
  };
}

/**
 * Neighbour discovery without extension headers (RFC 4861 sections 4.3 and 4.4): Ethernet 14, IPv6 40, ICMPv6 24 bytes.
 */
function ndOf(bytes: Uint8Array): DecodedFrame["nd"] | undefined {
  const type = bytes[54];
  if (bytes.length < 78 || bytes[20] !== 58 || (type !== 135 && type !== 136)) return undefined;
  const flags = bytes[58] ?? 0;
  const hasOption = bytes.length >= 86 && (bytes[78] === 1 || bytes[78] === 2) && bytes[79] === 1;
  return {
    kind: type === 135 ? "solicitation" : "advertisement",
    sourceIp: ipv6(bytes, 22),
    destinationIp: ipv6(bytes, 38),
    hopLimit: bytes[21] ?? 0,
    target: ipv6(bytes, 62),
    flags: { router: (flags & 0x80) !== 0, solicited: (flags & 0x40) !== 0, override: (flags & 0x20) !== 0 },
    ...(hasOption ? { linkLayerAddress: mac(bytes, 80) } : {}),
  };
}

/** DHCP without IP options (RFC 2131 section 2): Ethernet 14, IPv4 20, UDP 8, and 240 bytes before the options. */
function dhcpOf(bytes: Uint8Array): DecodedFrame["dhcp"] | undefined {
  if (bytes[23] !== 17 || bytes[36] !== 0 || (bytes[37] !== 67 && bytes[37] !== 68)) return undefined;
  let at = 282;
  while (at < bytes.length && bytes[at] !== 53) at += bytes[at] === 0 ? 1 : 2 + (bytes[at + 1] ?? 0);
  const type = DHCP_TYPES[(bytes[at + 2] ?? 0) - 1];
  return type === undefined ? undefined : { type, clientMac: mac(bytes, 70) };
}

/** Decodes as much of a frame as the tests need. */
export function decodeFrame(frame: CapturedFrame): DecodedFrame {
  const { bytes, timeMs } = frame;
  const etherType = (bytes[12] ?? 0) * 256 + (bytes[13] ?? 0);
  const arp = etherType === 0x0806 ? arpOf(bytes) : undefined;
  const nd = etherType === 0x86dd ? ndOf(bytes) : undefined;
  const dhcp = etherType === 0x0800 ? dhcpOf(bytes) : undefined;
  return {
    timeMs,
    source: mac(bytes, 6),
    destination: mac(bytes, 0),
    etherType,
    ...(arp === undefined ? {} : { arp }),
    ...(nd === undefined ? {} : { nd }),
    ...(dhcp === undefined ? {} : { dhcp }),
  };
}
