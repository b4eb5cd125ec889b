/**
 * Objects that the API server must accept or reject, with the messages that the user sees. The runner applies each
 * object and compares the result. For cases without steps, `kubectl create --dry-run=server -f -` is enough.
 */
import type { Json } from "../../lib/model/decode.ts";

export interface CrdCase {
  readonly name: string;
  readonly object: { readonly [key: string]: Json };
  /** Undefined if the object is accepted. Otherwise every string must occur in the error message. */
  readonly refusal: readonly string[] | undefined;
}

/** A merge patch applied after creation, by default to the status subresource. */
interface CrdStep {
  readonly patch: { readonly [key: string]: Json };
  readonly subresource: "" | "status";
  readonly refusal: readonly string[] | undefined;
}

interface CrdScenario {
  readonly name: string;
  readonly object: { readonly [key: string]: Json };
  readonly steps: readonly CrdStep[];
}

function pool(spec: { readonly [key: string]: Json }): CrdCase["object"] {
  return { apiVersion: "berth.dev/v1alpha1", kind: "IPPool", metadata: { name: "case" }, spec };
}

function vip(name: string, address: string, spec: { readonly [key: string]: Json } = {}): CrdCase["object"] {
  return {
    apiVersion: "berth.dev/v1alpha1",
    kind: "VirtualIP",
    metadata: { name },
    spec: { address, pool: "case", services: [], ...spec },
  };
}

const refusedRanges: readonly (readonly [string, readonly string[]])[] = [
  [
    "10.0.0.185.10.0.0.186",
    ["'10.0.0.185.10.0.0.186' is neither a CIDR such as", "nor a range such as 10.0.0.200-10.0.0.220"],
  ],
  ["lan\n", ["'lan' is neither a CIDR"]],
  ["10.0.0.0/33", ["'10.0.0.0/33' is neither a CIDR"]],
  ["10.0.0.256-10.0.0.300", ["neither a CIDR"]],
  ["10.0.0.1-10.0.0.2-10.0.0.3", ["neither a CIDR"]],
  ["10.0.0.1-", ["neither a CIDR"]],
  ["lan", ["'lan' is neither a CIDR such as 10.0.0.16/28 nor a range"]],
  ["", ["neither a CIDR"]],
  ["10.0.0.200/24", ["'10.0.0.200/24' has host bits set", "/32 for a single address"]],
  ["fd99::1/64", ["'fd99::1/64' has host bits set", "/128 for a single address"]],
  ["10.0.0.20-10.0.0.10", ["ends before it begins: swap the two addresses"]],
  ["10.0.1.0-10.0.0.255", ["ends before it begins"]],
  ["10.0.0.1-fd99::1", ["mixes IPv4 and IPv6"]],
  ["::ffff:10.0.0.0/120", ["use dotted decimal for IPv4"]],
  ["fe80::1%eth0-fe80::2%eth0", ["zones are not allowed"]],
];

/** Ranges as users type them. The tests in test/lib/address check how the controller parses each. */
const typedRanges = [
  "10.0.0.5",
  "fd99::5",
  "10.0.0.5/32\n",
  " 10.0.0.1 - 10.0.0.9\n",
  "FD99::1-FD99::9",
  "10.0.0.5-9",
  "10.0.0.1-10.0.0.2, 10.0.0.5-10.0.0.6",
  "10.0.0.1-10.0.0.2\n10.0.0.5/32\n",
  "10.0.0.1 10.0.0.2",
  '["10.0.0.1/32"]',
  "10.0.0.1/32`",
  "10.0.0.1\u201310.0.0.9",
];

const unusableRanges = [
  "169.254.1.0/24",
  "fe80::/64",
  "224.0.0.0/24",
  "ff02::/64",
  "127.0.0.1-127.0.0.9",
  "0.0.0.0/0",
  "::/0",
];

