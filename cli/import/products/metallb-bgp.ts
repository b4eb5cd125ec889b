/** Reads MetalLB's BGP settings, from its custom resources and from the ConfigMap of 0.12 and earlier. */

import { parseCommunity } from "../../../lib/model/bgp/attributes.ts";
import type { BgpRules, RouteRule } from "../../../lib/model/bgp/rules.ts";
import type { LabelSelector } from "../../../lib/model/selector.ts";
import type { PasswordSource } from "../bgp/passwords.ts";
import { PEER_SKIPPED, type PeerDraft, ROUTER_ID_NOTE, readAsn, readRouter, VRF_NOTE } from "../bgp/peer-fields.ts";
import { FieldReader, readersOfKind } from "../input/field-reader.ts";
import { readString } from "../input/fields.ts";
import type { FoundObject } from "../input/find.ts";
import { addProblem, type Report } from "../input/report.ts";
import { readValidItems } from "../pools/pools.ts";
import { formatSelector, matchesEverything, mergeSelectors, readSelectors } from "../pools/selectors.ts";

/** Communities by the names that the user gave them. */
export type CommunityAliases = ReadonlyMap<string, string>;

// biome-ignore format: a table
const PEER_FIELDS = [
  "myASN", "localASN", "peerASN", "dynamicASN", "peerAddress", "interface", "peerPort", "sourceAddress", "routerID",
  "holdTime", "keepaliveTime", "connectTime", "nodeSelectors", "password", "passwordSecret", "bfdProfile", "vrf",
  "enableGracefulRestart", "ebgpMultiHop", "disableMP", "dualStackAddressFamily",
];
// biome-ignore format: a table
const ADVERTISEMENT_FIELDS = [
  "aggregationLength", "aggregationLengthV6", "localPref", "asPathPrepend", "communities", "peers", "nodeSelectors",
  "serviceSelectors", "ipAddressPools", "ipAddressPoolSelectors",
];
// biome-ignore format: a table
const BFD_FIELDS = [
  "name", "receiveInterval", "transmitInterval", "detectMultiplier", "echoMode", "echoInterval", "passiveMode",
  "minimumTtl",
];
const SECONDS_PER_UNIT: Readonly<Record<string, number>> = { h: 3600, m: 60, s: 1, ms: 0.001 };
const MAX_HOLD_SECONDS = 65_535;

/** The ConfigMap has the same fields as the custom resources, such as my-asn for myASN. */
export function spellForConfigMap(field: string): string {
  if (field === "localPref" || field === "ebgpMultiHop") return field.replace("ebgp", "ebgp-").toLowerCase();
  return field.replace(/([a-z])([A-Z])/g, "$1-$2").toLowerCase();
}

export function readCommunityAliases(communities: readonly FieldReader[]): CommunityAliases {
  const aliases = communities.flatMap((object) => object.child("spec").items("communities"));
  return new Map(aliases.map((alias) => [alias.text("name"), alias.text("value")]));
}

/** Converts all advertisements of one pool. Without any, as in the older formats, the pool gets the default route. */
export function readBgpRules(
  pool: FieldReader,
  advertisements: readonly FieldReader[],
  aliases: CommunityAliases,
): BgpRules {
  const routes = advertisements.flatMap((spec) => {
    spec.withoutEmptyKeys().noteUnknown(ADVERTISEMENT_FIELDS);
    const services = readAlternatives(spec, "serviceSelectors").filter((selector) => selector !== undefined);
    if (services.length === 0) return readRoutes(spec, aliases);
    // One of several advertisements singles out some Services, for example to blackhole them. It must not apply to all.
    const isOnly = advertisements.length === 1;
    const outcome = isOnly ? "its routes apply to every Service of this pool" : "its routes were not imported";
    const text = `${spec.subject} has serviceSelectors (${services.map(formatSelector).join("; or ")}), which Berth does not support, so ${outcome}. Give these Services a pool of their own, with a serviceSelector and spec.bgp`;
    pool.note(text);
    return isOnly ? readRoutes(spec, aliases) : [];
  });
  if (advertisements.length === 0 || routes.length > 0) return { peers: undefined, routes };
  const text =
    "No route is left, so spec.bgp.peers is empty and Berth announces nothing by BGP. Set spec.bgp.routes instead";
  pool.note(text);
  return { peers: [] };
}

