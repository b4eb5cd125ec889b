/** BFD with real routers: failures remove a node's routes long before the hold time, and nothing else removes them. */
import { beforeAll, expect, test } from "@jest/globals";
import { ALL_NODES, useBgpNetwork } from "./bgp-network.ts";
import { useTenant } from "./fixture.ts";

const ns = "bgp-bfd";
/** Longer than any wait in this file, so that only BFD can remove the routes of a failed node. */
const PEER = { bfd: {}, holdSeconds: 180, restartSeconds: 180 };

const fixture = useTenant(ns);
const { lab, berth, tenant } = fixture;
const network = useBgpNetwork(fixture, {
  peers: { router: PEER, bird: PEER },
  config: (text, kind) =>
    kind === "frr"
      ? text.replace("remote-as 64512", "$&\n neighbor nodes bfd")
      : text.replace("protocol bgp nodes {", "protocol bfd {}\n$&\n  bfd;"),
});
let addresses: readonly string[];

beforeAll(async () => {
  await berth.apply(tenant.serviceManifest("web", "routed"));
  await tenant.deploy("web", ["n3"]);
  addresses = await tenant.addresses("web", 1);
}, 600_000);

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
  await berth.apply(tenant.serviceManifest("second", "routed"));
  await network.untilNextHops(await tenant.addresses("second", 1), ALL_NODES);
  expect(network.sessionDrops).toEqual(before);
});

test("failures from packet loss are counted, and the sessions recover", async () => {
  const metrics = () => berth.speakerMetrics("n2");
  await lab.lose("n2", 50);
  try {
    await lab.eventually("a BFD failure in the metrics", async () => {
      expect(await metrics()).toMatch(/^berth_speaker_bfd_session_downs_total\{.*\} [1-9]/m);
    });
  } finally {
    await lab.lose("n2", 0);
  }
  // The routes and the status may not show the failure yet, so they cannot prove the recovery.
  await lab.eventually(
    "the speaker's BGP and BFD sessions to be up again",
    async () => {
      expect((await metrics()).match(/^berth_speaker_(bgp|bfd)_session_up\{.*\} 1$/gm)).toHaveLength(4);
    },
    { timeoutMs: 60_000 },
  );
  await untilAllUp();
  await berth.ready();
});

test("a rolling update changes no route, and the new speakers resume the BFD sessions", async () => {
  await network.expectNoRouteChange(addresses, async () => {
    await berth.restartSpeakers();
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
  await lab.eventually("BIRD to drop n1", async () => {
    const nextHops = await network.router("bird").nextHops(addresses[0] ?? "");
    expect(nextHops).toEqual(["n2", "n3"].map((name) => lab.node(name).ipv4));
  });
  await lab.restoreApi("n1");
  await untilAllUp();
  await berth.ready();
});
