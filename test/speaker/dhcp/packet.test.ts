import { expect, test } from "@jest/globals";
import { decodeFrame, encodeFrame, SERVER_TEXT_MAX } from "../../../speaker/dhcp/packet.ts";
import { internetChecksum, write16 } from "../../../speaker/sockets/bytes.ts";
import { assertSame, decodeTwice, forEachInput, mutateBytes } from "../layer2/packet/fuzz.ts";

const MAC = "06:00:00:00:00:0a";
const ACK = [53, 1, 5];
const SERVER = [54, 4, 192, 0, 2, 1];
const SECONDS = [51, 4, 0, 0, 0, 120];
const DECODED = {
  type: "ack",
  xid: 0xf102_0304,
  mac: MAC,
  address: "192.0.2.100",
  server: "192.0.2.1",
  seconds: 120,
  text: "",
};

/** A reply with a wrong UDP checksum, as offload leaves it. `changes` maps offsets in the frame to their bytes. */
function reply(options: readonly number[], changes: Readonly<Record<number, readonly number[]>> = {}): Uint8Array {
  const frame = new Uint8Array(282 + options.length);
  const valid = {
    12: [8, 0, 0x45],
    22: [64, 17],
    34: [0, 67, 0, 68, 0, 0, 0xba, 0xad, 2, 1, 6, 0, 0xf1, 2, 3, 4],
    58: [192, 0, 2, 100],
    70: [6, 0, 0, 0, 0, 10],
    278: [99, 130, 83, 99, ...options],
  };
  for (const [offset, bytes] of Object.entries(valid)) frame.set(bytes, Number(offset));
  write16(frame, 16, frame.length - 14);
  write16(frame, 38, frame.length - 34);
  for (const [offset, bytes] of Object.entries(changes)) frame.set(bytes, Number(offset));
  write16(frame, 24, internetChecksum(frame, 14, 34));
  return frame;
}

const OPTIONS = [...ACK, 0, 0, ...SERVER, ...SECONDS, 255];
const OVERLOADED = reply([52, 1, 3, ...ACK], { 86: [...SERVER, 255], 150: [...SECONDS, 255] });
const WITH_TEXT = reply([56, 200, 0x1b, 10, 0xc3, 0x7f, 0, ...Array(195).fill(65), ...OPTIONS]);
const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");

test("a request is a broadcast from the node's MAC, with the synthetic MAC as chaddr and client identifier", () => {
  const message = { xid: 0xf102_0304, mac: MAC, address: "192.0.2.100", server: "192.0.2.1" };
  const frame = encodeFrame({ ...message, type: "request", hostname: "web" }, "02:00:00:00:00:01");
  expect(hex(frame.subarray(0, 40))).toBe(
    ["ffffffffffff0200000000010800", "4500014800000000401179a600000000ffffffff", "004400430134"].join(""),
  );
  const pseudoHeader = [0, 0, 0, 0, 255, 255, 255, 255, 0, 17, 1, 0x34];
  expect(internetChecksum(Uint8Array.of(...pseudoHeader, ...frame.subarray(34)), 0, 320)).toBe(0);
  expect(hex(frame.subarray(42))).toMatch(
    /^01010600f1020304000080000{32}06000000000a0{404}638253633501033d070106000000000a3204c00002643604c00002010c037765623703010333ff0+$/,
  );
  expect(hex(encodeFrame({ ...message, type: "release" }, "02:00:00:00:00:01").subarray(42))).toMatch(
    /^01010600f102030400000000c00002640{24}06000000000a0{404}638253633501073d070106000000000a3604c0000201ff0+$/,
  );
});

test("a host name is cut to the length of a DNS label", () => {
  const frame = encodeFrame({ type: "discover", xid: 1, mac: MAC, hostname: "a".repeat(300) }, MAC);
  expect(hex(frame)).toContain(`0c3f${"61".repeat(63)}37`);
});

test.each([
  ["padding", reply(OPTIONS), {}],
  ["no end option", reply(OPTIONS.slice(0, -1)), {}],
  ["an Ethernet trailer", Uint8Array.of(...reply(OPTIONS.slice(0, -1)), 56, 9), {}],
  ["options in sname and file", OVERLOADED, {}],
  ["a boot file name that is not options", reply(OPTIONS, { 150: [56, 200] }), {}],
  ["a repeated option", reply([...ACK, 53, 1, 6, ...SERVER, ...SECONDS]), {}],
  ["an infinite lease", reply([...ACK, ...SERVER, 51, 4, 255, 255, 255, 255]), { seconds: 0xffff_ffff }],
  ["a short lease time option", reply([...ACK, ...SERVER, 51, 1, 9]), { seconds: 0 }],
  ["long text with control characters", WITH_TEXT, { text: "A".repeat(SERVER_TEXT_MAX) }],
])("decodes a reply with %s", (_, frame, changes) => expect(decodeFrame(frame)).toEqual({ ...DECODED, ...changes }));

test.each([
  ["no message type", reply(SERVER)],
  ["a client's message type", reply([53, 1, 3, ...SERVER])],
  ["no server identifier", reply(ACK)],
  ["a short server identifier", reply([...ACK, 54, 1, 9])],
  ["a truncated option", reply([...ACK, ...SERVER, 56, 2, 65])],
  ["an option without a length", reply([...ACK, ...SERVER, 56])],
  ["a truncated option in file", reply([52, 1, 1, ...OPTIONS], { 150: [56, 200] })],
  ["the operation BOOTREQUEST", reply(OPTIONS, { 42: [1] })],
  ["a wrong cookie", reply(OPTIONS, { 278: [0] })],
  ["IP options", reply(OPTIONS, { 14: [0x46] })],
  ["more fragments", reply(OPTIONS, { 20: [0x20] })],
  ["a wrong IP checksum", reply(OPTIONS).with(22, 1)],
  ["another port", reply(OPTIONS, { 37: [67] })],
  ["a UDP length beyond the packet", reply(OPTIONS, { 38: [2] })],
  ["a UDP length within the header", reply(OPTIONS, { 38: [0] })],
  ["its end cut off", reply(OPTIONS).subarray(0, -1)],
])("ignores a packet with %s", (_, frame) => expect(decodeFrame(frame)).toBeUndefined());

test("no input makes the decoder throw, read out of bounds or return unprintable text", () => {
  let accepted = 0;
  forEachInput(
    (random) =>
      random.below(2) === 0
        ? mutateBytes(random, [reply(OPTIONS), OVERLOADED, WITH_TEXT])
        : reply([...mutateBytes(random, [OVERLOADED.slice(282), WITH_TEXT.slice(282), Uint8Array.from(OPTIONS)])]),
    (input) => {
      const [decoded, again] = decodeTwice(input, ({ bytes, at, end }) => decodeFrame(bytes.subarray(at, end)));
      assertSame(decoded, again);
      assertSame(/^[ -~]{0,64}$/.test(decoded?.text ?? ""), true);
      if (decoded !== undefined) accepted++;
    },
  );
  expect(accepted).toBeGreaterThan(100);
});
