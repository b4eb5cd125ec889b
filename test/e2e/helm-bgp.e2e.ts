/** Goes from an empty cluster to routes in FRR with one Helm command, then edits the BGP values. */
import { beforeAll, describe, expect, test } from "@jest/globals";
import { chartPath } from "../lab/addons/helm.ts";
import type { Router } from "../lab/addons/routers.ts";
import { ROUTER_HOSTS } from "../lab/network/remote-segment.ts";
import { berthNamespace } from "./berth.ts";
import { ALL_NODES, startRouter } from "./bgp-network.ts";
import { useHelmRelease } from "./helm-release.ts";
import { bgpPeer } from "./manifests.ts";

const ADDRESS = "10.50.0.1";
const POOL = `--set=pools[0].name=routed,pools[0].addresses=${ADDRESS}`;
const PEER = "--set=bgp.peers[0].name=router,bgp.peers[0].asn=64500";

describe("the chart with BGP", () => {
  const { lab, berth, release, onCleanUp } = useHelmRelease("helm-bgp", 4);
  let router: Router;

  const args = (verb: string, ...values: readonly string[]) => [verb, "berth", chartPath, ...values];
  const upgrade = (...values: readonly string[]) => release.run(...args("upgrade", ...values));
  const field = (object: string, path: string) => berth.kubectl("get", object, "-o", `jsonpath={${path}}`);
  const peerNames = () => field("bgpp", ".items[*].metadata.name");

  beforeAll(async () => {
    router = await startRouter(lab, "frr");
  }, 1_500_000);

  onCleanUp(() => router.stop());

  test("one command with a pool and a peer gives the router a route through every node", async () => {
    const notes = await release.run(...args("install", POOL, PEER, "--set=pools[0].bgp={},bgp.passwordSecrets={md5}"));
    expect(notes).toContain("The chart manages these BGPPeers: router.");
    const hasRoutes = async () => {
      expect((await router.routes())[ADDRESS]).toEqual(ALL_NODES.map((name) => lab.node(name).ipv4));
    };
    await lab.eventually("the routes", hasRoutes, { timeoutMs: 90_000 });
    const asSpeaker = ["-n", berthNamespace, `--as=system:serviceaccount:${berthNamespace}:berth-speaker`];
    const mayWatch = async (name: string) =>
      (await lab.kubectl(["auth", "can-i", "watch", `secret/${name}`, ...asSpeaker])).stdout.trim();
    expect([await mayWatch("md5"), await mayWatch("other")]).toEqual(["yes", "no"]);
  }, 300_000);

  test("a block stays when its last field is removed", async () => {
    const timers = "--set=bgp.peers[0].bfd.intervalMs=100,bgp.peers[0].bfd.multiplier=5";
    await upgrade(POOL, PEER, timers, "--set=pools[0].bgp.peers={},pools[0].l2.interfaces={eth0}");
    expect(await field("ipp/routed", ".spec.bgp")).toBe('{"peers":[]}');
    const pools = [{ name: "routed", addresses: [ADDRESS], bgp: {}, l2: {} }];
    await upgrade(`--set-json=pools=${JSON.stringify(pools)}`, PEER, "--set=bgp.peers[0].bfd={}");
    expect(await field("ipp/routed", ".spec['bgp','l2']")).toBe('{} {"interfaces":[]}');
    expect(await field("bgpp/router", ".spec.bfd")).toBe('{"intervalMs":300,"multiplier":3}');
  }, 200_000);

  test("an invalid peer fails the upgrade with the reason, and changes no pool", async () => {
    const invalid = args("upgrade", POOL, PEER, "--set=bgp.peers[0].addresses=10.0.0.1/24");
    const { code, stdout, stderr } = await release.helm(...invalid);
    expect(code).toBe(1);
    expect(stdout + stderr).toMatch(/bgp.peers\[0\].addresses\[0\]: "10.0.0.1\/24".*remove the prefix length/);
    expect(await field("ipp/routed", ".spec.bgp")).toBe("{}");
  }, 200_000);

  test("deletes only its own peers, and nothing if a list is unset", async () => {
    const spec = { asn: 64501, addresses: [lab.host(ROUTER_HOSTS.bird).ipv4] };
    await berth.apply(bgpPeer("mine", spec));
    await upgrade(POOL);
    expect(await peerNames()).toBe("mine router");
    await upgrade("--set-json=bgp.peers=[]");
    expect(await peerNames()).toBe("mine");
    expect(await field("ipp", ".items[*].metadata.name")).toBe("routed");
  }, 200_000);
});
