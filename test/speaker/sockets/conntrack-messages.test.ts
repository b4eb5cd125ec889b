import { expect, test } from "@jest/globals";
import {
  encodeConntrackDelete,
  encodeConntrackDump,
  parseConntrackEntry,
} from "../../../speaker/sockets/conntrack-messages.ts";
import { datagrams } from "./recorded.ts";

const [PLAIN, TCP, UDP6] = datagrams("conntrack") as [Uint8Array, Uint8Array, Uint8Array];
const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");
const TCP_ENTRY = {
  protocol: "tcp",
  source: "192.0.2.9",
  address: "192.0.2.200",
  port: 443,
  translatedTo: "192.0.2.14",
  hasSeenReply: true,
};

test("translated entries of both families are parsed", () => {
  expect([parseConntrackEntry(TCP, 4), parseConntrackEntry(UDP6, 6)]).toEqual([
    TCP_ENTRY,
    {
      protocol: "udp",
      source: "2001:db8::9",
      address: "2001:db8::200",
      port: 53,
      translatedTo: "2001:db8::14",
      hasSeenReply: false,
    },
  ]);
});

test("an entry that was not translated is parsed on request", () => {
  const entry = parseConntrackEntry(PLAIN, 4, true);
  expect(entry).toMatchObject({ translatedTo: entry?.address, hasSeenReply: true });
});

test.each([
  ["that was not translated", PLAIN],
  ["of the other family", UDP6],
  ["in TIME_WAIT", Buffer.from(hex(TCP).replace("0500010003", "0500010007"), "hex")],
  ["for SCTP", Buffer.from(hex(TCP).replaceAll("0500010006", "0500010084"), "hex")],
])("an entry %s is ignored", (_, message) => {
  expect(parseConntrackEntry(message, 4)).toBeUndefined();
});

test("a truncated message never gives a wrong entry", () => {
  const parsed = Array.from(TCP, (_, length) => parseConntrackEntry(TCP.subarray(0, length), 4));
  expect([...new Set(parsed.map((entry) => JSON.stringify(entry)))]).toEqual([undefined, JSON.stringify(TCP_ENTRY)]);
});

test("a dump request names the family", () => {
  expect(hex(encodeConntrackDump(6))).toBe("140000000101010300000000000000000a000000");
});

test("a deletion names the entry's original tuple and its ID", () => {
  const header = "5000000002010100000000000000000002000000";
  const tuple = hex(TCP.subarray(20, 72));
  expect(hex(encodeConntrackDelete(TCP, 4))).toBe(`${header}${tuple}08000c0003518b3a`);
});
