/**
 * Run in an empty network namespace. Redirects all TCP connections for 10.0.0.0/24 to a local proxy, runs `doctor` with
 * each of the argument lists, and prints a ProxiedRun for each as JSON. Only one of the two addresses is announced.
 */

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { service, slice, vip } from "../objects.ts";
import { HEALTHY_CLUSTER } from "./fixtures.ts";
import { CliRunner } from "./program.ts";

export interface ProxiedRun {
  readonly out: string;
  /** The number of connections that the proxy accepted. */
  readonly accepted: number;
}

const PROXY_PORT = 3128;
const REDIRECT = `table ip proxy {
  chain output { type nat hook output priority -100; ip daddr 10.0.0.0/24 meta l4proto tcp redirect to :${PROXY_PORT}; }
}`;

if (execFileSync("ip", ["-o", "address"], { encoding: "utf8" }) !== "") throw new Error("the namespace is not empty");
for (const command of ["link set lo up", "address add 192.0.2.1/32 dev lo", "route add default dev lo src 192.0.2.1"])
  execFileSync("ip", command.split(" "));
execFileSync("nft", [REDIRECT]);

let accepted = 0;
const proxy = createServer((socket) => {
  accepted += 1;
  socket.destroy();
});
await once(proxy.listen(PROXY_PORT, "127.0.0.1"), "listening");

const program = await CliRunner.build();
try {
  await program.cluster("kubeconfig", {
    ...HEALTHY_CLUSTER,
    services: [
      service("web", { ip: "10.0.0.10", condition: ["Assigned", ""] }),
      service("api", { ip: "10.0.0.11", condition: ["Assigned", ""] }),
    ],
    virtualips: [vip("10.0.0.10", "web", { holder: "n1" }), vip("10.0.0.11", "api")],
    endpointslices: [slice("web", "n1"), slice("api", "n1")],
    version: [],
    daemonsets: [],
    deployments: [],
    events: [],
  });
  const runs: ProxiedRun[] = [];
  for (const line of process.argv.slice(2)) {
    accepted = 0;
    const { out, error } = await program.run(line.split(" "));
    runs.push({ out: out + error, accepted });
  }
  console.log(JSON.stringify(runs));
} finally {
  proxy.close();
  await program.remove();
}