function readRoutes(spec: FieldReader, aliases: CommunityAliases): readonly RouteRule[] {
  const communities = spec.strings("communities").flatMap((name, index) => {
    const parsed = parseCommunity(aliases.get(name) ?? name);
    if (parsed.ok) return parsed.value.join(":");
    const reason = `${parsed.reason}. If it is an alias, add its definition to the input`;
    addProblem(spec.report, spec.itemLocation("communities", index), name, reason);
    return [];
  });
  const peers = spec.strings("peers");
  const route = {
    peers: peers.length === 0 ? undefined : peers,
    prefixLength: {
      4: spec.integerInRange("aggregationLength", 1, 32),
      6: spec.integerInRange("aggregationLengthV6", 1, 128),
    },
    attributes: {
      communities: communities.length === 0 ? undefined : communities,
      localPreference: spec.integerInRange("localPref", 0, 4_294_967_295),
      prepend: spec.integerInRange("asPathPrepend", 0, 32),
    },
  };
  return readAlternatives(spec, "nodeSelectors").map((nodeSelector) => ({ ...route, nodeSelector }));
}

/** Returns at least one selector, of which any may match. Undefined matches everything. */
function readAlternatives(spec: FieldReader, field: string): readonly (LabelSelector | undefined)[] {
  const items = spec.items(field).map(({ report, subject, at, raw }) => {
    const { "match-labels": matchLabels, "match-expressions": matchExpressions, ...rest } = raw;
    return new FieldReader(report, subject, at, { matchLabels, matchExpressions, ...rest });
  });
  const selectors = mergeSelectors(readSelectors(items));
  return selectors.length === 0 || selectors.some(matchesEverything) ? [undefined] : selectors;
}

/** `objects` are MetalLB's custom resources, and `configMaps` the settings in the older format. */
export function readPeers(
  report: Report,
  objects: readonly FoundObject[],
  configMaps: readonly FoundObject[],
): readonly PeerDraft[] {
  const settings = configMaps.map(({ raw, at }) => new FieldReader(report, "", at, raw, spellForConfigMap));
  const profileReaders = [
    ...readersOfKind(report, objects, "BFDProfile").map((object) => object.child("spec")),
    ...settings
      .flatMap((all) => all.items("bfdProfiles"))
      .map((item) => item.about(`BFDProfile ${readString(item.value("name"))}`)),
  ];
  const profiles = new Map(profileReaders.map((profile) => [profile.subject, profile]));
  // Peers in the ConfigMap have no names.
  const unnamed = settings.flatMap((all) =>
    all.items("peers").map((spec, index) => ({ spec, name: `peer-${index + 1}` })),
  );
  return [
    ...readValidItems(report, readersOfKind(report, objects, "BGPPeer"), (object) => {
      const metadata = object.child("metadata");
      const namespace = metadata.text("namespace") || "metallb-system";
      return readPeer(object.child("spec"), metadata.requiredName("peer"), namespace, profiles);
    }),
    ...readValidItems(report, unnamed, ({ spec, name }) =>
      readPeer(spec.about(`BGPPeer ${name}`), name, undefined, profiles),
    ),
  ];
}

/** @param namespace undefined for a peer in the ConfigMap */
function readPeer(
  spec: FieldReader,
  name: string,
  namespace: string | undefined,
  profiles: ReadonlyMap<string, FieldReader>,
): PeerDraft | undefined {
  if (spec.noteIfSet("vrf", VRF_NOTE)) return undefined;
  const isInternal = spec.text("dynamicASN") === "internal";
  const remedy = "Replace it with peerASN, the router's AS number, and import again";
  if (!isInternal && spec.noteIfSet("dynamicASN", `${PEER_SKIPPED}. ${remedy}`)) return undefined;
  const requireAsn = (field: string) =>
    /^0?$/.test(spec.text(field)) ? spec.reject(field, "required value. Set an AS number") : readAsn(spec, field);
  const localASN = readAsn(spec, "localASN") ?? requireAsn("myASN");
  const asn = requireAsn(isInternal ? "myASN" : "peerASN");
  const router = readRouter(spec, "peerAddress", "interface");
  if (localASN === undefined || asn === undefined || router === undefined) return undefined;
  spec.withoutEmptyKeys().noteUnknown(PEER_FIELDS);
  spec.noteIfSet("routerID", ROUTER_ID_NOTE);
  spec.noteIfSet("connectTime", "was not imported. Berth reconnects within seconds, so no action is needed");
  spec.noteIfSet(
    "sourceAddress",
    "was not imported. Unless the nodes reach the router from this address anyway, set spec.sourceInterface to the interface that has it",
  );
  spec.noteIfSet(
    "disableMP",
    "was not imported. A session carries every IP family that the router enables for it, so disable the other family there",
  );
  return {
    at: spec.at,
    name,
    asn,
    nodeGroups: readAlternatives(spec, "nodeSelectors").map((selector) => ({ localASN, selector })),
    router,
    port: spec.integerInRange("peerPort", 1, 65_535),
    // MetalLB derives a missing hold time from the keepalive time. Berth does the reverse.
    holdSeconds: readHoldSeconds(spec, "holdTime", 1) ?? readHoldSeconds(spec, "keepaliveTime", 3),
    bfd: readBfd(spec, profiles),
    password: readPassword(spec, name, namespace),
  };
}