export const poolCases: readonly CrdCase[] = [
  { name: "the smallest pool", object: pool({ addresses: ["10.99.0.200-10.99.0.220"] }), refusal: undefined },
  {
    name: "every field",
    object: pool({
      addresses: ["10.0.0.0/24", "10.0.2.1 - 10.0.2.9", "fd99::/64", "fd98::200-fd98::220"],
      excluded: ["10.0.0.1/32", "fd99::1-fd99::f"],
      autoAssign: false,
      avoidBuggyIPs: true,
      priority: 10,
      namespaces: ["shop"],
      namespaceSelector: { matchLabels: { team: "shop" } },
      serviceSelector: { matchExpressions: [{ key: "expose", operator: "In", values: ["public"] }] },
      quota: 5,
      sharing: "AcrossNamespaces",
      l2: {
        interfaces: ["eth0", "en*"],
        nodeSelector: { matchLabels: { rack: "a" }, matchExpressions: [{ key: "edge", operator: "Exists" }] },
        preferred: [
          { weight: 100, selector: { matchLabels: { edge: "yes" } } },
          { weight: 1, selector: { matchExpressions: [{ key: "rack", operator: "In", values: ["a", "b"] }] } },
        ],
      },
    }),
    refusal: undefined,
  },
  ...refusedRanges.map(([text, refusal]) => ({
    name: `addresses: ${JSON.stringify(text)}`,
    object: pool({ addresses: ["10.1.0.0/24", text] }),
    refusal: ["spec.addresses[1]", ...refusal],
  })),
  ...refusedRanges.map(([text, refusal]) => ({
    name: `excluded: ${JSON.stringify(text)}`,
    object: pool({ addresses: ["10.1.0.0/24"], excluded: [text] }),
    refusal: ["spec.excluded[0]", ...refusal],
  })),
  ...typedRanges.map((text) => ({
    name: `typed: ${JSON.stringify(text)}`,
    object: pool({ addresses: [text], excluded: [text] }),
    refusal: undefined,
  })),
  ...unusableRanges.map((text) => ({
    name: `unusable: ${text}`,
    object: pool({ addresses: [text] }),
    refusal: [
      "spec.addresses[0]",
      `'${text}' must not contain link-local, multicast, loopback or unspecified addresses`,
    ],
  })),
  {
    name: "a reversed IPv6 range is accepted and left to the Ready condition",
    object: pool({ addresses: ["fd99::20-fd99::10"] }),
    refusal: undefined,
  },
  {
    name: "a priority of zero",
    object: pool({ addresses: ["10.1.0.0/24"], priority: 0 }),
    refusal: ["spec.priority"],
  },
  {
    name: "an unknown sharing mode",
    object: pool({ addresses: ["10.1.0.0/24"], sharing: "Everywhere" }),
    refusal: ["spec.sharing"],
  },
  {
    name: "a selector without values",
    object: pool({
      addresses: ["10.1.0.0/24"],
      serviceSelector: { matchExpressions: [{ key: "expose", operator: "In" }] },
    }),
    refusal: ["spec.serviceSelector.matchExpressions[0]", "must be non-empty for In and NotIn"],
  },
  { name: "no addresses", object: pool({ addresses: [] }), refusal: ["spec.addresses"] },
  { name: "addresses left out", object: pool({}), refusal: ["spec.addresses", "Required"] },
  {
    name: "only dynamicIPv6",
    object: pool({ dynamicIPv6: { suffixes: ["::1:0-::1:ff", "::2:0/120"], within: "2001:db8::/32" } }),
    refusal: undefined,
  },
  { name: "no suffixes", object: pool({ dynamicIPv6: {} }), refusal: ["spec.dynamicIPv6.suffixes", "Required"] },
  ...["2001:db8::1:0/120", "10.1.0.0/24"].map((text) => ({
    name: `suffixes: ${text}`,
    object: pool({ dynamicIPv6: { suffixes: [text] } }),
    refusal: ["spec.dynamicIPv6.suffixes[0]", `'${text}' is not a range of IPv6 suffixes`],
  })),
  ...["2001:db8::/80", "10.0.0.0/8", "lan"].map((within) => ({
    name: `within: ${within}`,
    object: pool({ dynamicIPv6: { suffixes: ["::1:0/120"], within } }),
    refusal: ["spec.dynamicIPv6.within", `'${within}' is not an IPv6 CIDR of length 64 or less`],
  })),
  {
    name: "dynamicIPv6 with bgp",
    object: pool({ dynamicIPv6: { suffixes: ["::1:0/120"] }, bgp: {} }),
    refusal: ["spec.dynamicIPv6", "must not be combined with bgp"],
  },
  { name: "only dhcp", object: pool({ dhcp: {} }), refusal: undefined },
  { name: "dhcp with IPv6", object: pool({ dhcp: { maxLeases: 256 }, addresses: ["fd00::/120"] }), refusal: undefined },
  { name: "dhcp without braces", object: pool({ dhcp: null }), refusal: ["write 'dhcp: {}' with the braces"] },
  {
    name: "dhcp with IPv4",
    object: pool({ dhcp: {}, addresses: ["10.1.0.0/24"] }),
    refusal: ["spec.dhcp", "must not be combined with IPv4 addresses"],
  },
  { name: "dhcp with bgp", object: pool({ dhcp: {}, bgp: {} }), refusal: ["spec.dhcp", "not be combined with bgp"] },
  { name: "maxLeases: 257", object: pool({ dhcp: { maxLeases: 257 } }), refusal: ["spec.dhcp.maxLeases"] },
  {
    name: "an invalid interface name",
    object: pool({ addresses: ["10.1.0.0/24"], l2: { interfaces: ["/dev/eth0"] } }),
    refusal: ["spec.l2.interfaces[0]", "'/dev/eth0' is not an interface name or glob"],
  },
  {
    name: "an operator without its values",
    object: pool({
      addresses: ["10.1.0.0/24"],
      l2: { nodeSelector: { matchExpressions: [{ key: "rack", operator: "In" }] } },
    }),
    refusal: ["spec.l2.nodeSelector.matchExpressions[0]", "must be non-empty for In and NotIn"],
  },
  {
    name: "a preference for every node",
    object: pool({ addresses: ["10.1.0.0/24"], l2: { preferred: [{ weight: 1, selector: {} }] } }),
    refusal: ["spec.l2.preferred[0].selector", "must specify matchLabels or matchExpressions"],
  },
  {
    name: "a preference without a selector",
    object: pool({ addresses: ["10.1.0.0/24"], l2: { preferred: [{ weight: 1 }] } }),
    refusal: ["spec.l2.preferred[0].selector", "Required"],
  },
  ...[0, 101].map((weight) => ({
    name: `a preference of weight ${weight}`,
    object: pool({
      addresses: ["10.1.0.0/24"],
      l2: { preferred: [{ weight, selector: { matchLabels: { edge: "yes" } } }] },
    }),
    refusal: ["spec.l2.preferred[0].weight", weight === 0 ? "greater than or equal to 1" : "less than or equal to 100"],
  })),
];

