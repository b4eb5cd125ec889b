/** Tests a pool's `bgp.routes` by what the routers receive. FRR is an eBGP peer, and BIRD an iBGP peer. */
import { beforeAll, expect, test } from "@jest/globals";
import { load } from "js-yaml";
import { DRAINED_ANNOTATION } from "../../lib/model/node.ts";
import { readPage } from "../docs/pages.ts";
import { failuresOf } from "../lab/network/spawned.ts";
import { target } from "./berth.ts";
import { ALL_NODES, useBgpNetwork } from "./bgp-network.ts";
import { useTenant } from "./fixture.ts";
import { backend, onNodes, pool, service } from "./manifests.ts";

const ns = "bgp-routes";
const AGGREGATES = ["10.50.0.0/24", "fd00:50::/120"] as const;
const inPool = (name: string) => ({ namespace: ns, app: "web", annotations: { "berth.dev/pool": name } });

const fixture = useTenant(ns);
const { lab, berth, tenant, onCleanUp } = fixture;
const network = useBgpNetwork(fixture, {
  config: (text, kind) => (kind === "bird" ? text.replace("local as 64500;", "local as 64512; direct;") : text),
  peers: { bird: { asn: 64512 } },
});
let addresses: readonly string[];
/** The address of a Service in a second pool, which no test edits. */
let otherAddress: string;

beforeAll(async () => {
  await berth.apply(
    backend("web", ["n3"], ns),
    service("web", { ...inPool("routed"), families: "RequireDualStack" }),
    pool("other", ["10.50.1.1/32"], { bgp: { routes: [{ nodeSelector: onNodes("n2") }] } }),
    service("other", inPool("other")),
  );
  await berth.rollout("web", ns);
  addresses = await tenant.addresses("web", 2);
  [otherAddress = ""] = await tenant.addresses("other", 1);
  await network.untilNextHops(addresses, ALL_NODES);
  await network.untilNextHops([otherAddress], ["n2"]);
}, 600_000);

onCleanUp(() => berth.kubectl("annotate", "node", "n1", `${DRAINED_ANNOTATION}-`));

const patchPool = (spec: object) => berth.patchSpec("ippool/routed", spec);
const setRoutes = (...routes: readonly object[]) => patchPool({ bgp: { routes } });

interface FrrPath {
  readonly aspath: { readonly string: string };
  readonly metric?: number;
  readonly community?: { readonly string: string };
  readonly largeCommunity?: { readonly string: string };
  readonly peer: { readonly peerId: string };
}

/** What FRR has received for a prefix, as "AS path, MED, communities, large communities" by node. */
async function frrPaths(prefix: string): Promise<Record<string, string>> {
  const family = prefix.includes(":") ? "ipv6" : "ipv4";
  const output = await network.router("frr").command(`show bgp ${family} unicast ${prefix} json`);
  const { paths = [] } = JSON.parse(output) as { paths?: readonly FrrPath[] };
  return Object.fromEntries(
    paths.map(({ aspath, metric, community, largeCommunity, peer }) => [
      ALL_NODES.find((name) => lab.node(name).ipv4 === peer.peerId),
      [aspath.string, metric, community?.string, largeCommunity?.string].filter(Boolean).join(", "),
    ]),
  );
}

const fromAllNodes = (path: string) => ({ n1: path, n2: path, n3: path });

test("attributes reach the routers in both families, follow edits, and stay off another pool's routes", async () => {
  await setRoutes(
    { communities: ["64512:100", "no-export"], med: 7, localPreference: 50 },
    { communities: ["4200000000:1:2"], prepend: 2, localPreference: 300 },
  );
  for (const address of addresses)
    await lab.eventually(`the attributes of ${address}`, async () => {
      const expected = "64512 64512 64512, 7, 64512:100 no-export, 4200000000:1:2";
      expect(await frrPaths(address)).toEqual(fromAllNodes(expected));
      const atBird = await network.router("bird").command(`show route for ${address} all`);
      for (const line of [
        "as_path: \n",
        "local_pref: 300",
        "med: 7",
        "(64512,100) (65535,65281)",
        "(4200000000, 1, 2)",
      ])
        expect(atBird.split(line)).toHaveLength(1 + ALL_NODES.length);
    });
  expect(await frrPaths(otherAddress)).toEqual({ n2: "64512" });
  await setRoutes();
  await lab.eventually("plain routes", async () =>
    expect(await frrPaths(addresses[0] ?? "")).toEqual(fromAllNodes("64512")),
  );
});

test("entries select peers and nodes, each with its own communities", async () => {
  const [address = ""] = addresses;
  await setRoutes(
    { peers: ["router"], nodeSelector: onNodes("n1", "n2"), communities: ["1:1"] },
    { peers: ["router"], nodeSelector: onNodes("n2"), communities: ["1:2"] },
    { peers: ["bird"], nodeSelector: onNodes("n3") },
  );
  await lab.eventually("each router's own routes", async () => {
    expect(await frrPaths(address)).toEqual({ n1: "64512, 1:1", n2: "64512, 1:1 1:2" });
    expect(await network.router("bird").nextHops(address)).toEqual([lab.node("n3").ipv4]);
  });
});

