/**
 * No input may crash a decoder: random bytes, truncations, bit flips or wrong lengths. Each input is decoded inside two
 * differently filled buffers, so that an out-of-bounds read shows as a difference. Runs are determined by the seed; see
 * fuzz.ts for longer runs.
 */
import { describe, expect, test } from "@jest/globals";
import { type ArpDropReason, encodeArp } from "../../../../speaker/layer2/packet/arp.ts";
import { type NdDrop, writeChecksum } from "../../../../speaker/layer2/packet/ndp.ts";
import { encodeNd } from "../../../../speaker/layer2/packet/ndp-codec.ts";
import { readRedirect } from "../../../../speaker/layer2/packet/redirect.ts";
import { buildIndex } from "../../../../speaker/layer2/responder/address-index.ts";
import {
  detectAlarm,
  detectClaim,
  type ResponderDrop,
  replyBytes,
  respond,
} from "../../../../speaker/layer2/responder/responder.ts";
import { encodeEthernet } from "../../../../speaker/sockets/ethernet.ts";
import { type Echo, encodeEchoRequest, isEchoReply } from "../../../../speaker/sockets/icmp-echo.ts";
import { longTest } from "../../../long-test.ts";
import { decodeArp, decodeEthernet, decodeNd, MAX_REPLY_BYTES } from "./decoders.ts";
import { hex, toHex } from "./fixtures.ts";
import {
  assertKnownReason,
  assertSame,
  decodeTwice,
  type EmbeddedInput,
  flip,
  forEachInput,
  mutateBytes,
  mutateFrame,
  RUNS,
  recordedFrames,
} from "./fuzz.ts";

const ARP_DROPS: Record<ArpDropReason, true> = {
  "arp-short": true,
  "arp-hardware-type": true,
  "arp-protocol-type": true,
  "arp-lengths": true,
  "arp-operation": true,
  "arp-sender-mac": true,
};
const ND_DROPS: Record<NdDrop, true> = {
  "ip6-short": true,
  "ip6-version": true,
  "ip6-length": true,
  "ip6-next-header": true,
  "ip6-source": true,
  "nd-hop-limit": true,
  "nd-short": true,
  "nd-type": true,
  "nd-code": true,
  "nd-checksum": true,
  "nd-target": true,
  "nd-option-length": true,
  "nd-option-address": true,
  "nd-dad-destination": true,
  "nd-dad-source-option": true,
  "nd-solicited-multicast": true,
};
const DROPS: Record<ResponderDrop, true> = {
  ...ARP_DROPS,
  ...ND_DROPS,
  "ethernet-short": true,
  "ethernet-type": true,
  "ethernet-source": true,
  "not-a-request": true,
  announcement: true,
  "unknown-address": true,
  "not-held-here": true,
  "peer-kernel": true,
};
const OUTCOMES = new Set<string>([...Object.keys(DROPS), "arp-reply", "na-reply", "na-reply-bare"]);

const recorded = recordedFrames();
const frames = [...recorded.values()];
const payloads = frames.map((one) => one.slice(14));
const MAC = hex("02:00:00:00:00:0c");
const eth0 = { name: "eth0", mac: MAC };
const index = buildIndex({
  entries: ["192.0.2.20", "192.0.2.99", "2001:db8::20", "2001:db8::99"].map((address) => ({
    address,
    interface: "eth0",
  })),
  listened: ["192.0.2.10", "2001:db8::97"],
  probed: [],
  lost: new Set(),
}).index;