/** Reads a Go duration, such as 1m30s, and multiplies it by `factor`. Older versions write 0s if it is not set. */
function readHoldSeconds(spec: FieldReader, field: string, factor: number): number | undefined {
  const text = spec.text(field);
  if (/^(0s?)?$/.test(text)) return undefined;
  const parts = [...text.matchAll(/(\d+(?:\.\d+)?)(ms|h|m|s)/gy)];
  const seconds = parts.reduce((sum, [, number, unit = ""]) => sum + Number(number) * (SECONDS_PER_UNIT[unit] ?? 0), 0);
  const holdSeconds = Math.floor(seconds * factor);
  const isDuration = parts.map(([part]) => part).join("") === text;
  if (isDuration && holdSeconds >= 3 && holdSeconds <= MAX_HOLD_SECONDS) return holdSeconds;
  return spec.reject(field, `must be a duration between ${3 / factor}s and ${MAX_HOLD_SECONDS / factor}s`);
}

function readBfd(spec: FieldReader, profiles: ReadonlyMap<string, FieldReader>): PeerDraft["bfd"] {
  if (spec.text("bfdProfile") !== "")
    spec.noteIfSet(
      "ebgpMultiHop",
      "is not needed. Berth uses multihop BFD only if the router is outside the node's subnets. Check that the router uses the same kind",
    );
  const profile = profiles.get(`BFDProfile ${spec.text("bfdProfile")}`);
  if (profile === undefined) {
    const text = "is not in the input, so BFD uses Berth's default timers. To keep yours, import the profile too";
    return spec.noteIfSet("bfdProfile", text) ? {} : undefined;
  }
  profile.withoutEmptyKeys().noteUnknown(BFD_FIELDS);
  profile.noteIfSet(
    "echoMode",
    "was not imported. Berth has no echo mode. For faster detection, lower spec.bfd.intervalMs",
  );
  profile.noteIfSet("passiveMode", "was not imported. Berth always starts the BFD session, so no action is needed");
  profile.noteIfSet("minimumTtl", "was not imported. If you rely on it, filter BFD packets in the nodes' firewall");
  // Both programs default to 300 ms. MetalLB's minimum is 10 ms, and Berth's is 50 ms.
  const intervals = ["receiveInterval", "transmitInterval"].map((field) => ({
    field,
    ms: profile.integerInRange(field, 10, 60_000) ?? 300,
  }));
  const intervalMs = Math.max(50, ...intervals.map(({ ms }) => ms));
  const text = `became ${intervalMs}, because Berth uses one interval of at least 50 ms in both directions. Check spec.bfd.intervalMs`;
  for (const { field, ms } of intervals) if (ms !== intervalMs) profile.noteIfSet(field, text);
  return { intervalMs, multiplier: profile.integerInRange("detectMultiplier", 2, 255) };
}

function readPassword(spec: FieldReader, peer: string, namespace: string | undefined): PasswordSource | undefined {
  const inObject = (resource: string, name: string, template: string) =>
    namespace === undefined ? undefined : { namespace, resource, name, template };
  if (spec.text("password") !== "")
    return {
      identity: `password ${spec.value("password")}`,
      object: inObject("bgppeers.metallb.io", peer, "{{.spec.password}}"),
    };
  if (spec.text("passwordSecret") !== "")
    spec.reject("passwordSecret", "must be an object. Put the Secret's name in its field name", "");
  // MetalLB reads the Secret from its own namespace, whatever the reference says.
  const secret = spec.child("passwordSecret").text("name");
  if (secret === "") return undefined;
  return { identity: `secret ${secret}`, object: inObject("secret", secret, "{{.data.password | base64decode}}") };
}