test("a selector that matches no node withdraws only that pool's routes, until a node gets the label", async () => {
  await setRoutes({ nodeSelector: { matchLabels: { edge: "true" } } });
  await network.untilNextHops(addresses, []);
  await network.untilNextHops([otherAddress], ["n2"]);
  await lab.eventually("the condition to name the selector", async () =>
    expect(await berth.kubectl("get", "virtualips", "-o", "yaml")).toContain("bgp.routes of IPPool"),
  );
  await berth.kubectl("label", "node", "n3", "edge=true");
  await network.untilNextHops(addresses, ["n3"]);
  await berth.kubectl("label", "node", "n3", "edge-");
});

test("a drained node withdraws only once the selector matches another node", async () => {
  await berth.kubectl("annotate", "node", "n1", `${DRAINED_ANNOTATION}=true`);
  await setRoutes({ nodeSelector: onNodes("n1") });
  await network.untilPeerStatus("router", { connectedNodes: [{ name: "n1", rank: 2 }, { rank: 0 }, { rank: 0 }] });
  await network.untilNextHops(addresses, ["n1"]);
  await setRoutes({ nodeSelector: onNodes("n1", "n3") });
  await network.untilNextHops(addresses, ["n3"]);
  await berth.kubectl("annotate", "node", "n1", `${DRAINED_ANNOTATION}-`);
  await network.untilNextHops(addresses, ["n1", "n3"]);
});

test("an aggregate that reaches beyond the pool is refused, and the routes stay", async () => {
  await setRoutes({ prefixLength: { ipv4: 24 } });
  await lab.eventually("the pool to report the aggregate", async () =>
    expect(await berth.kubectl("get", "ippool/routed", "-o", "json")).toContain("24 gives 10.50.0.0/24, which reaches"),
  );
  await network.untilNextHops(addresses, ["n1", "n3"]);
  await network.untilNextHops(AGGREGATES, []);
});

test("aggregates replace the host routes without a lost connection, but Local keeps its host route", async () => {
  await patchPool({ addresses: AGGREGATES, bgp: { routes: [] } });
  await berth.apply(service("local", { ...inPool("routed"), policy: "Local" }));
  const local = await tenant.addresses("local", 1);
  await network.untilNextHops(addresses, ALL_NODES);
  const clients = addresses.map((address) => lab.connect("remote", target(address), { everyMs: 20 }));
  for (const client of clients) await client.untilOk(10);
  await setRoutes({ prefixLength: { ipv4: 24, ipv6: 120 } });
  await network.untilNextHops(AGGREGATES, ALL_NODES);
  await network.untilNextHops(addresses, []);
  await network.untilNextHops(local, ["n3"]);
  for (const client of clients) await client.untilOk(30);
  for (const client of clients) expect(failuresOf(await client.finish()).lost).toEqual({});
  expect(await berth.kubectl("get", "virtualips", "-o", "wide")).toContain("n1, n2, n3");
});

test("an aggregate stays until its last Service is deleted, and delays no release", async () => {
  await berth.apply(service("second", inPool("routed")));
  await tenant.addresses("second", 1);
  await berth.kubectl("-n", ns, "delete", "service", "web");
  await berth.untilReleased(...addresses);
  await network.untilNextHops([AGGREGATES[0]], ALL_NODES);
  await network.untilNextHops([AGGREGATES[1]], []);
});

test("a node does not install the router's routes", async () => {
  const frr = network.router("frr");
  await frr.command("configure\nrouter bgp\nno bgp network import-check\naddress-family ipv4\nnetwork 198.51.100.0/24");
  await lab.eventually("FRR to send its route", async () =>
    expect(await frr.command(`show bgp ipv4 neighbors ${lab.node("n1").ipv4} advertised-routes`)).toContain(
      "198.51.100.0",
    ),
  );
  expect(await lab.exec("n1", ["ip", "route", "show", "table", "all", "198.51.100.0/24"])).toMatchObject({
    code: 0,
    stdout: "",
  });
});

test("the manual's example gives what it says, and no edit has reset a session", async () => {
  const example = /```yaml\n(bgp:[^`]+)/.exec(readPage("bgp.md"))?.[1] ?? "";
  await berth.kubectl("label", "node", "n1", "rack=backup");
  await patchPool(load(example) as object);
  const [address = ""] = await tenant.addresses("second", 1);
  await lab.eventually("the example's routes", async () =>
    expect(await frrPaths(address)).toEqual({
      ...fromAllNodes("64512, 64512:100 no-export"),
      n1: "64512 64512 64512, 64512:100 no-export",
    }),
  );
  await berth.kubectl("label", "node", "n1", "rack-");
  expect(network.sessionDrops).toEqual([0, 0]);
});