describe("decoders", () => {
  test("Ethernet: returns a header that round-trips, or too short", () => {
    forEachInput(
      (random) => mutateBytes(random, frames),
      (input) => {
        const [one, other] = decodeTwice(input, ({ bytes, at, end }) => decodeEthernet(bytes, at, end));
        assertSame(one, other);
        assertSame(one.ok, input.length >= 14);
        if (!one.ok) return;
        const out = new Uint8Array(14);
        assertSame(encodeEthernet(one.value, out, 0), 14);
        assertSame(toHex(out), toHex(input.subarray(0, 14)));
      },
    );
  });

  test("ARP: returns a packet that round-trips, or a known drop reason", () => {
    forEachInput(
      (random) => mutateBytes(random, payloads),
      (input) => {
        const [one, other] = decodeTwice(input, ({ bytes, at, end }) => decodeArp(bytes, at, end));
        assertSame(one, other);
        if (!one.ok) return assertKnownReason(ARP_DROPS, one.reason);
        const out = new Uint8Array(28);
        assertSame(encodeArp(one.value, out, 0), 28);
        assertSame(toHex(out), toHex(input.subarray(0, 28)));
      },
    );
  });

  test("neighbour discovery: returns a message that round-trips, or a known drop reason", () => {
    forEachInput(
      (random) => mutateFrame(random, frames).slice(14),
      (input) => {
        const [one, other] = decodeTwice(input, ({ bytes, at, end }) => decodeNd(bytes, at, end));
        assertSame(one, other);
        if (!one.ok) return assertKnownReason(ND_DROPS, one.reason);
        // Unknown options and reserved bits are not kept, so bytes are compared only from the second encoding on.
        const out = new Uint8Array(128);
        const end = encodeNd(one.value, out, 0);
        assertSame(decodeNd(out, 0, end), one);
      },
    );
  });

  test("redirects: returns nothing, or a redirect with the offset of its target", () => {
    const redirect = recorded.get("redirect") as Uint8Array;
    let read = 0;
    forEachInput(
      (random) => mutateBytes(random, [redirect]),
      (input) => {
        const [one, other] = decodeTwice(input, ({ bytes, at, end }) => {
          const decoded = readRedirect(bytes, at, end);
          return decoded && { ...decoded, targetOffset: decoded.targetOffset - at };
        });
        assertSame(one, other);
        if (one === undefined) return;
        read += 1;
        assertSame([one.targetOffset, input.length >= one.targetOffset + 32], [14 + 40 + 8, true]);
      },
    );
    expect(read).toBeGreaterThan(RUNS / 10);
  });

  test("echo: returns a result whatever the lengths in the header", () => {
    const echoes: readonly Echo[] = [4, 6].map((family) => ({
      family: family as 4 | 6,
      identifier: 0x1234,
      sequence: 1,
    }));
    const valid = echoes
      .map((echo) => encodeEchoRequest(echo))
      .flatMap((icmp) => [icmp, Uint8Array.of(0x45, ...new Uint8Array(19), ...icmp)]);
    forEachInput(
      (random) => mutateBytes(random, valid),
      (input) => {
        for (const echo of echoes) assertSame(typeof isEchoReply(input, echo), "boolean");
      },
    );
  });
});