export const virtualIpCases: readonly CrdCase[] = [
  { name: "IPv4", object: vip("10.99.0.200", "10.99.0.200"), refusal: undefined },
  {
    name: "IPv6",
    object: vip("fd99-0000-0000-0000-0000-0000-0000-00c8", "fd99::c8"),
    refusal: undefined,
  },
  {
    name: "another name",
    object: vip("10.99.0.201", "10.99.0.200"),
    refusal: ["must match spec.address 10.99.0.200"],
  },
  {
    name: "the short IPv6 name, which would be a second name for one address",
    object: vip("fd99--c8", "fd99::c8"),
    refusal: ["metadata.name 'fd99--c8' must match spec.address fd99::c8"],
  },
  {
    name: "a name that is not fully written out",
    object: vip("fd99-0-0-0-0-0-0-c8", "fd99::c8"),
    refusal: ["fully expanded"],
  },
  {
    name: "the name of another IPv6 address",
    object: vip("fd99-0000-0000-0000-0000-0000-0000-00c9", "fd99::c8"),
    refusal: ["must match spec.address fd99::c8"],
  },
  {
    name: "not canonical: upper case",
    object: vip("fd99-0000-0000-0000-0000-0000-0000-00c8", "FD99::C8"),
    refusal: ["spec.address", "'FD99::C8' is not canonical"],
  },
  {
    name: "not canonical: zeroes",
    object: vip("fd99-0000-0000-0000-0000-0000-0000-00c8", "fd99:0::c8"),
    refusal: ["'fd99:0::c8' is not canonical"],
  },
  { name: "v4-mapped", object: vip("x", "::ffff:10.0.0.1"), refusal: ["use dotted decimal for IPv4"] },
  { name: "link-local", object: vip("169.254.1.1", "169.254.1.1"), refusal: ["must not be a link-local"] },
  {
    name: "link-local IPv6",
    object: vip("fe80-0000-0000-0000-0000-0000-0000-0001", "fe80::1"),
    refusal: ["must not be a link-local"],
  },
  { name: "multicast", object: vip("224.0.0.9", "224.0.0.9"), refusal: ["must not be a link-local"] },
  { name: "a zone", object: vip("x", "fe80::1%eth0"), refusal: ["zones are not allowed"] },
  { name: "no address", object: vip("lan", "lan"), refusal: ["'lan' is not an IP address"] },
];

