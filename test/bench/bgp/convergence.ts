/** How long the routers' kernels take to follow an event. */
import { setTimeout as sleep } from "node:timers/promises";
import type { LabNode } from "../../lab/plan.ts";
import { type Measurement, runs } from "../figures.ts";
import { type BgpFixture, nextHopOf, type PeerSpec, SLICES_PATH, slowerRouter } from "./fixture.ts";
import type { RouteChange } from "./route-changes.ts";

/** The nodes take turns, because a speaker delays reconnecting if its session fails repeatedly. */
function nodeOfRun({ lab }: BgpFixture, run: number): LabNode {
  return lab.node(`n${(run % lab.nodes.length) + 1}`);
}

function isVia(node: LabNode, { address, nextHops }: RouteChange): boolean {
  return nextHops.includes(nextHopOf(node, address));
}

/** From sending the write that makes a Service's only IPv4 endpoint ready, until the route has its first next hop. */
export async function measureEndpoint(fixture: BgpFixture): Promise<Measurement> {
  await fixture.setPeers({});
  const createdAt = Date.now();
  await fixture.createPodlessService("flip");
  const addresses = (await fixture.berth.addresses("flip", fixture.product.bgpFamilies.length)).slice(0, 1);
  await fixture.timeRoutes(addresses, createdAt, ({ nextHops }) => nextHops.length > 0);
  const setReady = async (ready: boolean) => {
    // Lets the other nodes' updates arrive, and varies the phase of the routers' timers.
    await sleep(50 + Math.random() * 50);
    const patch = [{ op: "replace", path: "/endpoints/0/conditions", value: { ready, serving: ready } }];
    const sentAt = Date.now();
    await fixture.api.write("PATCH", `${SLICES_PATH}/flip-ipv4`, "application/json-patch+json", patch);
    return fixture.timeRoutes(addresses, sentAt, ({ nextHops }) => nextHops.length > 0 === ready);
  };
  const times: number[][] = [];
  for (let run = 0; run < runs(100); run += 1) {
    await setReady(false);
    times.push(await setReady(true));
  }
  await fixture.berth.kubectl("delete", "service", "flip");
  return slowerRouter(times);
}

/**
 * From pulling a node's cable until no route has it as a next hop.
 * @param periodMs The time between the node's BFD packets or KEEPALIVEs. The cable is pulled at a random point in it.
 */
export async function measureDeadNode(
  fixture: BgpFixture,
  { peers, periodMs, times }: { readonly peers: PeerSpec; readonly periodMs: number; readonly times: number },
): Promise<Measurement> {
  const addresses = await fixture.web();
  const results: number[][] = [];
  for (let run = 0; run < times; run += 1) {
    const node = nodeOfRun(fixture, run);
    await fixture.setPeers(peers);
    await sleep(Math.random() * periodMs);
    const pulledAt = Date.now();
    await fixture.lab.pullCable(node.name);
    results.push(await fixture.timeRoutes(addresses, pulledAt, (change) => !isVia(node, change)));
    await fixture.lab.plugCable(node.name);
  }
  return slowerRouter(results);
}

/** FRR resets a node's session. From its log line that the session is up again, until all routes use the node. */
export async function measureManyRoutes(fixture: BgpFixture): Promise<Measurement> {
  const addresses = await fixture.many();
  const [frr] = fixture.routers;
  const samples: number[] = [];
  for (let run = 0; run < runs(6); run += 1) {
    const node = nodeOfRun(fixture, run);
    await fixture.setPeers({});
    // If the node reconnected at once, FRR could leave some of its routes in the kernel throughout.
    await fixture.lab.addFaults([{ label: "reconnect", from: [node.name], match: "tcp dport 179 tcp flags syn" }]);
    const resetAt = Date.now();
    await frr.router.command(`clear bgp ${node.ipv4}`);
    const removedAt = () => frr.timeOfAll(addresses, resetAt, (change) => !isVia(node, change));
    await fixture.lab.waitFor(`FRR to remove the routes of ${node.name}`, removedAt);
    await fixture.lab.removeFaults("reconnect");
    const upLine = new RegExp(`^\\S+ \\S+(?= .*%ADJCHANGE: neighbor ${node.ipv4}\\b.* Up$)`, "gm");
    const elapsedMs = () => {
      const upAt = Date.parse(frr.router.log.match(upLine)?.at(-1) ?? "");
      const lastAt = upAt > resetAt ? frr.timeOfAll(addresses, upAt, (change) => isVia(node, change)) : undefined;
      return lastAt === undefined ? undefined : lastAt - upAt;
    };
    samples.push(await fixture.lab.waitFor(`the routes of ${node.name}`, elapsedMs, { everyMs: 500 }));
  }
  return { samples };
}