describe("the responder", () => {
  const answered = (bytes: Uint8Array, at: number, end: number) => {
    const out = new Uint8Array(MAX_REPLY_BYTES + 64).fill(0xee);
    const outcome = respond(index, eth0, bytes, at, end, out, 32);
    const length = replyBytes(outcome);
    return {
      outcome,
      length,
      reply: toHex(out.subarray(32, 32 + length)),
      rest: toHex(out.subarray(0, 32)) + toHex(out.subarray(32 + length)),
    };
  };
  const decoded = ({ bytes, at, end }: EmbeddedInput) => ({
    ...answered(bytes, at, end),
    heard: detectClaim(index, bytes, at, end),
    alarm: answered(bytes, at, end).outcome === "not-held-here" ? detectAlarm(index, bytes, at, end) : undefined,
  });

  test("replies to a mutated frame only with a complete, valid frame for an address that it holds", () => {
    const seen = new Set<string>();
    forEachInput(
      (random) => mutateFrame(random, frames),
      (input) => {
        const [one, other] = decodeTwice(input, decoded);
        assertSame(one, other);
        seen.add(one.outcome);
        assertSame([one.outcome, OUTCOMES.has(one.outcome)], [one.outcome, true]);
        assertSame(/^(ee)+$/.test(one.rest), true);
        if (one.length > 0) checkReply(hex(one.reply));
      },
      RUNS * 2,
    );
    // The run is only useful if some inputs got past the first checks.
    for (const outcome of [
      "arp-reply",
      "na-reply",
      "nd-checksum",
      "nd-option-length",
      "nd-dad-source-option",
      "unknown-address",
    ])
      expect(seen).toContain(outcome);
  });

  function checkReply(reply: Uint8Array): void {
    const ether = decodeEthernet(reply, 0, reply.length);
    if (!ether.ok) throw new Error(ether.reason);
    assertSame(ether.value.source, "02:00:00:00:00:0c");
    if (ether.value.etherType === 0x0806) {
      const arp = decodeArp(reply, 14, reply.length);
      assertSame(
        arp.ok && [arp.value.operation, arp.value.senderMac, ["192.0.2.20", "192.0.2.99"].includes(arp.value.senderIp)],
        ["reply", "02:00:00:00:00:0c", true],
      );
      assertSame(arp.ok && arp.value.targetMac, ether.value.destination);
      return;
    }
    const nd = decodeNd(reply, 14, reply.length);
    if (!nd.ok || nd.value.type !== "advertisement") throw new Error(`no advertisement: ${toHex(reply)}`);
    assertSame(["2001:db8::20", "2001:db8::99"].includes(nd.value.target), true);
    assertSame([nd.value.router, nd.value.override, nd.value.linkLayer], [false, true, "02:00:00:00:00:0c"]);
    // The reply goes to all nodes exactly when it is unsolicited.
    assertSame(
      [ether.value.destination === "33:33:00:00:00:01", nd.value.solicited],
      [nd.value.destination === "ff02::1", nd.value.destination !== "ff02::1"],
    );
  }

  test("every truncation of every recorded frame is dropped, or is the whole message without padding", () => {
    for (const [name, whole] of recorded) {
      const expected = decoded({ bytes: whole, at: 0, end: whole.length });
      const message = whole[12] === 0x08 ? 42 : 14 + 40 + ((whole[18] as number) << 8) + (whole[19] as number);
      for (let length = 0; length < whole.length; length++) {
        const [one, other] = decodeTwice(whole.slice(0, length), decoded);
        assertSame(one, other);
        if (length < message)
          expect([name, length, one.length, one.heard, one.alarm]).toEqual([name, length, 0, undefined, undefined]);
        else expect([name, length, one]).toEqual([name, length, expected]);
      }
    }
  });

  longTest("ignores an IPv6 packet with one flipped bit, caught by the checksum or by validation", () => {
    // The Ethernet header, traffic class and flow label are not protected.
    const unprotected = (bit: number) => bit < 14 * 8 || (bit >= 14 * 8 + 4 && bit < 18 * 8);
    for (const [name, whole] of recorded) {
      if (whole[12] !== 0x86) continue;
      for (let bit = 0; bit < whole.length * 8; bit++) {
        if (unprotected(bit)) continue;
        const bytes = whole.slice();
        flip(bytes, bit);
        const { length, heard } = decoded({ bytes, at: 0, end: bytes.length });
        expect([name, bit, length, heard]).toEqual([name, bit, 0, undefined]);
      }
    }
  });

  test("drops a solicitation with any wrong payload length", () => {
    const whole = recorded.get("ns-multicast") as Uint8Array;
    const right = ((whole[18] as number) << 8) | (whole[19] as number);
    for (let value = 0; value <= 0xffff; value++) {
      const bytes = whole.slice();
      bytes.set([value >> 8, value & 0xff], 18);
      const { outcome } = answered(bytes, 0, bytes.length);
      if ((outcome === "na-reply") !== (value === right)) throw new Error(`payload length ${value}: ${outcome}`);
    }
  });

  test("drops a solicitation with any wrong option length", () => {
    const whole = recorded.get("ns-multicast") as Uint8Array;
    for (let value = 0; value <= 0xff; value++) {
      const bytes = whole.slice();
      bytes[14 + 40 + 24 + 1] = value;
      writeChecksum(bytes, 14);
      expect([value, answered(bytes, 0, bytes.length).outcome]).toEqual([
        value,
        value === 1 ? "na-reply" : "nd-option-length",
      ]);
    }
  });
});
