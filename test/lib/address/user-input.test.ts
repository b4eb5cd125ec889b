import { expect, test } from "@jest/globals";
import { formatIp } from "../../../lib/address/ip.ts";
import { parseAddresses, parseRanges } from "../../../lib/address/user-input.ts";

test.each([
  ["10.0.0.1-10.0.0.9", "10.0.0.1-10.0.0.9"],
  ["10.0.0.1 - 10.0.0.9", "10.0.0.1-10.0.0.9"],
  ["10.0.0.1\u201310.0.0.9", "10.0.0.1-10.0.0.9"],
  ["10.0.0.1-9", "10.0.0.1-10.0.0.9"],
  ["FD99::01-FD99::9", "fd99::1-fd99::9"],
  ["10.0.0.180/32\n", "10.0.0.180/32"],
  ["    10.0.0.1-10.0.0.9\n", "10.0.0.1-10.0.0.9"],
  ["10.0.0.16/28", "10.0.0.16/28"],
  ["10.0.0.5", "10.0.0.5/32"],
  ["fd99::5", "fd99::5/128"],
  ["10.0.0.5,10.0.0.6", "10.0.0.5/32 10.0.0.6/32"],
  ["10.0.0.1-10.0.0.2, 10.0.0.5 - 10.0.0.6", "10.0.0.1-10.0.0.2 10.0.0.5-10.0.0.6"],
  ["10.0.0.1-10.0.0.2\n10.0.0.5/32\n", "10.0.0.1-10.0.0.2 10.0.0.5/32"],
  ['["10.0.0.1/32", "fd99::/64"]', "10.0.0.1/32 fd99::/64"],
  ["10.0.0.188/32`", "10.0.0.188/32"],
])("the ranges of %j are %s", (text, is) => {
  const ranges = parseRanges(text);
  expect(ranges.ok && ranges.value.map((one) => one.text).join(" ")).toBe(is);
});

test.each([
  ["", '"" contains no address: use a range such as 10.0.0.200-10.0.0.220 or a CIDR such as 10.0.0.16/28'],
  ["10.0.0.1-10.0.0.2,lan", '"lan" is not an IP address: use a range such as'],
  ["10.0.0.5/32,10.0.0.9/28", "use 10.0.0.0/28 for the whole network or 10.0.0.9/32 for one address"],
])("the ranges of %j cannot be read: %s", (text, reason) => {
  expect(parseRanges(text)).toEqual({ ok: false, reason: expect.stringContaining(reason) });
});

test.each([
  ["10.0.0.5", "10.0.0.5"],
  ["10.0.0.5\n", "10.0.0.5"],
  ["10.0.0.5/32", "10.0.0.5"],
  ["FD99::5/128", "fd99::5"],
  ["[fd99::5]", "fd99::5"],
  ['"10.0.0.5"', "10.0.0.5"],
  ["'10.0.0.5' fd99::5", "10.0.0.5 fd99::5"],
  ['["10.0.0.5", "fd99::5"]', "10.0.0.5 fd99::5"],
  ["10.0.0.5, fd99::5,", "10.0.0.5 fd99::5"],
])("the addresses of %j are %s", (text, is) => {
  const addresses = parseAddresses(text);
  expect(addresses.ok && addresses.value.map(formatIp).join(" ")).toBe(is);
});

test.each([
  ["10.0.0.170:80", '"10.0.0.170:80" is not an IP address: use a single address, such as 10.0.0.170'],
  ["http://10.0.0.170/", "such as 10.0.0.170"],
  ["10.0.0.171-10.0.0.172", "such as 10.0.0.171"],
  ["10.0.0.171/24", "such as 10.0.0.171"],
  ["10.0.0.16/28", "such as 10.0.0.16"],
  ["fe80::1%eth0", "such as fe80::1"],
  ["web.home.lan", '"web.home.lan" is not an IP address: use an address such as 10.0.0.200'],
  [" ", "contains no address: use an address such as 10.0.0.200"],
])("the addresses of %j cannot be read: %s", (text, reason) => {
  expect(parseAddresses(text)).toEqual({ ok: false, reason: expect.stringContaining(reason) });
});