const since = "2026-11-01T10:00:00Z";
const epochRefusal = ["status.holder can only change with a higher epoch"];
const inUseRefusal = ["inUseBefore cannot be added or changed"];
const removalRefusal = ["status.holder cannot be removed"];

/**
 * The scenarios use node names that the lab does not have, because its speakers would act on records that name them.
 */
function holder(node: string, epoch: number): CrdStep["patch"] {
  return {
    status: { holder: { node, epoch, since, instance: `${node}-1`, interface: "eth0", mac: "02:00:00:00:00:01" } },
  };
}

function onStatus(patch: CrdStep["patch"], refusal?: readonly string[]): CrdStep {
  return { patch, subresource: "status", refusal };
}

export const scenarios: readonly CrdScenario[] = [
  {
    name: "the API server keeps one holder per epoch",
    object: vip("10.99.0.201", "10.99.0.201"),
    steps: [
      onStatus(holder("elsewhere-1", 1)),
      onStatus(holder("elsewhere-2", 1), epochRefusal),
      onStatus(holder("elsewhere-2", 2)),
      onStatus(holder("elsewhere-1", 1), epochRefusal),
      onStatus({ status: { holder: { instance: "n2-2" } } }),
      onStatus({ status: { holder: { epoch: 1 } } }, epochRefusal),
      onStatus({ status: { holder: null } }, removalRefusal),
      onStatus({ status: null }, removalRefusal),
      onStatus(holder("", 2), epochRefusal),
      onStatus(holder("", 3)),
      onStatus(holder("elsewhere-3", 4)),
    ],
  },
  {
    name: "the address of a VirtualIP never changes",
    object: vip("10.99.0.202", "10.99.0.202"),
    steps: [
      { patch: { spec: { address: "10.99.0.203" } }, subresource: "", refusal: ["is immutable (was 10.99.0.202)"] },
      { patch: { spec: { pool: "other" } }, subresource: "", refusal: undefined },
      // The status is not writable on the main resource, so this changes nothing and cannot bypass the rule.
      { patch: { status: null }, subresource: "", refusal: undefined },
    ],
  },
  {
    name: "spec.inUseBefore of a VirtualIP never changes",
    object: vip("10.99.0.204", "10.99.0.204"),
    steps: [
      { patch: { spec: { inUseBefore: true } }, subresource: "", refusal: inUseRefusal },
      { patch: { spec: { inUseBefore: false } }, subresource: "", refusal: inUseRefusal },
      { patch: { spec: { pool: "other" } }, subresource: "", refusal: undefined },
    ],
  },
  {
    name: "spec.inUseBefore can be removed, since a controller may not know the field, but never added back",
    object: vip("10.99.0.205", "10.99.0.205", { inUseBefore: true }),
    steps: [
      { patch: { spec: { inUseBefore: false } }, subresource: "", refusal: inUseRefusal },
      { patch: { spec: { pool: "other" } }, subresource: "", refusal: undefined },
      { patch: { spec: { inUseBefore: null } }, subresource: "", refusal: undefined },
      { patch: { spec: { inUseBefore: true } }, subresource: "", refusal: inUseRefusal },
    ],
  },
];

