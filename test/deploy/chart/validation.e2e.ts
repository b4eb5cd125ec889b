/** The chart must reject an invalid pool or peer while it is rendered, and no valid one. Needs no cluster. */

import { beforeAll, describe, expect, test } from "@jest/globals";
import type { JsonObject } from "../../../lib/model/decode.ts";
import { chartPath, type Helm, prepareHelm } from "../../lab/addons/helm.ts";
import { clientOf } from "../../lib/kube/memory-api.ts";
import { controllerPools, crdCases, rejectedByHelm, rejectedByJob, templateWith, valuesOf } from "./cases.ts";

/** Admits every object, which leaves only the controller's checks. */
const lenientApi = clientOf(async (_verb, _path, object = null) => object);

const POOL = { name: "a", addresses: ["10.0.0.0/24"] };
const PEER = { name: "a", asn: 64_500 };

/** A change to a valid entry, and the error after the entry's path. */
type MessageCase = readonly [change: JsonObject, message: string];

const POOL_MESSAGES: readonly MessageCase[] = [
  [{ addresses: null }, '.addresses: is required. Add it, set dynamicIPv6, or write "dhcp: {}" with the braces'],
  [{ addresses: null, dhcp: null }, '.addresses: is required. Add it, set dynamicIPv6, or write "dhcp: {}"'],
  [{ addresses: null, dhcp: true }, ".dhcp: true is not a map. Use { key: value } with these keys: clusterName, max"],
  [{ addresses: null, dhcp: { maxLeases: 0 } }, ".dhcp.maxLeases: 0 is out of range. Use a number from 1 to 256"],
  [{ addresses: null, dhcp: {}, bgp: {} }, ".dhcp: cannot be combined with bgp. Use a separate pool"],
  [{ addresses: ["fd00::1, 10.0.0.1"], dhcp: {} }, '.addresses[0]: "10.0.0.1" is IPv4, which cannot be combined with'],
  [{ addresses: [] }, ".addresses: [] has too few entries. List at least 1"],
  [{ addresses: "10.0.0.9-1" }, '.addresses[0]: "10.0.0.9-1" ends before it begins. Swap the two addresses'],
  [{ addresses: ["10.0.0.1, lan"] }, '.addresses[0]: "lan" is not a range or a CIDR. Use a form such as 10.0.0.200-'],
  [{ addresses: ["fd00::1/64"] }, '.addresses[0]: "fd00::1/64" has host bits set. Use the network address before'],
  [{ addresses: ["fe80::/64"] }, '.addresses[0]: "fe80::/64" contains link-local addresses, which a Service cannot'],
  [{ excluded: "10.0.0.1" }, '.excluded: "10.0.0.1" is not a list. Put it in square brackets'],
  [{ dynamicIPv6: {} }, ".dynamicIPv6.suffixes: is required. Add it"],
  [
    { dynamicIPv6: { suffixes: "fd00::1" } },
    '.dynamicIPv6.suffixes[0]: "fd00::1" is not a range of IPv6 suffixes. Leave',
  ],
  [{ dynamicIPv6: { suffixes: ["::9-::2"] } }, '.dynamicIPv6.suffixes[0]: "::9-::2" ends before it begins'],
  [{ dynamicIPv6: { suffixes: ["::2"], within: "fd00::/65" } }, '.dynamicIPv6.within: "fd00::/65" is not an IPv6 CIDR'],
  [{ dynamicIPv6: { suffixes: ["::2"] }, bgp: {} }, ".dynamicIPv6: cannot be combined with bgp. Use a separate pool"],
  [{ autoassign: false }, ".autoassign: unknown key. Use one of: addresses, autoAssign,"],
  [{ autoAssign: "no" }, '.autoAssign: "no" is not a boolean. Use true or false'],
  [{ priority: "1" }, '.priority: "1" is not an integer. Use a number of at least 1, without quotes'],
  [{ sharing: "All" }, '.sharing: "All" is not supported. Use one of: SameNamespace, AcrossNamespaces'],
  [{ name: "My Pool" }, '.name: "My Pool" is not a valid name. Use lower-case letters'],
  [{ bgp: true }, ".bgp: true is not a map. Use { key: value } with these keys: peers, routes"],
  [{ l2: { interfaces: null } }, ".l2.interfaces: has no value. Give it one, or remove it"],
  [{ serviceSelector: { matchLabels: { a: true } } }, ".serviceSelector.matchLabels.a: true is not a string. Use one"],
  [{ bgp: { routes: [{ prefixLength: { ipv4: 23 } }] } }, ".bgp.routes[0].prefixLength.ipv4: 23 gives an aggregate"],
];

const PEER_MESSAGES: readonly MessageCase[] = [
  [{ asn: 4_294_967_295 }, ".asn: 4294967295 is out of range. Use a number from 1 to 4294967294"],
  [{ localASN: 23_456 }, ".localASN: 23456 is reserved as a placeholder"],
  [{ addresses: "10.0.0.1/24" }, '.addresses[0]: "10.0.0.1/24" is not an IP address. Use one such as 10.0.0.1, and'],
  [{ interface: "a".repeat(16) }, '.interface: "aaaaaaaaaaaaaaaa" is too long. Use at most 15 characters'],
];

