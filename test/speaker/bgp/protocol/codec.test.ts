import { expect, test } from "@jest/globals";
import { createOpen, decodeOpen, encodeMessage, type Message } from "../../../../speaker/bgp/protocol/messages.ts";
import { createAnnouncements, createEndOfRib, createWithdrawals } from "../../../../speaker/bgp/protocol/updates.ts";
import { hex } from "../../layer2/packet/fixtures.ts";
import { ip, LOCAL, manyAddresses, routesAfter, wireMessage } from "./fixtures.ts";

const OWN = { asn: 64_512, holdSeconds: 9, routerId: 0xc000_0201, restartSeconds: 15, hasRestarted: true };
const PATH = { localAsn: 64_512, isInternal: false, hasFourByteAsns: true, nextHop: LOCAL.nextHops[4] };
const host = (text: string) => ({ address: ip(text), prefixLength: text.includes(":") ? 128 : 32 });
const bodies = (messages: readonly Message[]) => messages.map(({ body }) => body);

test("OPEN offers both families, route refresh, four-byte AS numbers and graceful restart without the N bit", () => {
  const capabilities = "010400010001 010400020001 0200 41040000fc00 400a 800f 00010180 00020180";
  expect(encodeMessage(createOpen(OWN))).toEqual(wireMessage(1, `04 fc00 0009 c0000201 22 0220 ${capabilities}`));
});

test("OPEN with a four-byte AS has AS_TRANS, and restartSeconds 0 omits graceful restart", () => {
  const { body } = createOpen({ ...OWN, asn: 4_200_000_000, restartSeconds: 0 });
  expect(body).toEqual(hex("04 5ba0 0009 c0000201 16 0214 010400010001 010400020001 0200 4104fa56ea00"));
});

test.each([
  ["no capabilities", "00", { asn: 23_456, families: [4], hasFourByteAsns: false }],
  [
    "a parameter for each capability",
    "14 0206010400020001 02027f00 02064104fa56ea00",
    { asn: 4_200_000_000, families: [6] },
  ],
  ["extended parameters", "ff ff 0009 02 0006 4104fa56ea00", { asn: 4_200_000_000, hasFourByteAsns: true }],
  ["only multicast", "08 0206010400010002", { families: [] }],
])("decodes an OPEN with %s", (_, parameters, value) => {
  expect(decodeOpen(hex(`04 5ba0 005a c0000209 ${parameters}`))).toMatchObject({ ok: true, value });
});

test.each([
  ["eBGP", {}, "0014 40010100 4002060201 0000fc00 400304c0000201"],
  ["iBGP", { isInternal: true }, "0015 40010100 400200 400304c0000201 40050400000064"],
  ["an old router", { hasFourByteAsns: false }, "0012 40010100 4002040201fc00 400304c0000201"],
  ["MED", { med: 0 }, "001b 40010100 4002060201 0000fc00 400304c0000201 80040400000000"],
  [
    "eBGP with prepending",
    { prepend: 1, localPreference: 7 },
    "0018 40010100 40020a0202 0000fc00 0000fc00 400304c0000201",
  ],
  [
    "iBGP with a preference",
    { isInternal: true, prepend: 1, localPreference: 7 },
    "0015 40010100 400200 400304c0000201 40050400000007",
  ],
  [
    "communities, each once",
    { communities: ["1:2:3", "NO_EXPORT", "64512:100", "65535:65281", "large:1:2:3"] },
    "002e 40010100 4002060201 0000fc00 400304c0000201 c00808 ffffff01 fc000064 c0200c 00000001 00000002 00000003",
  ],
  [
    "an old router and a four-byte AS",
    { hasFourByteAsns: false, localAsn: 4_200_000_000 },
    "001b 40010100 40020402015ba0 400304c0000201 c011060201fa56ea00",
  ],
])("the attributes for %s", (_, overrides, attributes) => {
  const updates = createAnnouncements(4, [host("203.0.113.1")], { ...PATH, ...overrides });
  expect(bodies(updates)).toEqual([hex(`0000 ${attributes} 20cb007101`)]);
});

test("an aggregate has only its significant bytes, and IPv4 can have an IPv6 next hop", () => {
  const prefixes = [{ address: ip("10.50.128.0"), prefixLength: 17 }];
  expect(bodies(createWithdrawals(4, prefixes))).toEqual([hex("0004 110a3280 0000")]);
  const reach = `800e19 000101 10 fe80${"0".repeat(27)}1 00 110a3280`;
  expect(bodies(createAnnouncements(4, prefixes, { ...PATH, nextHop: [ip("fe80::1")] }))).toEqual([
    hex(`0000 0029 ${reach} 40010100 4002060201 0000fc00`),
  ]);
});

test("the largest attributes still leave room for a route", () => {
  const communities = Array.from({ length: 600 }, (_, index) => `1:2:${index}`);
  const path = { ...PATH, localAsn: 4_200_000_000, nextHop: LOCAL.nextHops[6], communities, prepend: 32, med: 1 };
  const sizes = createAnnouncements(6, [host("2001:db8::1")], path).map((message) => encodeMessage(message).length);
  expect(sizes).toHaveLength(1);
  expect(sizes[0]).toBeLessThanOrEqual(4_096);
});

test("End-of-RIB", () => {
  expect(bodies([createEndOfRib(4), createEndOfRib(6)])).toEqual([hex("0000 0000"), hex("0000 0006 800f03 000201")]);
});

test.each([4, 6] as const)("IPv%d routes fill messages of at most 4,096 bytes", (family) => {
  const addresses = manyAddresses(4_000).filter((address) => address.includes(":") === (family === 6));
  const announcements = createAnnouncements(family, addresses.map(host), { ...PATH, nextHop: LOCAL.nextHops[family] });
  const withdrawals = createWithdrawals(family, addresses.slice(1).map(host));
  for (const messages of [announcements, withdrawals]) {
    const sizes = messages.map((message) => encodeMessage(message).length);
    expect(Math.max(...sizes)).toBeLessThanOrEqual(4_096);
    expect(Math.min(...sizes.slice(0, -1))).toBeGreaterThanOrEqual(4_096 - 17);
  }
  expect([...routesAfter(announcements)]).toEqual(addresses);
  expect([...routesAfter([...announcements, ...withdrawals])]).toEqual(addresses.slice(0, 1));
});
