/** Tests planned changes under BGP: edits of Services, pools, peers and nodes, and updates without graceful restart. */
import { beforeAll, beforeEach, expect, test } from "@jest/globals";
import type { RouterKind } from "../lab/addons/routers.ts";
import { ROUTER_HOSTS } from "../lab/network/remote-segment.ts";
import { failuresOf } from "../lab/network/spawned.ts";
import { berthNamespace, target } from "./berth.ts";
import { ALL_NODES, useBgpNetwork } from "./bgp-network.ts";
import { useTenant } from "./fixture.ts";
import { backend, bgpPeer, LINGER_S, onNodes, pool, service } from "./manifests.ts";

const ns = "bgp-changes";
const routed = { namespace: ns, annotations: { "berth.dev/pool": "routed" }, families: "RequireDualStack" } as const;
const SPEAKERS = "daemonset/berth-speaker";

/** Both routers accept any other AS over IPv4, and their own AS over IPv6. BIRD has no graceful restart. */
function editConfig(text: string, kind: RouterKind): string {
  if (kind === "frr")
    return `${text.replace("remote-as 64512", "remote-as external")}
router bgp 64500
 bgp bestpath as-path multipath-relax
 neighbor ibgp peer-group
 neighbor ibgp remote-as internal
 bgp listen range fd99::/64 peer-group ibgp
 address-family ipv6 unicast
  neighbor ibgp activate
`;
  const ibgp = text
    .slice(text.indexOf("protocol bgp"))
    .replace("nodes", "nodes6")
    .replace(/range .*/, 'range fd99::/64 internal; direct; dynamic name "ibgp";');
  return `${text.replace(" as 64512;", " external; graceful restart off;")}${ibgp}`;
}

const fixture = useTenant(ns);
const { lab, berth, tenant } = fixture;
const network = useBgpNetwork(fixture, { config: editConfig, peers: { router: { restartSeconds: 0 } } });
let addresses: readonly string[];

beforeAll(async () => {
  await berth.apply(service("web", routed));
  await tenant.deploy("web", ["n3"]);
  addresses = await tenant.addresses("web", 2);
}, 600_000);

beforeEach(() => untilServed(addresses, ALL_NODES), 120_000);

async function untilServed(served: readonly string[], nodes: readonly string[]): Promise<void> {
  await network.untilNextHops(served, nodes);
  for (const address of served) await berth.waitUntilReachable("remote", target(address), { paths: nodes.length });
}

/** Checks that a change resets no session and leaves the routes of the Service "web" untouched. */
async function expectUndisturbed(change: () => Promise<void>): Promise<void> {
  const drops = network.sessionDrops;
  await network.expectNoRouteChange(addresses, change);
  expect(network.sessionDrops).toEqual(drops);
}

test("an address that two Services share serves both, and stays until the last is deleted", () =>
  expectUndisturbed(async () => {
    const sharing = { ...routed, app: "web", annotations: { ...routed.annotations, "berth.dev/sharing-key": "one" } };
    await berth.apply(service("first", { ...sharing, ports: [80] }), service("second", { ...sharing, ports: [81] }));
    const common = await tenant.addresses("first", 2);
    expect(await tenant.addresses("second", 2)).toEqual(common);
    await untilServed(common, ALL_NODES);
    await network.expectNoRouteChange(common, async () => {
      await berth.kubectl("-n", ns, "delete", "service/first");
      for (const address of common) await berth.waitUntilReachable("remote", target(address, 81));
    });
    await berth.kubectl("-n", ns, "delete", "service/second");
    await network.untilNextHops(common, []);
  }));