function routeCase(route: Json, ...refusal: readonly string[]): CrdCase {
  return {
    name: `an IPPool with the BGP route ${JSON.stringify(route)}`,
    object: pool({ addresses: ["10.50.0.0/24"], bgp: { routes: [route] } }),
    refusal: refusal.length === 0 ? undefined : refusal,
  };
}

export const routeCases: readonly CrdCase[] = [
  routeCase({ communities: ["0:0", "65535:65535", "4200000000:1:2", "large:1:2:3", "NO_EXPORT", "blackhole\n"] }),
  routeCase({ communities: ["65536:1"] }, "spec.bgp.routes[0].communities[0]", "'65536:1' is not a community"),
  routeCase({ communities: ["vpn-only"] }, "'vpn-only' is not a community", "no-export"),
  routeCase({ prefixLength: { ipv4: 33 } }, "spec.bgp.routes[0].prefixLength.ipv4: Invalid value: 33"),
  routeCase({ prepend: 33 }, "spec.bgp.routes[0].prepend: Invalid value: 33"),
];

function peerCase(spec: { readonly [key: string]: Json }, ...refusal: readonly string[]): CrdCase {
  return {
    name: `a BGPPeer with ${JSON.stringify(spec)}`,
    object: { apiVersion: "berth.dev/v1alpha1", kind: "BGPPeer", metadata: { name: "case" }, spec },
    refusal: refusal.length === 0 ? undefined : refusal,
  };
}

export const peerCases: readonly CrdCase[] = [
  peerCase({ asn: 1 }),
  peerCase({ asn: 4_294_967_294, addresses: ["10.0.0.1", "fd00::1", "169.254.0.1"], restartSeconds: 0 }),
  peerCase({ asn: 1, addresses: ["127.0.0.1", "::1"] }),
  peerCase({ asn: 1, interface: "eth1.100", bfd: {}, passwordSecret: "bgp-password" }),
  peerCase({}, "spec.asn: Required value"),
  peerCase({ asn: 1, interface: "eth1", addresses: ["10.0.0.1"] }, "spec.interface", "remove one of them"),
  peerCase({ asn: 1, interface: "eth1", sourceInterface: "lo" }, "spec.sourceInterface", "remove it"),
  peerCase({ asn: 1, sourceInterface: "en*" }, "spec.sourceInterface", "'en*' is not an interface name"),
  peerCase({ asn: 1, passwordSecret: "Pa$$word" }, "spec.passwordSecret", "not the password itself"),
  peerCase({ asn: 1, bfd: { intervalMs: 10 } }, "spec.bfd.intervalMs: Invalid value: 10"),
  peerCase({ asn: 0 }, "spec.asn: Invalid value: 0"),
  peerCase({ asn: 4_294_967_295 }, "spec.asn: Invalid value: 4294967295"),
  peerCase({ asn: 1, localASN: 23_456 }, "spec.localASN", "23456 is reserved"),
  peerCase({ asn: 1, holdSeconds: 2 }, "spec.holdSeconds: Invalid value: 2"),
  peerCase({ asn: 1, restartSeconds: 4_096 }, "spec.restartSeconds: Invalid value: 4096"),
  peerCase({ asn: 1, addresses: ["router"] }, "spec.addresses[0]", "'router' is not an IP address"),
  peerCase({ asn: 1, addresses: ["10.0.0.1/24"] }, "'10.0.0.1/24'", "remove the prefix length"),
  peerCase({ asn: 1, addresses: ["fe80::1%eth0"] }, "'fe80::1%eth0'", "zones are not allowed"),
  peerCase({ asn: 1, addresses: ["fe80::1"] }, "'fe80::1' is a", "omit addresses"),
  peerCase({ asn: 1, addresses: ["224.0.0.5"] }, "'224.0.0.5' is a multicast"),
  peerCase({ asn: 1, addresses: ["10.0.0.1", "10.0.0.1"] }, "Duplicate value"),
];
