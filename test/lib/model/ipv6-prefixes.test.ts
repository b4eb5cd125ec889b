import { expect, test } from "@jest/globals";
import {
  IPV6_PREFIXES_ANNOTATION,
  IPV6_PREFIXES_MAX,
  NO_IPV6_PREFIX_REPORT,
  parseIpv6Prefixes,
  serializeIpv6Prefixes,
} from "../../../lib/model/ipv6-prefixes.ts";
import { parseRawNodeNetworks } from "../../../lib/model/speaker-lease.ts";

const A = { interface: "eth0", prefix: "2001:db8:a::/64", router: "fe80::1" };
const B = { ...A, prefix: "2001:db8:b::/64" };

function readReport(holderIdentity: string, report?: string): unknown {
  const metadata = { name: "berth-speaker-n1", annotations: { [IPV6_PREFIXES_ANNOTATION]: report } };
  return parseIpv6Prefixes(parseRawNodeNetworks({ metadata, spec: { holderIdentity } })?.ipv6PrefixesJson ?? "");
}

test("a report is sorted, and may be empty", () => {
  expect(readReport("pod/1", serializeIpv6Prefixes("pod/1", [B, A]))).toEqual([A, B]);
  expect(readReport("pod/1", serializeIpv6Prefixes("pod/1", []))).toEqual([]);
});

test.each([undefined, NO_IPV6_PREFIX_REPORT, "[", '{"instance":"pod/1"}', serializeIpv6Prefixes("pod/0", [A])])(
  "the prefixes are not known if the annotation is %s",
  (report) => expect(readReport("pod/1", report)).toBeUndefined(),
);

test("invalid and surplus entries are skipped, and the others made canonical", () => {
  const invalid = [{ ...A, interface: "a b" }, { ...A, prefix: "2001:db8::/56" }, { ...A, prefix: "10.0.0.0/64" }, 7];
  const prefixes = [...invalid, { ...A, prefix: "2001:DB8:A::1/64", router: "FE80::0:1" }];
  expect(parseIpv6Prefixes(JSON.stringify({ prefixes }))).toEqual([A]);
  expect(parseIpv6Prefixes(JSON.stringify({ prefixes: Array(100).fill(A) }))).toHaveLength(IPV6_PREFIXES_MAX);
});