test("a pool's serviceSelector decides which Services get a route, and later edits withdraw none", () =>
  expectUndisturbed(async () => {
    const selecting = (...values: readonly string[]) => ({
      serviceSelector: { matchExpressions: [{ key: "tier", operator: "In", values }] },
    });
    const labelled = (name: string, tier: string, address: string) =>
      service(name, { namespace: ns, app: "web", labels: { tier }, annotations: { "berth.dev/ips": address } });
    const [a, b, c] = ["10.51.0.1", "10.51.0.2", "10.51.0.3"] as const;
    await berth.apply(
      pool(ns, [`${a}-${c}`], { autoAssign: false, bgp: {}, ...selecting("gold", "silver") }),
      labelled("c", "bronze", c),
      labelled("b", "none", b),
      labelled("a", "gold", a),
    );
    await network.untilNextHops([a], ALL_NODES);
    await network.untilNextHops([b, c], []);
    await berth.apply(labelled("b", "silver", b));
    await network.untilNextHops([b], ALL_NODES);
    await network.expectNoRouteChange([a, b], async () => {
      await berth.apply(labelled("b", "none", b));
      await berth.patchSpec(`ippool/${ns}`, selecting("bronze"));
      await untilServed([c], ALL_NODES);
    });
    await berth.kubectl("-n", ns, "delete", "service", "a", "b", "c");
  }));

test("another BGPPeer is created, edited and deleted without a reset", () =>
  expectUndisturbed(async () => {
    await berth.apply(bgpPeer("other", { addresses: [lab.host("c1").ipv4] }));
    await network.untilPeerStatus("other", { sessions: "0/3" });
    await berth.patchSpec("bgpp/other", { asn: 64501, addresses: [lab.host("c1").ipv4, lab.host("c1").ipv6] });
    await network.untilPeerStatus("other", { sessions: "0/6" });
    await berth.kubectl("delete", "bgpp/other");
    await berth.patchSpec("bgpp/router", { nodeSelector: { matchLabels: { "kubernetes.io/os": "linux" } } });
    await network.untilPeerStatus("router", { observedGeneration: 2, sessions: "3/3" });
  }));

test("a broken update of the speakers does not touch the sessions", () =>
  expectUndisturbed(async () => {
    const crash = '--import=data:text/javascript,setTimeout(()=>{throw new Error("late crash")},3000)';
    const patch = [{ op: "add", path: "/spec/template/spec/containers/0/command/1", value: crash }];
    const running = (await berth.pods("speaker")).map(({ metadata }) => metadata.uid);
    await berth.kubectl("-n", berthNamespace, "patch", SPEAKERS, "--type=json", "-p", JSON.stringify(patch));
    try {
      await lab.waitFor("the new speaker to crash", async () =>
        (await berth.pods("speaker")).find(
          ({ metadata, status }) => !running.includes(metadata.uid) && status.containerStatuses?.[0]?.restartCount,
        ),
      );
    } finally {
      await berth.kubectl("-n", berthNamespace, "rollout", "undo", SPEAKERS);
      await berth.ready();
    }
  }));

test("without graceful restart, a rolling update withdraws each node's routes and loses no new connection", async () => {
  const changes = await network.routeChanges(addresses, () =>
    network.expectNoConnectionLost(addresses, async () => {
      await berth.restartSpeakers();
      await network.untilNextHops(addresses, ALL_NODES);
    }),
  );
  for (const lines of Object.values(changes)) expect(lines.length).toBeGreaterThanOrEqual(ALL_NODES.length);
}, 240_000);

test("a node that reports NetworkUnavailable withdraws its routes, and keeps its sessions", async () => {
  const report = (status: "True" | "False") => {
    const patch = { status: { conditions: [{ type: "NetworkUnavailable", status, reason: "BerthTest" }] } };
    return berth.kubectl("patch", "node/n2", "--subresource=status", "-p", JSON.stringify(patch));
  };
  await report("True");
  const drops = network.sessionDrops;
  try {
    await network.untilNextHops(addresses, ["n1", "n3"]);
  } finally {
    await report("False");
  }
  await network.untilNextHops(addresses, ALL_NODES);
  expect(network.sessionDrops).toEqual(drops);
});

