/** A Service leases its address from dnsmasq, a client finds it by name, and the address fails over. */
import { existsSync } from "node:fs";
import { type Berth, target } from "../e2e/berth.ts";
import { example, service } from "../e2e/manifests.ts";
import { DhcpServer, dhcpPrograms } from "../lab/addons/dhcp-server.ts";
import { RouterHost } from "../lab/addons/router-host.ts";
import type { Lab } from "../lab/lab.ts";
import { dataDir } from "../lab/paths.ts";
import { curl, heading, log, show, suggestCommands } from "./common.ts";
import { failover } from "./failover.ts";
import { runPods } from "./pods.ts";

/** Not "hello", which may have addresses from the layer 2 demo in the same lab. */
const SERVICE = "hello-dhcp";
const HOSTNAME = "hello";

/** dnsmasq outlives the demo. Its process and files are the lab's, so that `make lab-down` removes them. */
async function startServer(lab: Lab): Promise<DhcpServer> {
  process.env["TMPDIR"] = dataDir;
  const host = new RouterHost(lab, 1, await dhcpPrograms(), ["setsid"]);
  const server = new DhcpServer("dnsmasq", host);
  if (existsSync(`/var/run/netns/${host.namespace}`)) return server;
  log(`starting the DHCP and DNS server, dnsmasq, on ${server.address}`);
  await host.connect();
  await server.start();
  return server;
}

export async function demoDhcp(berth: Berth): Promise<void> {
  const { lab } = berth;
  const server = await startServer(lab);
  log(`applying the IPPool of examples/dhcp.yaml, which names no addresses, and the Service ${SERVICE}`);
  const [pool = {}] = example("dhcp");
  const annotations = { "berth.dev/pool": "dhcp", "berth.dev/hostname": HOSTNAME };
  await berth.apply(pool, service(SERVICE, { app: "hello", ports: [80], annotations }));
  await runPods(berth);
  const address = await berth.address(SERVICE);
  await berth.holder(address);

  heading("The Service leases its address under its own MAC");
  await show(berth, "get", "svc", SERVICE);
  await show(berth, "get", "ipp", "dhcp");
  await show(berth, "get", "vip", "-o", "wide");
  heading("A client outside the cluster finds the Service in the server's DNS, and connects");
  console.log(`client c1$ nslookup ${HOSTNAME}.lan ${server.address}\nAddress: ${await server.resolve(HOSTNAME)}`);
  await berth.waitUntilReachable("c1", target(address));
  await curl(lab, "c1", address);
  await failover(berth, address);
  suggestCommands(lab, [
    "kubectl get vip -o wide -w",
    `kubectl describe svc ${SERVICE}`,
    "npx node test/lab/cli.ts exec switch -- tcpdump -nv -i br0 udp port 67     # a renewal every minute",
  ]);
}
