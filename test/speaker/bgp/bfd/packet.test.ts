import { expect, test } from "@jest/globals";
import { decodePacket, encodePacket } from "../../../../speaker/bgp/bfd/packet.ts";
import { assertSame, decodeTwice, forEachInput, mutateBytes } from "../../layer2/packet/fuzz.ts";

const bytesOf = (hex: string) => Uint8Array.fromHex(hex.replaceAll(" ", ""));
const TIMERS = "000493e0 0000c350 00000000";
const UP_WITH_POLL = bytesOf(`23 e8 03 18 fedcba98 00000002 ${TIMERS}`);

test("a packet has the layout of RFC 5880, with the C bit and without echo", () => {
  const packet = {
    state: "up",
    diagnostic: 3,
    isPoll: true,
    isFinal: false,
    multiplier: 3,
    myDiscriminator: 0xfedc_ba98,
    yourDiscriminator: 2,
    desiredTxMs: 300,
    requiredRxMs: 50,
  } as const;
  expect(encodePacket(packet).toHex()).toBe(UP_WITH_POLL.toHex());
  expect(decodePacket(UP_WITH_POLL)).toEqual({ ok: true, value: packet });
});

test.each([
  ["wrong length", "20 c0 03 17 00000001 00000002"],
  ["wrong length", "20 c0 03 19 00000001 00000002"],
  ["unknown version", "00 c0 03 18 00000001 00000002"],
  ["unsupported flag", "20 c4 03 18 00000001 00000002"],
  ["unsupported flag", "20 c1 03 18 00000001 00000002"],
  ["no multiplier", "20 c0 00 18 00000001 00000002"],
  ["no discriminator", "20 40 03 18 00000000 00000002"],
  ["no discriminator", "20 80 03 18 00000001 00000000"],
  ["no discriminator", "20 c0 03 18 00000001 00000000"],
])("%s: %s", (reason, header) => {
  expect(decodePacket(bytesOf(header + TIMERS))).toEqual({ ok: false, reason });
});

test("fuzzing: the decoder stays within its input, and what it accepts survives a round trip", () => {
  const outcomes = new Set<string>();
  forEachInput(
    (random) => mutateBytes(random, [UP_WITH_POLL, bytesOf(`20 40 03 18 00000001 00000000 ${TIMERS}`)]),
    (input) => {
      const [decoded, again] = decodeTwice(input, ({ bytes, at, end }) => decodePacket(bytes.subarray(at, end)));
      assertSame(decoded, again);
      if (decoded.ok) assertSame(decodePacket(encodePacket(decoded.value)), decoded);
      outcomes.add(decoded.ok ? "ok" : decoded.reason);
    },
  );
  expect([...outcomes]).toEqual(expect.arrayContaining(["ok", "wrong length", "unknown version", "unsupported flag"]));
});
