import { expect, test } from "@jest/globals";
import { formatIpv6Prefix, parseIpv6Prefix } from "../../../lib/model/ipv6-prefixes.ts";
import { parseRouterAdvertisement } from "../../../speaker/sockets/router-advertisement.ts";
import { assertSame, decodeTwice, forEachInput, mutateBytes, RUNS } from "../layer2/packet/fuzz.ts";
import { advertisementBytes, prefixOption } from "./router-advertisements.ts";

const MTU_OPTION = Uint8Array.of(5, 1, 0, 0, 0, 0, 5, 220);
const VALID = advertisementBytes(
  prefixOption("2001:db8:a::"),
  MTU_OPTION,
  prefixOption("2001:db8:b::", { preferredSeconds: 0 }),
  prefixOption("fd00::1", { validSeconds: 0xffff_ffff, preferredSeconds: 0xffff_ffff }),
);

function prefixesOf(...options: readonly Uint8Array[]): unknown {
  const result = parseRouterAdvertisement(advertisementBytes(...options), "fe80::1");
  return result.ok ? Object.fromEntries(result.value.prefixes) : result.reason;
}

test("reads the lifetimes, clears host bits and skips other options", () => {
  const prefixes = new Map([
    ["2001:db8:a::/64", 14_400_000],
    ["2001:db8:b::/64", 0],
    ["fd00::/64", 0xffff_ffff * 1_000],
  ]);
  expect(parseRouterAdvertisement(VALID, "fe80::1")).toEqual({
    ok: true,
    value: { router: "fe80::1", routerLifetimeMs: 1_800_000, prefixes },
  });
});

test.each([
  ["is not a /64", prefixOption("2001:db8:b::", { length: 56 })],
  ["is not on-link", prefixOption("2001:db8:b::", { flags: 0x40 })],
  ["is preferred for longer than it is valid", prefixOption("2001:db8:b::", { validSeconds: 1 })],
  ["is link-local", prefixOption("fe80::")],
  ["is multicast", prefixOption("ff02::")],
  ["contains the loopback address", prefixOption("::2")],
  ["is also offered, but withdrawn here", prefixOption("2001:db8:a::", { preferredSeconds: 0 })],
])("skips a prefix that %s", (_, option) => {
  expect(prefixesOf(prefixOption("2001:db8:a::"), option)).toEqual({ "2001:db8:a::/64": 14_400_000 });
});

test.each([
  ["a global source", VALID, "2001:db8::1", "source"],
  ["a short header", VALID.subarray(0, 15), "fe80::1", "length"],
  ["too many options", advertisementBytes(...Array(186).fill(MTU_OPTION)), "fe80::1", "length"],
  ["another type", VALID.with(0, 133), "fe80::1", "type"],
  ["another code", VALID.with(1, 1), "fe80::1", "type"],
  ["an option of length 0", VALID.with(49, 0), "fe80::1", "option-length"],
  ["a truncated option", VALID.subarray(0, -8), "fe80::1", "option-length"],
  ["a trailing byte", Uint8Array.of(...VALID, 1), "fe80::1", "option-length"],
  ["a prefix option of the wrong length", VALID.with(17, 5), "fe80::1", "option-length"],
])("rejects a message with %s", (_, bytes, source, reason) => {
  expect(parseRouterAdvertisement(bytes, source)).toEqual({ ok: false, reason });
});

test("a mutated message is rejected, or read within its bounds into canonical prefixes", () => {
  const counts = { accepted: 0, rejected: 0 };
  forEachInput(
    (random) => mutateBytes(random, [VALID, advertisementBytes(), advertisementBytes(prefixOption("2001:db8::"))]),
    (input) => {
      const [one, other] = decodeTwice(input, ({ bytes, at, end }) => {
        const result = parseRouterAdvertisement(bytes.subarray(at, end), "fe80::1");
        return result.ok ? [...result.value.prefixes] : undefined;
      });
      assertSame(one, other);
      counts[one === undefined ? "rejected" : "accepted"]++;
      for (const [prefix, preferredMs] of one ?? []) {
        const network = parseIpv6Prefix(prefix);
        assertSame([network && formatIpv6Prefix(network), preferredMs >= 0], [prefix, true]);
      }
    },
  );
  expect(Math.min(counts.accepted, counts.rejected)).toBeGreaterThan(RUNS / 20);
});
