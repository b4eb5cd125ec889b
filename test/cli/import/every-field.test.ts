import { readFileSync } from "node:fs";
import { expect, test } from "@jest/globals";
import { runImport } from "./run-import.ts";

const NOTES = [
  "FRRConfiguration extra: Not imported",
  "IPPool office: Berth announces every Service",
  "IPPool guests: Berth announces every Service",
  "IPPool routed: BGPAdvertisement uplink has serviceSelectors (tier=edge)",
  'BGPPeer router: spec.routerID "192.0.2.200" was not imported',
  'BGPPeer router: spec.connectTime "5s" was not imported',
  'BGPPeer router: spec.sourceAddress "192.0.2.200" was not imported',
  'BGPPeer router: spec.ebgpMultiHop "true" is not needed',
  'BFDProfile quick: spec.echoMode "true" was not imported',
  'BFDProfile quick: spec.passiveMode "true" was not imported',
  'BFDProfile quick: spec.minimumTtl "250" was not imported',
  'BGPPeer unnumbered: spec.dynamicASN "external" is not supported, so this peer was not imported',
  'BGPPeer red: spec.vrf "red" is not supported, so this peer was not imported',
  "Stop the old speakers before you apply the BGPPeers",
  "BGPPeer router: Needs its password in Secret bgp-password",
  "IPPool routed: Services with externalTrafficPolicy: Local get host routes",
];

test("converts or reports every MetalLB field", () => {
  const content = readFileSync(new URL("./every-field.yaml", import.meta.url));
  const { pools, peers, services, notes, problems, yaml } = runImport("metallb", content);
  const l2 = {
    interfaces: ["eth1"],
    nodeSelector: { matchLabels: { role: "edge" } },
    preferred: [{ weight: 60, selector: { matchLabels: { rack: "a" } } }],
  };
  expect(problems).toEqual([]);
  expect(pools).toEqual({
    office: {
      addresses: ["192.0.2.0/25", "2001:db8::10-2001:db8::1f"],
      autoAssign: false,
      avoidBuggyIPs: true,
      priority: 20,
      namespaces: ["shop"],
      namespaceSelector: { matchLabels: { team: "sales" } },
      serviceSelector: { matchExpressions: [{ key: "tier", operator: "In", values: ["front", "edge"] }] },
      l2,
    },
    guests: { addresses: ["198.51.100.10-198.51.100.20"], l2 },
    routed: {
      addresses: ["203.0.113.16/28"],
      bgp: {
        routes: [
          {
            peers: ["router"],
            nodeSelector: l2.nodeSelector,
            prefixLength: { ipv4: 28 },
            communities: ["64500:1"],
            localPreference: 150,
            prepend: 2,
          },
        ],
      },
    },
  });
  expect(peers).toEqual({
    router: {
      asn: 64501,
      localASN: 64502,
      addresses: ["192.0.2.254"],
      port: 1179,
      nodeSelector: l2.nodeSelector,
      holdSeconds: 30,
      bfd: { intervalMs: 100, multiplier: 3 },
      passwordSecret: "bgp-password",
    },
  });
  // Berth understands MetalLB's annotations, so the Services need no changes.
  expect(services).toEqual({});
  expect(notes).toEqual(NOTES.map((text) => expect.stringContaining(text)));
  expect(yaml).not.toContain("not-to-be-printed");
});