describe.each([3, 4] as const)("Helm %d", (major) => {
  let helm: Helm;

  beforeAll(async () => {
    helm = await prepareHelm(undefined, { major });
  }, 1_200_000);

  test("rejects exactly the pools that the controller rejects", async () => {
    const admitted = crdCases("pools").flatMap(({ spec, isAdmitted }) => (isAdmitted ? [spec] : []));
    const specs = [...admitted, ...controllerPools];
    const rejected = await rejectedByJob(lenientApi, "pools", specs);
    expect(Math.min(rejected.length, specs.length - rejected.length)).toBeGreaterThan(specs.length / 4);
    expect(await rejectedByHelm(helm, "pools", specs)).toEqual(rejected);
  }, 120_000);

  test("rejects the pools that the CRD rejects", async () => {
    const specs = crdCases("pools").flatMap(({ spec, isAdmitted }) => (isAdmitted ? [] : [spec]));
    expect(await rejectedByHelm(helm, "pools", specs)).toEqual(specs.map((spec) => JSON.stringify(spec)));
  }, 60_000);

  test("rejects exactly the peers that the CRD rejects", async () => {
    const cases = crdCases("bgp.peers");
    const specs = cases.map(({ spec }) => spec);
    const rejected = cases.flatMap(({ spec, isAdmitted }) => (isAdmitted ? [] : [JSON.stringify(spec)]));
    expect(await rejectedByHelm(helm, "bgp.peers", specs)).toEqual(rejected);
  }, 60_000);

  test.each([
    { list: "pools", valid: POOL, cases: POOL_MESSAGES },
    { list: "bgp.peers", valid: PEER, cases: PEER_MESSAGES },
  ] as const)(
    "names the field, the value and the remedy for every error in $list",
    async ({ list, valid, cases }) => {
      const entries = cases.map(([change], index) => ({ ...valid, name: `case-${index}`, ...change }));
      const { stderr } = await templateWith(helm, valuesOf(list, [...entries, valid, valid, "10.0.0.1"]));
      const messages = [
        ...cases.map(([, message]) => message),
        undefined,
        '.name: "a" is already used. Give each entry its own name',
        ': "10.0.0.1" is not a map. Use { key: value } with these keys: addresses,',
      ];
      expect(stderr.split("\n").filter((line) => line.startsWith(list))).toEqual(
        messages.flatMap((message, index) => (message ? [expect.stringContaining(`${list}[${index}]${message}`)] : [])),
      );
    },
    60_000,
  );

  test("never prints what may be a password", async () => {
    const peer = { ...PEER, password: "Hunter2", passwordSecret: "Hunter2" };
    const { stderr } = await templateWith(helm, valuesOf("bgp.peers", [peer]));
    expect(stderr).toContain("bgp.peers[0].passwordSecret: the value is not the name of a Secret");
    expect(stderr).not.toContain("Hunter2");
  }, 60_000);

  test.each([
    ["--set=pools[0].name=a,pools[0].dynamicIPv6.suffixes=::1:0-::1:ff", '"dynamicIPv6":{"suffixes":"::1:0-::1:ff"}'],
    ["--set=pools[0].name=a,pools[0].dhcp={}", '"dhcp":[""]'],
    ["--set=pools[0].name=a,pools[0].dhcp.maxLeases=4", '"dhcp":{"maxLeases":4}'],
    ['--set-json=pools=[{"name":"a","dhcp":{}}]', '"dhcp":{}'],
  ])(
    "accepts a pool without addresses from %s",
    async (flag, field) => {
      const { stdout, stderr } = await helm("template", "berth", chartPath, flag);
      expect(stderr).toBe("");
      expect(stdout).toContain(`[{${field},"name":"a"}]`);
    },
    60_000,
  );

  test("accepts the forms that --set produces, and passes them to the Job unchanged", async () => {
    const pools = ["name=a", "addresses=10.0.0.1", "l2={}", "bgp.peers={}", "priority=1", "quota=null"];
    const peers = ["name=a", "asn=4200000000", "addresses=10.0.0.2", "bfd={}"];
    const set = [...pools.map((one) => `pools[0].${one}`), ...peers.map((one) => `bgp.peers[0].${one}`)];
    const { stdout, stderr } = await helm("template", "berth", chartPath, `--set=${set.join(",")}`);
    expect(stderr).toBe("");
    expect(stdout).toContain(
      '[{"addresses":"10.0.0.1","bgp":{"peers":[""]},"l2":[""],"name":"a","priority":1,"quota":null}]',
    );
    expect(stdout).toContain('[{"addresses":"10.0.0.2","asn":4200000000,"bfd":[""],"name":"a"}]');
  }, 60_000);
});
