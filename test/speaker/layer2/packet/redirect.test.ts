import { expect, test } from "@jest/globals";
import { readRedirect } from "../../../../speaker/layer2/packet/redirect.ts";
import { addressText } from "../../../../speaker/sockets/bytes.ts";
import { frame } from "./fixtures.ts";

test("decodes which client the kernel redirected, and where to", () => {
  const bytes = frame("redirect");
  const redirect = readRedirect(bytes, 0, bytes.length);
  expect(redirect).toMatchObject({ mac: "02:00:00:00:00:c1", address: "2001:db8::9" });
  expect(addressText(bytes, redirect?.targetOffset ?? 0, 16)).toBe("2001:db8::100");
});

test("ignores a redirect to a router, other messages and short frames", () => {
  const bytes = frame("redirect");
  expect(readRedirect(bytes, 0, 93)).toBeUndefined();
  const toRouter = bytes.slice();
  toRouter[14 + 40 + 8 + 15] = 0xfe;
  expect(readRedirect(toRouter, 0, toRouter.length)).toBeUndefined();
  for (const name of ["na-solicited", "ns-multicast", "arp-request"]) {
    const other = frame(name);
    expect(readRedirect(other, 0, other.length)).toBeUndefined();
  }
});
