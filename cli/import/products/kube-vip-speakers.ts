/**
 * Reads how kube-vip announces addresses. Its settings are environment variables, which come from a DaemonSet, a static
 * Pod or the values of its Helm chart.
 */
import type { ReservedAddress } from "../../../controller/ipam/pools/reserved-addresses.ts";
import { parseIp } from "../../../lib/address/ip.ts";
import { fields, type JsonObject, sortedJson } from "../../../lib/model/decode.ts";
import { type PeerDraft, readAsn, readRouter } from "../bgp/peer-fields.ts";
import { FieldReader, settingsReader } from "../input/field-reader.ts";
import { readList, readString, readStringMap } from "../input/fields.ts";
import { type FoundConfig, type FoundObject, findSpeakerContainer } from "../input/find.ts";
import type { SpeakerChart } from "../input/helm.ts";
import { addNote, type Report } from "../input/report.ts";
import { type Announcement, uniqueValidName } from "../pools/pools.ts";

type Environment = Readonly<Record<string, string | undefined>>;

export const KUBE_VIP_IMAGE = /kube-vip(?!-cloud-provider)/;
/** The variables that the import uses. */
const SETTING = /^(address|cp_enable|svc_enable|vip_(address|(services)?interface|routingtable)|bgp_(?!router).*)$/;
/** kube-vip's defaults. */
const DEFAULT_ASN = "65000";
const DEFAULT_HOLD_SECONDS = 30;

export const kubeVipChart: SpeakerChart = {
  name: /(^|\/)kube-vip(-v?\d.*)?$/,
  isValues: ({ env, image }) =>
    Object.keys(fields(env)).some((name) => /^(vip_|bgp_enable$|cp_enable$|svc_enable$)/.test(name)) ||
    /(^|\/)kube-vip(-iptables)?$/.test(readString(fields(image)["repository"]) ?? ""),
};

/** Leaves out the instances that only serve the control plane. */
export function findKubeVipSpeakers({ speakers }: FoundConfig): readonly FoundObject[] {
  return speakers.filter((speaker) => isTrue(readEnvironment(speaker)["svc_enable"]));
}

export function readControlPlaneAddresses({ speakers }: FoundConfig): readonly ReservedAddress[] {
  const texts = speakers.map(readEnvironment).flatMap((env) => [env["address"], env["vip_address"]]);
  return [...new Set(texts)].flatMap((text) => {
    const ip = parseIp(text ?? "");
    return ip.ok ? [{ ip: ip.value, description: "the control plane address, which stays with kube-vip" }] : [];
  });
}

/** kube-vip announces every address in the same way, whether or not it comes from a range. */
export function readKubeVipAnnouncement(found: FoundConfig): Announcement {
  const { routed = [], layer2 = [] } = Object.groupBy(findKubeVipSpeakers(found).map(readEnvironment), (env) =>
    isTrue(env["bgp_enable"]) || isTrue(env["vip_routingtable"]) ? "routed" : "layer2",
  );
  // The interface of a routed instance is usually the loopback, which only holds the addresses.
  const interfaces = [...new Set(layer2.flatMap((env) => env["vip_servicesinterface"] || env["vip_interface"] || []))];
  return {
    l2: routed.length > 0 && layer2.length === 0 ? undefined : { interfaces, nodeSelector: undefined, preferred: [] },
    bgp: routed.length > 0 ? { peers: undefined } : undefined,
  };
}

export function noteUnreadSettings(report: Report, { speakers }: FoundConfig): void {
  for (const { raw, at } of speakers) {
    const container = findContainer(raw);
    const indirect =
      container === undefined
        ? Object.keys(fields(raw["envValueFrom"]))
        : readList(container["env"]).flatMap(
            (item) => (fields(item)["valueFrom"] && readString(fields(item)["name"])) || [],
          );
    const names = [
      ...indirect.map(String).filter((name) => SETTING.test(name)),
      ...(readList((container ?? raw)["envFrom"]).length > 0 ? ["envFrom"] : []),
    ];
    const text = `Takes ${names.join(", ")} from another object, which the import does not read. Put the values in env and import again, or check the pools' spec.l2, spec.bgp and spec.excluded, and the BGPPeers`;
    if (names.length > 0) addNote(report, at.object || at.file, text);
  }
  if (speakers.filter(({ raw }) => findContainer(raw) === undefined).length < 2) return;
  const text =
    "Each set of kube-vip's Helm values was read as a separate release. If they belong to one, import the output of `helm template` instead";
  addNote(report, "", text);
}

