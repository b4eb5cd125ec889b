import { describe, expect, test } from "@jest/globals";
import { object as anyObject, daemonSet, joinDocuments } from "./objects.ts";
import { runImport } from "./run-import.ts";

const object = (kind: string, name: string, spec: object) =>
  anyObject("metallb.io/v1beta1", kind, name, spec, { namespace: "lb" });
const pool = (...addresses: readonly string[]) => object("IPAddressPool", "a", { addresses });
const peer = (spec: object = {}, name = "tor") =>
  object("BGPPeer", name, { myASN: 64500, peerASN: 64501, peerAddress: "10.0.1.1", ...spec });
const advertisement = (spec: object = {}, name = "ad") => object("BGPAdvertisement", name, spec);
const run = (...objects: readonly string[]) => runImport("metallb", joinDocuments(...objects));
const containing = (text: string) => expect.stringContaining(text);

const POOL = pool("10.0.0.0/28");
const TOR = { asn: 64501, localASN: 64500, addresses: ["10.0.1.1"], holdSeconds: 90 };
const [RACK, EDGE] = [{ matchLabels: { rack: "a" } }, { matchLabels: { role: "edge" } }];

describe("BGPPeer", () => {
  const runPeers = (...objects: readonly string[]) => run(POOL, advertisement(), ...objects);

  test.each<[string, object, object]>([
    [
      "the defaults that the API server writes",
      { peerPort: 179, holdTime: "0s", passwordSecret: {}, disableMP: false },
      {},
    ],
    ["four-byte AS numbers", { myASN: 4200000000, peerASN: "4200000001" }, { localASN: 4200000000, asn: 4200000001 }],
    ["dynamicASN internal", { peerASN: null, dynamicASN: "internal" }, { asn: 64500 }],
    ["an unnumbered peer", { peerAddress: null, interface: "eth1" }, { addresses: undefined, interface: "eth1" }],
    ["an IPv6 address", { peerAddress: "FD00:0::1" }, { addresses: ["fd00::1"] }],
    ["an IPv4 link-local address", { peerAddress: "169.254.255.1" }, { addresses: ["169.254.255.1"] }],
    ["a hold time", { holdTime: "1m20s" }, { holdSeconds: 80 }],
    ["only a keepalive time", { keepaliveTime: "2s" }, { holdSeconds: 6 }],
    ["selectors of which one is empty", { nodeSelectors: [RACK, {}] }, {}],
  ])("converts %s", (_, spec, becomes) => {
    const { peers, problems, notes } = runPeers(peer(spec));
    expect(problems).toEqual([]);
    expect(peers).toEqual({ tor: { ...TOR, ...becomes } });
    expect(notes).not.toContainEqual(containing("BGPPeer tor"));
  });

  test.each<[object, string]>([
    [{ myASN: null }, "spec.myASN: required value"],
    [{ peerASN: 23456 }, 'spec.peerASN "23456": is reserved'],
    [{ peerASN: 4294967295 }, 'spec.peerASN "4294967295": must be an integer between 1 and 4294967294'],
    [{ peerAddress: "router" }, 'spec.peerAddress "router": must be the router\'s IP address'],
    [{ peerAddress: null, interface: "eth*" }, 'spec.interface "eth*": must be an interface name'],
    [{ holdTime: "2s" }, 'spec.holdTime "2s": must be a duration between 3s and'],
    [{ holdTime: "1m30" }, 'spec.holdTime "1m30": must be a duration'],
    [{ nodeSelectors: [{ rack: "a" }] }, "spec.nodeSelectors[0].rack: invalid label selector"],
    [{ passwordSecret: "geheim" }, "spec.passwordSecret: must be an object"],
  ])("rejects %j", (spec, problem) => {
    expect(runPeers(peer(spec))).toMatchObject({ problems: [containing(`BGPPeer tor, ${problem}`)] });
  });

  test.each(["127.0.0.1", "::1", "169.254.0.1"])("accepts the router %s", (peerAddress) => {
    expect(runPeers(peer({ peerAddress })).peers).toEqual({ tor: { ...TOR, addresses: [peerAddress] } });
  });

  test.each([{ vrf: "red" }, { dynamicASN: "external" }, { peerAddress: "fe80::1%eth0" }])(
    "skips a peer with %j, and does not send its routes to another one",
    (spec) => {
      const { pools, peers, notes } = run(POOL, advertisement({ peers: ["red"] }), peer(spec, "red"), peer());
      expect(peers).toEqual({ tor: TOR });
      expect(pools["a"]?.["bgp"]).toEqual({ routes: [{ peers: ["red"] }] });
      expect(notes).toContainEqual(
        expect.stringMatching(/^BGPPeer red: spec\.\w+ ".+" is not supported, so this peer/),
      );
      expect(notes).toContainEqual(containing("IPPool a: Has routes for BGPPeer red, which was not imported"));
    },
  );

  test("splits a peer whose selectors cannot be merged, and names each part in the routes", () => {
    const advertisements = [advertisement({ peers: ["tor"] }), advertisement({ peers: ["tor-2"] }, "other")];
    const { pools, peers, notes } = run(POOL, ...advertisements, peer({ nodeSelectors: [RACK, EDGE] }));
    expect(peers).toEqual({ tor: { ...TOR, nodeSelector: RACK }, "tor-3": { ...TOR, nodeSelector: EDGE } });
    expect(pools["a"]?.["bgp"]).toEqual({ routes: [{ peers: ["tor", "tor-3"] }, { peers: ["tor-2"] }] });
    expect(notes).toContainEqual(
      expect.stringMatching(/^BGPPeer tor-3: BGPPeer tor has the same router.*DuplicatePeer/),
    );
  });

  test("does not warn about peers of one router that select different nodes", () => {
    const { peers, notes } = runPeers(
      peer({ nodeSelectors: [RACK] }),
      peer({ nodeSelectors: [{ matchLabels: { rack: "b" } }] }, "b"),
    );
    expect(Object.keys(peers)).toEqual(["tor", "b"]);
    expect(notes).not.toContainEqual(containing("DuplicatePeer"));
  });

  test("keeps one of two equal copies, and rejects copies that differ", () => {
    expect(runPeers(peer(), peer())).toMatchObject({ peers: { tor: TOR }, problems: [] });
    expect(runPeers(peer(), peer({ peerASN: 1 })).problems).toEqual([containing("duplicate peer name")]);
  });

  test("selects the old speakers' nodes, and leaves a BGP-only pool without l2", () => {
    const speakers = daemonSet({ image: "metallb/speaker:v1" }, { nodeSelector: EDGE.matchLabels });
    const { pools, peers } = runPeers(peer({ nodeSelectors: [RACK] }), speakers);
    expect(peers["tor"]?.["nodeSelector"]).toEqual({ matchLabels: { rack: "a", role: "edge" } });
    expect(pools).toEqual({ a: { addresses: ["10.0.0.0/28"], bgp: {} } });
  });

  test("ignores the BGPPeers of Berth and Calico", () => {
    const others = ["berth.dev/v1alpha1", "projectcalico.org/v3"].map((version) =>
      anyObject(version, "BGPPeer", "tor", { asn: 1 }),
    );
    const { peers, problems } = runPeers(...others, peer());
    expect({ peers, problems }).toEqual({ peers: { tor: TOR }, problems: [] });
  });

  test("finds a peer that is embedded in a string", () => {
    expect(runPeers(JSON.stringify({ extraObjects: [peer()] })).peers).toEqual({ tor: TOR });
  });

  test("leaves peers out of a layer 2 import, even invalid ones", () => {
    const { peers, notes, problems } = run(POOL, peer(), peer({ peerAddress: "x" }, "broken"));
    expect({ peers, problems }).toEqual({ peers: {}, problems: [] });
    expect(notes).toContainEqual(containing("BGPPeer tor: Not imported, because no imported pool uses BGP"));
  });

  test.each<[object | undefined, object, string]>([
    [{ receiveInterval: 100, transmitInterval: 200 }, { intervalMs: 200 }, 'spec.receiveInterval "100" became 200'],
    [{ receiveInterval: 100, detectMultiplier: 5 }, { intervalMs: 300, multiplier: 5 }, '"100" became 300'],
    [{ receiveInterval: 10, transmitInterval: 10 }, { intervalMs: 50 }, 'spec.transmitInterval "10" became 50'],
    [undefined, {}, 'spec.bfdProfile "fast" is not in the input'],
  ])("converts the BFDProfile %j", (profile, bfd, note) => {
    const { peers, notes } = runPeers(
      peer({ bfdProfile: "fast" }),
      profile ? object("BFDProfile", "fast", profile) : "",
    );
    expect(peers["tor"]?.["bfd"]).toEqual(bfd);
    expect(notes).toContainEqual(containing(note));
  });

  test("gives each password one Secret, with a command that copies it", () => {
    const specs = [
      { password: "geheim" },
      { password: "geheim" },
      { passwordSecret: { name: "md5" } },
      { password: "geheim2" },
    ];
    const names = ["a", "b", "c", "$(d)\n"];
    const output = runPeers(...specs.map((spec, index) => peer({ ...spec, peerPort: 1 + index }, names[index])));
    const secrets = Object.values(output.peers).map(({ passwordSecret }) => passwordSecret);
    expect(secrets).toEqual(["bgp-password", "bgp-password", "bgp-password-2", "bgp-password-3"]);
    const create = "kubectl -n berth-system create secret generic bgp-password";
    expect(output.yaml.match(/(?<=^# )kubectl .* create secret .*/gm)).toEqual([
      `kubectl -n lb get bgppeers.metallb.io a -o 'go-template={{.spec.password}}' | ${create} --from-file=password=/dev/stdin`,
      `kubectl -n lb get secret md5 -o 'go-template={{.data.password | base64decode}}' | ${create}-2 --from-file=password=/dev/stdin`,
      `${create}-3 --from-literal=password="\${BGP_PASSWORD_3:?}"`,
    ]);
    expect(output.notes).toContainEqual(containing("add bgp-password-2 to resourceNames"));
    expect(JSON.stringify(output)).not.toContain("geheim");
  });

  test("does not print a password that YAML reads as a field name", () => {
    const output = runPeers(peer({ password: "x" }).replace('"x"', "ab,geheim"));
    expect(output.peers).toHaveProperty("tor.passwordSecret");
    expect(JSON.stringify(output)).not.toContain("geheim");
  });
});

describe("BGPAdvertisement", () => {
  const bgpOf = ({ pools }: ReturnType<typeof run>) => pools["a"]?.["bgp"];

  test("becomes bgp: {} if it has only defaults, and needs l2: {} next to an L2Advertisement", () => {
    const plain = advertisement({ aggregationLength: 32, aggregationLengthV6: 128, localPref: 0 });
    const bgpOnly = run(POOL, plain, advertisement({}, "again"));
    expect(bgpOnly.pools).toEqual({ a: { addresses: ["10.0.0.0/28"], bgp: {} } });
    expect(bgpOnly.notes).toEqual([containing("no BGPPeer was imported")]);
    const both = run(POOL, plain, object("L2Advertisement", "l2", {}));
    expect(both.pools).toEqual({ a: { addresses: ["10.0.0.0/28"], l2: {}, bgp: {} } });
  });

  test("applies only to the pools that it selects", () => {
    expect(bgpOf(run(POOL, advertisement({ ipAddressPools: ["other"] })))).toBeUndefined();
  });

  test("resolves aliases, and has one route for each node selector", () => {
    const aliases = object("Community", "c", { communities: [{ name: "no-export", value: "1:2" }] });
    const spec = { communities: ["no-export", "large:1:2:3"], nodeSelectors: [RACK, EDGE] };
    const routes = [RACK, EDGE].map((nodeSelector) => ({ nodeSelector, communities: ["1:2", "1:2:3"] }));
    expect(bgpOf(run(POOL, aliases, advertisement(spec)))).toEqual({ routes });
  });

  test.each<[object, string]>([
    [{ communities: ["inside"] }, 'spec.communities[0] "inside": "inside" is not a community'],
    [{ aggregationLength: 33 }, 'spec.aggregationLength "33": must be an integer between 1 and 32'],
    [{ communities: Array.from({ length: 17 }, (_, index) => `1:${index}`) }, "each with 16 communities"],
    [
      { nodeSelectors: Array.from({ length: 17 }, (_, index) => ({ matchLabels: { [`k${index}`]: "v" } })) },
      "at most 16 bgp.routes",
    ],
  ])("rejects invalid input %#", (spec, problem) => {
    expect(run(POOL, advertisement(spec)).problems).toEqual([containing(problem)]);
  });

  test("keeps an aggregate only in the family whose ranges consist of whole prefixes", () => {
    const ranges = pool("10.0.0.0/25", "10.0.0.128/25", "fd00::100-fd00::210");
    const output = run(ranges, advertisement({ aggregationLength: 24, aggregationLengthV6: 120 }));
    expect(bgpOf(output)).toEqual({ routes: [{ prefixLength: { ipv4: 24 } }] });
    expect(output.notes).toContainEqual(containing("IPPool a: The IPv6 aggregation length 120 was not imported"));
  });

  test("does not apply the attributes for some Services to all of them", () => {
    const blackhole = advertisement({ serviceSelectors: [EDGE], communities: ["65535:666"] }, "blackhole");
    const output = run(POOL, advertisement(), blackhole);
    expect(bgpOf(output)).toEqual({});
    expect(output.notes).toContainEqual(
      expect.stringMatching(/blackhole has serviceSelectors \(role=edge\).*not imported/),
    );
    const none = run(POOL, advertisement({ serviceSelectors: [RACK] }), blackhole);
    expect(bgpOf(none)).toEqual({ peers: [] });
    expect(none.notes).toContainEqual(containing("Berth announces nothing by BGP"));
  });
});

describe("older formats", () => {
  test("converts the ConfigMap", () => {
    const output = run(`
peers:
- { my-asn: 64500, peer-asn: 64501, peer-address: 10.0.1.1, peer-port: 1179, hold-time: 30s, router-id: 10.0.0.9,
    ebgp-multihop: true, password: geheim, bfd-profile: fast, node-selectors: [{ match-labels: { rack: a } }] }
bfd-profiles: [{ name: fast, receive-interval: 100, transmit-interval: 100, detect-multiplier: 4 }]
bgp-communities: { inside: "64500:1" }
address-pools:
- { name: plain, protocol: bgp, addresses: [10.0.2.0/28] }
- name: a
  protocol: bgp
  addresses: [10.0.0.0/28, "fd00::10/124"]
  bgp-advertisements: [{ localpref: 7, communities: [inside] }, { aggregation-length: 28, aggregation-length-v6: 124 }]`);
    const bfd = { intervalMs: 100, multiplier: 4 };
    expect(output.peers).toEqual({
      "peer-1": { ...TOR, port: 1179, holdSeconds: 30, nodeSelector: RACK, bfd, passwordSecret: "bgp-password" },
    });
    expect(output.pools["plain"]?.["bgp"]).toEqual({});
    expect(output.pools["a"]?.["bgp"]).toEqual({
      routes: [{ localPreference: 7, communities: ["64500:1"] }, { prefixLength: { ipv4: 28, ipv6: 124 } }],
    });
    expect(output.notes).toContainEqual(containing('BGPPeer peer-1: peers[0].router-id "10.0.0.9" was not imported'));
    expect(output.notes).toContainEqual(containing("set the shell variable BGP_PASSWORD"));
    expect(JSON.stringify(output)).not.toMatch(/geheim|Unknown field/);
  });

  test("converts an AddressPool's advertisements", () => {
    const spec = { protocol: "bgp", addresses: ["10.0.0.0/28"], bgpAdvertisements: [{ localPref: 7 }] };
    expect(run(object("AddressPool", "a", spec)).pools["a"]?.["bgp"]).toEqual({ routes: [{ localPreference: 7 }] });
  });
});

test("warns about FRRConfigurations by name, without their content", () => {
  const frr = (name: string) =>
    anyObject("frrk8s.metallb.io/v1beta1", "FRRConfiguration", name, { password: "geheim" }, { namespace: "frr" });
  const output = run(POOL, advertisement(), frr("own"), frr("metallb-n1"));
  expect(output.notes.filter((note) => note.startsWith("FRR"))).toEqual([
    containing("FRRConfiguration own: Not imported. Recreate"),
    expect.stringMatching(/^FRRConfiguration metallb-n1: .*frr-k8s keeps these sessions open/),
  ]);
  expect(JSON.stringify(output)).not.toContain("geheim");
});
