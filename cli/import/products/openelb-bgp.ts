/** Reads OpenELB's BgpPeers. The nodes' AS numbers come from its BgpConf. */

import type { LabelSelector } from "../../../lib/model/selector.ts";
import { PEER_SKIPPED, type PeerDraft, ROUTER_ID_NOTE, readAsn, readRouter, VRF_NOTE } from "../bgp/peer-fields.ts";
import { type FieldReader, readersOfKind } from "../input/field-reader.ts";
import type { FoundConfig } from "../input/find.ts";
import { addNote, type Report } from "../input/report.ts";
import { readValidItems } from "../pools/pools.ts";
import { areDisjoint, coversSelector, fromExpressions, intersectSelectors, readSelector } from "../pools/selectors.ts";

type NodeGroups = PeerDraft["nodeGroups"];

const RACK_LABEL = "openelb.kubesphere.io/rack";
/** OpenELB leaves objects with this label to the CNI plugin. */
const CNI_LABEL = "openelb.kubesphere.io/cni";
const PEER_FIELDS = ["conf", "timers", "transport", "gracefulRestart", "nodeSelector", "ebgpMultihop", "afiSafis"];
/** Only the first line matters to a speaker that announces its own routes and accepts none. */
// biome-ignore format: a table
const CONF_FIELDS = [
  "neighborAddress", "neighborInterface", "peerAs", "localAs", "authPassword", "vrf", "adminDown",
  "description", "peerGroup", "peerType", "sendCommunity",
  "removePrivateAs", "routeFlapDamping", "allowOwnAs", "replacePeerAs",
];

export function readOpenelbPeers(report: Report, { objects }: FoundConfig): readonly PeerDraft[] {
  const ofKind = (kind: string) => readersOfKind(report, objects, kind);
  // OpenELB ignores a BgpConf with any other name.
  const bgpConf = ofKind("BgpConf").find((object) => object.child("metadata").value("name") === "default");
  const groups = bgpConf === undefined ? [] : readNodeGroups(bgpConf.child("spec"));
  const peers = readValidItems(report, ofKind("BgpPeer"), (object) => readPeer(object, groups));
  const text =
    "OpenELB can announce other nodes as next hops, but in Berth each node announces only itself. Make every node that should receive traffic a neighbor on the router, and check that a BGPPeer selects it";
  if (peers.length > 0) addNote(report, "", text);
  return peers;
}

/** Returns the nodes' AS numbers: one for each rack in `asPerRack`, and `as` for all other nodes. */
function readNodeGroups(spec: FieldReader): NodeGroups {
  spec.noteIfSet("routerId", ROUTER_ID_NOTE);
  spec.noteIfSet(
    "policy",
    "was not imported, so Berth announces every address of a BGP pool unchanged. Recreate its filters and attributes in the IPPools' spec.bgp.routes",
  );
  const racks = Object.keys(spec.child("asPerRack").raw).flatMap((rack) => {
    const localASN = readAsn(spec.child("asPerRack"), rack);
    return localASN === undefined ? [] : { rack, localASN };
  });
  const select = (operator: "In" | "NotIn", values: readonly string[]) =>
    fromExpressions(values.length === 0 ? [] : [{ key: RACK_LABEL, operator, values }]);
  const localASN = readAsn(spec, "as");
  const rackNames = racks.map(({ rack }) => rack);
  return [
    ...(localASN === undefined ? [] : [{ localASN, selector: select("NotIn", rackNames) }]),
    ...racks.map(({ rack, localASN }) => ({ localASN, selector: select("In", [rack]) })),
  ];
}

function readPeer(peer: FieldReader, groups: NodeGroups): PeerDraft | undefined {
  const metadata = peer.child("metadata");
  const name = metadata.requiredName("peer");
  const spec = peer.child("spec").about(`BGPPeer ${name}`);
  const conf = spec.child("conf");
  const skip = (reason: string): undefined => void spec.note(`Not imported, because ${reason}`);
  if (CNI_LABEL in metadata.stringMap("labels"))
    return skip(
      `the label ${CNI_LABEL} leaves it to the CNI plugin. If that announces the pools, set their spec.bgp.peers to []`,
    );
  if (conf.noteIfSet("vrf", VRF_NOTE)) return undefined;
  if (conf.noteIfSet("adminDown", `${PEER_SKIPPED}. To use the peer, remove the field and import again`))
    return undefined;
  const asn = readAsn(conf, "peerAs");
  if (asn === undefined) return skip("spec.conf.peerAs is not set. Set it to the router's AS number, and import again");
  const selector = readSelector(spec.child("nodeSelector"));
  if (selector === undefined) return undefined;
  const localASN = readAsn(conf, "localAs");
  const nodeGroups = restrictGroups(localASN === undefined ? groups : [{ localASN }], selector);
  if (nodeGroups.length === 0) return skip("its nodes have no AS number. Add the BgpConf named default to the input");
  const router = readRouter(conf, "neighborAddress", "neighborInterface");
  if (router === undefined) return undefined;
  spec.withoutEmptyKeys().noteUnknown(PEER_FIELDS);
  conf.withoutEmptyKeys().noteUnknown(CONF_FIELDS);
  const [transport, restart] = [spec.child("transport"), spec.child("gracefulRestart")];
  transport.noteIfSet(
    "passiveMode",
    "was not imported. Berth always opens the connection, so the router must accept it",
  );
  transport.noteIfSet("tcpMss", "was not imported. If you need it, set advmss on the nodes' route to the router");
  const object = {
    namespace: "",
    resource: "bgppeers.network.kubesphere.io",
    name,
    template: "{{.spec.conf.authPassword}}",
  };
  return {
    at: peer.at,
    name,
    asn,
    nodeGroups,
    router,
    port: transport.integerInRange("remotePort", 1, 65_535),
    holdSeconds: spec.child("timers").child("config").integerInRange("holdTime", 3, 65_535),
    restartSeconds: restart.isTrue("enabled") ? restart.integerInRange("restartTime", 1, 4095) : undefined,
    password: conf.text("authPassword") === "" ? undefined : { identity: `${conf.value("authPassword")}`, object },
  };
}

function restrictGroups(groups: NodeGroups, selector: LabelSelector): NodeGroups {
  return groups.flatMap(({ localASN, selector: rack = selector }) => {
    if (areDisjoint(rack, selector)) return [];
    return { localASN, selector: coversSelector(rack, selector) ? selector : intersectSelectors(rack, selector) };
  });
}