export function readKubeVipPeers(report: Report, found: FoundConfig): readonly PeerDraft[] {
  const instances = findKubeVipSpeakers(found).map((speaker) => ({
    source: settingsReader(report, speaker),
    env: readEnvironment(speaker),
  }));
  const skip = ({ source }: { readonly source: FieldReader }, text: string): readonly PeerDraft[] => {
    source.note(text);
    return [];
  };
  for (const instance of instances.filter(({ env }) => isTrue(env["vip_routingtable"])))
    skip(
      instance,
      "Leaves announcing to a routing daemon, but Berth adds no routes for it to read. Create a BGPPeer for the router, or for that daemon",
    );
  const withBgp = instances.filter(({ env }) => isTrue(env["bgp_enable"]));
  const [first] = withBgp;
  if (first === undefined) return [];
  const controlPlane = withBgp.find(({ env }) => isTrue(env["cp_enable"]));
  if (controlPlane !== undefined)
    return skip(
      controlPlane,
      "Its BGP peers were not imported. kube-vip keeps its sessions for the control plane address, and a router accepts one session from each node. Create a BGPPeer whose nodeSelector leaves out kube-vip's nodes, or switch kube-vip to ARP first",
    );
  const settingsOf = (env: Environment) =>
    sortedJson(Object.fromEntries(Object.entries(env).filter(([name]) => SETTING.test(name))));
  if (withBgp.some(({ env }) => settingsOf(env) !== settingsOf(first.env)))
    return skip(
      first,
      "Its BGP peers were not imported, because another kube-vip has different settings. Create a BGPPeer with a nodeSelector for each",
    );
  return listPeerFields(first.env).flatMap((raw, index) => {
    // The messages of a FieldReader quote values, which may be parts of a password here.
    const reader = new FieldReader({ notes: [], problems: [] }, "", first.source.at, raw);
    const peer = readPeer(reader);
    if (peer === undefined || reader.report.problems.length > 0)
      return skip(
        first,
        `BGP peer ${index + 1} was not imported, because its address or one of its numbers is not valid. Check bgp_peers, bgp_peeraddress, bgp_peeras, bgp_as and bgp_hold_time`,
      );
    const omitted = [
      ...["bgp_sourceif", "bgp_sourceip"].filter((name) => first.env[name]),
      ...(raw["options"] ? ["the options after the port in bgp_peers"] : []),
    ];
    if (omitted.length > 0)
      addNote(
        report,
        `BGPPeer ${peer.name}`,
        `Not imported: ${omitted.join(", ")}. Set spec.sourceInterface or spec.bfd if you need them`,
      );
    return peer;
  });
}

/** An item of bgp_peers is ADDRESS:AS:PASSWORD:MULTIHOP:PORT:OPTIONS. ADDRESS may be [IPV6] or unnumbered:INTERFACE. */
function listPeerFields(env: Environment): readonly JsonObject[] {
  const listed = (env["bgp_peers"] ?? "")
    .split(",")
    .filter((item) => item.trim() !== "")
    .map((item) => {
      const [, ipv6, name, ipv4, rest = ""] = /^\s*(?:\[(.*?)\]|unnumbered:([^:]*)|([^:]*)):?(.*)/s.exec(item) ?? [];
      // Some versions put the options after a slash.
      const [positional = "", afterSlash = ""] = rest.split(/\/(?=mpbgp_)/);
      const [asn, password, , port, ...options] = positional.split(":");
      return { address: ipv6 ?? ipv4, interface: name, asn, password, port, options: options.join("") + afterSlash };
    });
  const single = {
    address: env["bgp_peeraddress"],
    asn: env["bgp_peeras"] || DEFAULT_ASN,
    password: env["bgp_peerpass"],
  };
  const isSingleNew = single.address && !listed.some(({ address }) => address === single.address);
  const shared = { localASN: env["bgp_as"] || DEFAULT_ASN, holdSeconds: env["bgp_hold_time"] };
  return [...listed, ...(isSingleNew ? [single] : [])].map((peer) => ({ ...peer, ...shared }));
}

function readPeer(reader: FieldReader): PeerDraft | undefined {
  const [asn, localASN] = [readAsn(reader, "asn"), readAsn(reader, "localASN")];
  const router = readRouter(reader, "address", "interface");
  if (asn === undefined || localASN === undefined || router === undefined) return undefined;
  return {
    at: reader.at,
    name: uniqueValidName(`router ${reader.text("address") || reader.text("interface")}`, new Set()),
    asn,
    nodeGroups: [{ localASN }],
    router,
    port: reader.integerInRange("port", 1, 65_535),
    holdSeconds: reader.integerInRange("holdSeconds", 3, 65_535) ?? DEFAULT_HOLD_SECONDS,
    password: reader.text("password") === "" ? undefined : { identity: reader.text("password") },
  };
}

/** Returns undefined for Helm values. */
function findContainer(raw: JsonObject): JsonObject | undefined {
  return findSpeakerContainer(raw, { speakerImage: KUBE_VIP_IMAGE });
}

function readEnvironment({ raw }: FoundObject): Environment {
  const container = findContainer(raw);
  if (container !== undefined)
    return Object.fromEntries(
      readList(container["env"])
        .map(readStringMap)
        .map(({ name = "", value = "" }) => [name, value]),
    );
  // The chart serves Services by default, and uses config.address only for the control plane.
  const env = readStringMap(raw["env"]);
  const address = isTrue(env["cp_enable"]) ? readString(fields(raw["config"])["address"]) : undefined;
  return { svc_enable: "true", vip_address: address, ...env };
}

/** Follows Go's strconv.ParseBool. */
function isTrue(text = ""): boolean {
  return /^(1|t|true)$/i.test(text);
}