test("with Local, the routes follow a pod from node to node, and wait for kube-proxy", async () => {
  const kubectl = (...args: readonly string[]) => berth.kubectl("-n", ns, ...args);
  const podNode = () => kubectl("get", "pods", "-l", "app=local", "-o", "jsonpath={.items[*].spec.nodeName}");
  // The pods' anti-affinity puts each new pod on another node.
  const deployment = backend("local", ALL_NODES, ns, { lingerS: LINGER_S }) as { spec: object };
  await berth.apply(
    { ...deployment, spec: { ...deployment.spec, replicas: 1, strategy: { type: "RollingUpdate" } } },
    service("local", { ...routed, policy: "Local" }),
  );
  await berth.rollout("local", ns);
  const local = await tenant.addresses("local", 2);
  await untilServed(local, [await podNode()]);
  const client = lab.connect("remote", target(local[0] ?? ""), { everyMs: 20 });
  for (let round = 0; round < 3; round += 1) {
    const old = await kubectl("get", "pods", "-l", "app=local", "-o", "name");
    await kubectl("rollout", "restart", "deployment/local");
    await kubectl("wait", "--for=delete", old.trim(), "--timeout=60s");
    await untilServed(local, [await podNode()]);
  }
  // A route change can hit a handshake. Without the wait, each move loses about 40 connections.
  const { lost } = failuresOf(await client.finish());
  expect(Object.values(lost).reduce((sum, count) => sum + count, 0)).toBeLessThanOrEqual(3);
  await kubectl("delete", "deployment/local");
  await network.untilNextHops(local, []);
});

test("with Cluster, all nodes withdraw a Service that has no endpoint", async () => {
  await berth.apply(service("web", { ...routed, app: "none" }));
  await network.untilNextHops(addresses, []);
  await berth.apply(service("web", routed));
  await network.untilNextHops(addresses, ALL_NODES);
});

test("a BGPPeer's nodeSelector limits its sessions, so that a node can have an AS of its own", async () => {
  const drops = network.sessionDrops;
  for (const name of ["router", "bird"]) await berth.patchSpec(`bgpp/${name}`, { nodeSelector: onNodes("n1", "n3") });
  await network.untilNextHops(addresses, ["n1", "n3"]);
  await network.untilPeerStatus("router", { sessions: "2/2" });
  const routers = Object.values(ROUTER_HOSTS).map((host) => lab.host(host).ipv4);
  await berth.apply(bgpPeer("n2", { addresses: routers, localASN: 64602, nodeSelector: onNodes("n2") }));
  try {
    await untilServed(addresses, ALL_NODES);
    expect(await network.router("frr").command(`show bgp neighbors ${lab.node("n2").ipv4}`)).toContain("AS 64602");
    expect(network.sessionDrops).toEqual(drops.map((count) => count + 1));
  } finally {
    await berth.kubectl("delete", "bgpp/n2");
    for (const name of ["router", "bird"]) await berth.patchSpec(`bgpp/${name}`, { nodeSelector: null });
  }
});

test("a change to iBGP over IPv6 resets only that BGPPeer's sessions, which then carry both families", async () => {
  for (const [name, kind] of [
    ["router", "frr"],
    ["bird", "bird"],
  ] as const) {
    const [frr = 0, bird = 0] = network.sessionDrops;
    const address = lab.host(ROUTER_HOSTS[kind]).ipv6;
    await berth.patchSpec(`bgpp/${name}`, { localASN: 64500, addresses: [address] });
    const expected = kind === "frr" ? [frr + 3, bird] : [frr, bird + 3];
    await lab.waitUntil("the old sessions to end", () => `${network.sessionDrops}` === `${expected}`);
    await network.untilPeerStatus(name, { addresses: address, sessions: "3/3" });
    await untilServed(addresses, ALL_NODES);
    expect(network.sessionDrops).toEqual(expected);
  }
});
