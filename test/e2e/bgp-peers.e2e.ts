/** Tests BGP passwords and an unnumbered peer with the real image, its permissions and real routers. */
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, expect, test } from "@jest/globals";
import { Router } from "../lab/addons/routers.ts";
import { run, runOrThrow } from "../lab/host/run.ts";
import type { Spawned } from "../lab/network/spawned.ts";
import { berthNamespace, optionalManifestPath } from "./berth.ts";
import { ALL_NODES, useBgpNetwork } from "./bgp-network.ts";
import { useTenant } from "./fixture.ts";
import { bgpPeer } from "./manifests.ts";

const ns = "bgp-peers";
const PERMISSION = optionalManifestPath("bgp-passwords");
const SECRET = "bgp-password";
const [FIRST, SECOND] = ["first-s3cret", "second-s3cret"];
/** A direct link from n1 to c1, with only link-local addresses. */
const LINK = "p2p0";
const UNNUMBERED_FRR = `
router bgp 64501
 no bgp ebgp-requires-policy
 neighbor ${LINK} interface remote-as external
 address-family ipv6 unicast
  neighbor ${LINK} activate
`;

const fixture = useTenant(ns);
const { lab, berth, tenant, onCleanUp } = fixture;
const network = useBgpNetwork(fixture, {
  config: (text) => text.replace("remote-as 64512", `$&\n neighbor nodes password ${FIRST}`),
  peers: { router: { passwordSecret: SECRET } },
});
let unnumbered: Router | undefined;
let monitors: readonly Spawned[] = [];
let addresses: readonly string[];

beforeAll(async () => {
  await berth.apply(tenant.serviceManifest("web", "routed", { families: "RequireDualStack" }));
  await tenant.deploy("web", ["n3"]);
  addresses = await tenant.addresses("web", 2);
}, 600_000);

onCleanUp(async () => {
  await Promise.all(monitors.map((monitor) => monitor.stop()));
  await unnumbered?.stop();
  await run(["ip", "-n", lab.namespaceOf("n1"), "link", "delete", LINK]);
  await berth.kubectl("delete", "--ignore-not-found", "-f", PERMISSION);
  await berth.kubectl("-n", berthNamespace, "delete", "--ignore-not-found", `secret/${SECRET}`);
});

function setPassword(password: string): Promise<void> {
  const metadata = { name: SECRET, namespace: berthNamespace };
  return berth.apply({ apiVersion: "v1", kind: "Secret", metadata, stringData: { password: `${password}\n` } });
}

function untilDown(reason: string): Promise<void> {
  return network.untilPeerStatus("router", { downSessions: ALL_NODES.map((node) => ({ node, reason })) });
}

/** Runs the commands that the BGPPeer's status suggests. */
async function runRemedy(password = ""): Promise<void> {
  const message = await berth.kubectl("get", "bgpp/router", "-o", "jsonpath={.status.downSessions[0].message}");
  await runOrThrow(["sh", "-ec", message.slice(message.indexOf("kubectl ")).replace("PASSWORD", password)]);
}

test("the status has the commands that grant the permission and create the Secret", async () => {
  await untilDown("SecretForbidden");
  await network.untilPeerStatus("bird", { sessions: "3/3" });
  await runRemedy();
  await untilDown("SecretNotFound");
  await runRemedy(FIRST);
  await network.untilNextHops(addresses, ALL_NODES);
  // The remaining tests use the shipped permission.
  await berth.kubectl("apply", "-f", PERMISSION);
  await berth.kubectl("-n", berthNamespace, "delete", "role,rolebinding", `berth-secret-${SECRET}`);
});

test("a changed password resets one session of its BGPPeer, and the others follow once the router has it too", async () => {
  await setPassword(SECOND);
  await network.untilPeerStatus("router", { sessions: "2/3", downSessions: [{ reason: "TimeoutWithPassword" }] });
  expect(network.sessionDrops).toEqual([1, 0]);
  await network.router("frr").command(`configure\nrouter bgp\nneighbor nodes password ${SECOND}`);
  await network.untilNextHops(addresses, ALL_NODES);
  expect(network.sessionDrops).toEqual([ALL_NODES.length, 0]);
});

test("an unnumbered peer is found once the link exists, and gets link-local next hops", async () => {
  const spec = { asn: 64501, interface: LINK, nodeSelector: { matchLabels: { "kubernetes.io/hostname": "n1" } } };
  await berth.apply(bgpPeer("unnumbered", spec));
  await network.untilPeerStatus("unnumbered", { downSessions: [{ reason: "NoInterface" }] });
  const [node, router] = [lab.namespaceOf("n1"), lab.namespaceOf("c1")];
  await runOrThrow(["ip", "-n", node, "link", "add", LINK, "up", "type", "veth", "peer", LINK, "netns", router]);
  await runOrThrow(["ip", "-n", router, "link", "set", LINK, "up"]);
  await network.untilPeerStatus("unnumbered", { downSessions: [{ reason: "NoRouter" }] });
  const spawn = (argv: readonly string[]) => lab.spawn("c1", argv);
  unnumbered = await Router.start({ kind: "frr", namespace: router, config: UNNUMBERED_FRR, spawn });
  await lab.eventually("the unnumbered routes", async () => {
    const linkLocal = [expect.stringMatching(/^fe80:/)];
    expect(await unnumbered?.routes()).toEqual(Object.fromEntries(addresses.map((address) => [address, linkLocal])));
  });
});

test("without the Secret, the sessions stay and an update waits; with it, the update changes no route", async () => {
  monitors = ["cp", "c1"].map((host) => lab.spawn(host, ["ip", "-oneline", "monitor", "route"]));
  const drops = network.router("frr").sessionDrops;
  await berth.kubectl("-n", berthNamespace, "delete", `secret/${SECRET}`);
  const conditions = [{ status: "True", message: expect.stringContaining("last known password") }];
  await network.untilPeerStatus("router", { sessions: "3/3", conditions });
  await berth.kubectl("-n", berthNamespace, "rollout", "restart", "daemonset/berth-speaker");
  const isBlocked = async () =>
    (await berth.kubectl("-n", berthNamespace, "get", "events")).includes("session with BGPPeer router");
  await lab.waitUntil("a startup probe to name the Secret", isBlocked, { timeoutMs: 60_000 });
  expect(network.router("frr").sessionDrops).toBe(drops);

  await setPassword(SECOND);
  await berth.ready();
  // The routers drop what a new speaker has not announced again after the default restartSeconds at the latest.
  await sleep(16_000);
  const changes = monitors.map(({ lines }) => lines.filter((line) => addresses.some((one) => line.includes(one))));
  expect(changes).toEqual([[], []]);
  expect([network.router("frr").sessionDrops, unnumbered?.sessionDrops]).toEqual([drops + ALL_NODES.length, 1]);
}, 240_000);

test("no log, event, Lease or status contains a password", async () => {
  const selector = "app.kubernetes.io/name=berth";
  const logs = await berth.kubectl("-n", berthNamespace, "logs", "-l", selector, "--tail=-1");
  expect(logs).toContain("BGP session is established");
  expect(logs + (await berth.kubectl("get", "events,leases,bgpp", "-A", "-o", "json"))).not.toContain("s3cret");
});
