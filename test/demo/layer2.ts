/** A Service gets an address, an outside client uses it, and the announcing node dies with one of the pods. */
import { type Berth, target } from "../e2e/berth.ts";
import { example } from "../e2e/manifests.ts";
import { moveAddress } from "../e2e/move.ts";
import { curl, heading, log, show, suggestCommands } from "./common.ts";
import { failover } from "./failover.ts";
import { runPods } from "./pods.ts";

export async function demoLayer2(berth: Berth, isNewLab: boolean): Promise<void> {
  log("applying examples/first-pool.yaml with the lab's subnets, and a Service with a pod on every node");
  const [, hello = {}] = example("first-service");
  await berth.apply(...example("first-pool"), hello);
  await runPods(berth);
  const addresses = await berth.addresses("hello", 2);
  for (const address of addresses) await berth.holder(address);
  const [first = ""] = addresses;
  const [server] = berth.lab.servers;
  if (isNewLab && server !== undefined) {
    log(`moving ${first} to ${server.name}, the only server`);
    await moveAddress(berth, first, server.name);
  }

  heading("A Service of type LoadBalancer gets its addresses");
  await show(berth, "get", "svc", "hello");
  await show(berth, "get", "ipp");
  await show(berth, "get", "vip");
  heading("A client outside the cluster connects to both addresses");
  for (const address of addresses) {
    await berth.waitUntilReachable("c1", target(address));
    await curl(berth.lab, "c1", address);
  }
  await failover(berth, first);
  suggestCommands(berth.lab, [
    "kubectl get vip -w",
    "kubectl -n berth-system get pods -o wide",
    "kubectl describe ipp first",
    `npx node test/lab/cli.ts exec c1 -- arping -c 3 -i eth0 ${first}`,
  ]);
}
