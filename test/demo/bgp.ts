/** The nodes announce a Service to a router, a client behind it connects, and a failed node leaves the route. */
import { existsSync } from "node:fs";
import { ROUTER_CONFIGS } from "../bench/bgp/routers.ts";
import { type Berth, target } from "../e2e/berth.ts";
import { example, service } from "../e2e/manifests.ts";
import { Router } from "../lab/addons/routers.ts";
import { logPath } from "../lab/host/programs.ts";
import type { Lab } from "../lab/lab.ts";
import { createRemoteSegment, ROUTER_HOSTS, remoteNamespace } from "../lab/network/remote-segment.ts";
import { dataDir } from "../lab/paths.ts";
import { curl, heading, log, show, suggestCommands } from "./common.ts";
import { runPods } from "./pods.ts";

/** Not "hello", which may have addresses from the layer 2 demo in the same lab. */
const SERVICE = "hello-bgp";
const FAILING_NODE = "n2";

/** FRR outlives the demo. Its processes and files are the lab's, so that `make lab-down` removes them. */
async function startRouter(lab: Lab): Promise<void> {
  if (existsSync(`/var/run/netns/${remoteNamespace}`)) return;
  log("starting the router, FRR, on the nodes' default gateway");
  process.env["TMPDIR"] = dataDir;
  const host = lab.host(ROUTER_HOSTS.frr);
  const detached = ["setsid", "sh", "-c", 'exec "$@" >>"$0" 2>&1', logPath("frr")];
  const spawn = (argv: readonly string[]) => lab.spawn(host.name, [...detached, ...argv]);
  await Router.start({ kind: "frr", namespace: host.namespace, config: ROUTER_CONFIGS.frr, spawn });
  await createRemoteSegment([host]);
}

/** Waits until the router's route has this many next hops, and prints it. */
async function showRoute(lab: Lab, address: string, nextHops: number): Promise<void> {
  const command = ["ip", ...(address.includes(":") ? ["-6"] : []), "route", "show", address];
  const route = await lab.waitFor(`a route to ${address} with ${nextHops} next hops`, async () => {
    const { stdout } = await lab.exec(ROUTER_HOSTS.frr, command);
    return stdout.match(/ via /g)?.length === nextHops ? stdout : undefined;
  });
  console.log(`router$ ${command.join(" ")}\n${route.trimEnd()}`);
}

async function failNode(berth: Berth, address: string): Promise<void> {
  const { lab } = berth;
  heading(`Node failure: enabling BFD, then disconnecting ${FAILING_NODE} while the client connects every 10 ms`);
  await berth.kubectl("patch", "bgpp/router", "--type=merge", "-p", '{"spec":{"bfd":{}}}');
  await berth.kubectl("wait", "bgpp/router", "--for=jsonpath={.status.bfd}=3/3", "--timeout=60s");
  log("set spec.bfd to {} in the BGPPeer; BFD is up on all nodes");
  const client = lab.connect("remote", target(address));
  await client.untilOk(100);
  await lab.pullCable(FAILING_NODE);
  const pulledAt = performance.now();
  log(`disconnected ${FAILING_NODE} (${lab.node(FAILING_NODE).ipv4}) from the network`);
  await showRoute(lab, address, 2);
  const elapsedS = (performance.now() - pulledAt) / 1000;
  await client.untilOk(100);
  const { failed, attempts } = await client.finish();
  await curl(lab, "remote", address);
  console.log(
    `\nThe router stopped using ${FAILING_NODE} after ${elapsedS.toFixed(1)} s. ` +
      `${failed} of ${attempts} new connections failed.`,
  );
  await lab.plugCable(FAILING_NODE);
  log(`reconnected ${FAILING_NODE}`);
  await showRoute(lab, address, 3);
}

export async function demoBgp(berth: Berth): Promise<void> {
  const { lab } = berth;
  await startRouter(lab);
  log(`applying examples/bgp.yaml (a BGPPeer and an IPPool) with the lab's subnets, and the Service ${SERVICE}`);
  const annotations = { "berth.dev/pool": "routed" };
  const hello = service(SERVICE, { app: "hello", ports: [80], families: "RequireDualStack", annotations });
  await berth.apply(...example("bgp"), hello);
  // avoidDeadNodes does not steer addresses that only BGP announces.
  await runPods(berth, FAILING_NODE);
  const addresses = await berth.addresses(SERVICE, 2);
  await berth.kubectl("wait", "bgpp/router", "--for=jsonpath={.status.sessions}=3/3", "--timeout=60s");

  heading("Every node has a BGP session with the router, and the Service gets its addresses");
  await show(berth, "get", "bgpp");
  await show(berth, "get", "ipp", "routed");
  await show(berth, "get", "svc", SERVICE);
  heading("The router spreads each address across all nodes (ECMP), and a client behind it connects");
  for (const address of addresses) {
    await showRoute(lab, address, 3);
    await berth.waitUntilReachable("remote", target(address), { paths: lab.nodes.length * (lab.nodes.length - 1) });
    await curl(lab, "remote", address);
  }
  await failNode(berth, addresses[0] ?? "");
  suggestCommands(lab, [
    "kubectl get bgpp -o wide -w",
    "kubectl get vip -o wide",
    `npx node test/lab/cli.ts exec ${ROUTER_HOSTS.frr} -- ip route show ${addresses[0]}`,
    `npx node test/lab/cli.ts exec remote -- curl -s http://${addresses[0]}/`,
  ]);
}
