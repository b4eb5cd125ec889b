import { expect, test } from "@jest/globals";
import { type Family, formatIp, type Ip } from "../../../lib/address/ip.ts";
import {
  addBits,
  bitOf,
  blockOf,
  formatAddressSet,
  includesIp,
  parseAddressSet,
} from "../../../lib/model/bgp/address-set.ts";
import { seededRandom } from "../../seeded-random.ts";

const FIRST = { 4: 0x0a_00_00_00n, 6: 0xfd00n << 112n };
const span = (family: Family, count: number, first = FIRST[family]): Ip[] =>
  Array.from({ length: count }, (_, offset) => ({ family, value: first + BigInt(offset) }));

function toAddressSet(ips: readonly Ip[]) {
  const set = new Map<bigint, bigint>();
  for (const ip of ips) addBits(set, blockOf(ip), bitOf(ip));
  return set;
}

test("consecutive addresses give one range across blocks, and the families stay apart", () => {
  const ips = [...span(6, 1, FIRST[4] + 1_001n), ...span(4, 1_000, FIRST[4] + 1n)];
  expect(formatAddressSet(toAddressSet(ips))).toEqual(["10.0.0.1-10.0.3.232", "::a00:3e9"]);
});

test.each([0.002, 0.01, 0.5, 0.9, 0.998, 1])("a share of %d of 5,000 addresses is short and loses nothing", (share) => {
  const random = seededRandom(1);
  for (const family of [4, 6] as const) {
    const all = span(family, 5_000);
    const ips = all.filter(() => random() < share);
    const items = formatAddressSet(toAddressSet(ips));
    expect(JSON.stringify(items).length).toBeLessThan(1_300);
    const parsed = parseAddressSet(items);
    expect(all.filter((ip) => includesIp(parsed, ip)).map(formatIp)).toEqual(ips.map(formatIp));
  }
});

test("invalid items are skipped, and a huge range is cut off", () => {
  expect(parseAddressSet(["", "x", "10.0.0.9-10.0.0.1", "10.0.0.0+", "10.0.0.0+short"]).size).toBe(0);
  expect(parseAddressSet(["::/0", "10.0.0.1"]).size).toBe(4_096);
});

test("scattered addresses cannot overflow the Lease's annotations", () => {
  const ips = Array.from({ length: 3_000 }, (_, index) => (1n << 128n) - 256n * BigInt(1 + index)).flatMap((first) =>
    [0n, 2n, 4n].map((offset): Ip => ({ family: 6, value: first + offset })),
  );
  expect(JSON.stringify(formatAddressSet(toAddressSet(ips))).length).toBeLessThan(175_000);
});
