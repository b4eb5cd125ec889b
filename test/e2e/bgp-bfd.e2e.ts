/** BFD with real routers: failures remove a node's routes long before the hold time, and nothing else removes them. */
import { afterAll, beforeAll, expect, test } from "@jest/globals";
import type { Lab } from "../lab/lab.ts";
import { type SharedLab, withLab } from "../lab/shared.ts";
import { Berth, berthNamespace } from "./berth.ts";
import { ALL_NODES, BgpNetwork } from "./bgp-network.ts";
import { backend, namespace, service } from "./manifests.ts";

const ns = "bgp-bfd";
/** Longer than any wait in this file, so that only BFD can remove the routes of a failed node. */
const PEER = { bfd: {}, holdSeconds: 180, restartSeconds: 180 };

let shared: SharedLab;
let lab: Lab;
let berth: Berth;
let network: BgpNetwork;
let addresses: readonly string[];

beforeAll(async () => {
  shared = await withLab();
  lab = shared.lab;
  berth = new Berth(lab);
  network = new BgpNetwork(berth);
  await berth.install();
  await network.start({
    peers: { router: PEER, bird: PEER },
    config: (text, kind) =>
      kind === "frr"
        ? text.replace(" bgp listen range", " neighbor nodes bfd\n$&")
        : text.replace("protocol bgp nodes {", "protocol bfd {}\n$&\n  bfd;"),
  });
  const annotations = { "berth.dev/pool": "routed" };
  await berth.apply(namespace(ns), backend("web", ["n3"], ns), service("web", { namespace: ns, annotations }));
  await berth.rollout("web", ns);
  addresses = await berth.addresses("web", 1, ns);
}, 600_000);

afterAll(async () => {
  await lab.heal();
  await berth.deleteNamespace(ns);
  await network.stop();
  await shared.release();
}, 240_000);

async function untilAllUp(): Promise<void> {
  await network.untilNextHops(addresses, ALL_NODES, 60_000);
  for (const name of ["router", "bird"]) await network.untilPeerStatus(name, { sessions: "3/3", bfd: "3/3" });
}

test("every node has a BFD session with each router", untilAllUp);

test("CPU load causes no false failure", async () => {
  const before = network.sessionDrops;
  await lab.keepBusy(2, 10);
  expect(network.sessionDrops).toEqual(before);
});

test("a new Service resets no session", async () => {
  const before = network.sessionDrops;
  await berth.apply(service("second", { namespace: ns, app: "web", annotations: { "berth.dev/pool": "routed" } }));
  await network.untilNextHops(await berth.addresses("second", 1, ns), ALL_NODES);
  expect(network.sessionDrops).toEqual(before);
});

test("failures from packet loss are counted, and the sessions recover", async () => {
  const metrics = async () => (await lab.exec("n2", [lab.toolsPath, "get", "http://127.0.0.1:7473/metrics"])).stdout;
  await lab.lose("n2", 50);
  try {
    await lab.waitFor("a BFD failure in the metrics", async () => {
      expect(await metrics()).toMatch(/^berth_speaker_bfd_session_downs_total\{.*\} [1-9]/m);
      return true;
    });
  } finally {
    await lab.lose("n2", 0);
  }
  // The routes and the status may not show the failure yet, so they cannot prove the recovery.
  await lab.waitFor(
    "the speaker's BGP and BFD sessions to be up again",
    async () => {
      expect((await metrics()).match(/^berth_speaker_(bgp|bfd)_session_up\{.*\} 1$/gm)).toHaveLength(4);
      return true;
    },
    { timeoutMs: 60_000 },
  );
  await untilAllUp();
  await berth.ready();
});

test("a rolling update changes no route, and the new speakers resume the BFD sessions", async () => {
  await network.expectNoRouteChange(addresses, async () => {
    await berth.kubectl("-n", berthNamespace, "rollout", "restart", "daemonset/berth-speaker");
    await berth.ready();
    await untilAllUp();
  });
}, 240_000);

test("a pulled cable removes the node's routes", async () => {
  const changes = await network.routeChanges(addresses, async () => {
    await lab.pullCable("n2");
    await network.untilNextHops(addresses, ["n1", "n3"]);
  });
  expect([...changes.frr, ...changes.bird]).not.toEqual([]);
  await lab.plugCable("n2");
  await untilAllUp();
});

test("BIRD drops the routes of a killed speaker despite graceful restart, and the next process restores them", async () => {
  const speaker = { node: "n1", pod: await berth.speakerOn("n1") };
  // Without the API server, the restarted container opens no session until the routes are gone.
  await lab.cutFromApi("n1");
  await lab.kill(speaker);
  // FRR 8.4 ignores BFD once the closed connection has started a graceful restart.
  await lab.waitFor("BIRD to drop n1", async () => {
    const nextHops = await network.router("bird").nextHops(addresses[0] ?? "");
    expect(nextHops).toEqual(["n2", "n3"].map((name) => lab.node(name).ipv4));
    return true;
  });
  await lab.restoreApi("n1");
  await untilAllUp();
  await berth.ready();
});
