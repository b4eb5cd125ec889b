import { expect, test } from "@jest/globals";
import { object as anyObject, joinDocuments } from "./objects.ts";
import { runImport } from "./run-import.ts";

const object = (kind: string, name: string, spec: object, metadata: object = {}) =>
  anyObject("network.kubesphere.io/v1alpha2", kind, name, spec, metadata);
const bgpConf = (spec: object = {}, name = "default") => object("BgpConf", name, { as: 64500, ...spec });
const peer = (conf: object = {}, spec: object = {}, metadata: object = {}) =>
  object("BgpPeer", "tor", { conf: { peerAs: 64501, neighborAddress: "10.0.1.1", ...conf }, ...spec }, metadata);
const run = (...objects: readonly string[]) =>
  runImport("openelb", joinDocuments(object("Eip", "a", { address: "10.0.0.0/28", protocol: "bgp" }), ...objects));

const TOR = { asn: 64501, localASN: 64500, addresses: ["10.0.1.1"], holdSeconds: 90 };
const RACK = "openelb.kubesphere.io/rack";

test("converts a BgpPeer, and reports what it cannot convert", () => {
  const output = run(
    bgpConf({ routerId: "10.0.1.9", listenPort: 17900, policy: "filters" }),
    peer(
      { authPassword: "geheim", localAs: 64502 },
      {
        timers: { config: { holdTime: "30" } },
        transport: { remotePort: 1179, passiveMode: true },
        gracefulRestart: { enabled: true, restartTime: 60 },
        nodeSelector: { matchLabels: { role: "edge" } },
      },
    ),
  );
  expect(output.pools).toEqual({ a: { addresses: ["10.0.0.0/28"], autoAssign: false, bgp: {} } });
  expect(output.peers).toEqual({
    tor: {
      ...TOR,
      localASN: 64502,
      port: 1179,
      holdSeconds: 30,
      restartSeconds: 60,
      nodeSelector: { matchLabels: { role: "edge" } },
      passwordSecret: "bgp-password",
    },
  });
  for (const text of ['spec.routerId "10.0.1.9"', 'spec.policy "filters"', 'spec.transport.passiveMode "true"'])
    expect(output.notes).toContainEqual(expect.stringContaining(`${text} was not imported`));
  expect(output.yaml).toContain(
    "# kubectl get bgppeers.network.kubesphere.io tor -o 'go-template={{.spec.conf.authPassword}}' | ",
  );
  expect(JSON.stringify(output)).not.toContain("geheim");
});

test("creates one BGPPeer for each AS number of the selected nodes", () => {
  const racks = bgpConf({ asPerRack: { a: 64510 } });
  const inRack = { ...TOR, localASN: 64510, nodeSelector: { matchLabels: { [RACK]: "a" } } };
  const { peers, notes } = run(racks, peer());
  expect(peers).toEqual({
    tor: { ...TOR, nodeSelector: { matchExpressions: [{ key: RACK, operator: "NotIn", values: ["a"] }] } },
    "tor-2": inRack,
  });
  expect(notes).not.toContainEqual(expect.stringContaining("DuplicatePeer"));
  expect(run(racks, peer({}, { nodeSelector: inRack.nodeSelector })).peers).toEqual({ tor: inRack });
});

test.each([
  ['spec.conf.vrf "red"', [bgpConf(), peer({ vrf: "red" })]],
  ['spec.conf.adminDown "true"', [bgpConf(), peer({ adminDown: true })]],
  ["spec.conf.peerAs is not set", [bgpConf(), peer({ peerAs: null })]],
  ["leaves it to the CNI plugin", [bgpConf(), peer({}, {}, { labels: { "openelb.kubesphere.io/cni": "calico" } })]],
  ["Add the BgpConf named default", [bgpConf({}, "other"), peer()]],
])("skips a peer with the note: %s", (text, objects) => {
  const { peers, notes, problems } = run(...objects);
  expect({ peers, problems }).toEqual({ peers: {}, problems: [] });
  expect(notes).toContainEqual(expect.stringContaining(text));
  expect(notes).toContainEqual(expect.stringContaining("IPPool a: Uses BGP, but no BGPPeer was imported"));
});

test("rejects an invalid AS number", () => {
  expect(run(bgpConf({ as: "x" }), peer()).problems).toEqual([
    '1.yaml, document 2, BgpConf default, spec.as "x": must be an integer between 1 and 4294967294',
  ]);
});
