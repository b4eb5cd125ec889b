/**
 * A Service gets an address, an outside client uses it, the announcing node is disconnected, and the address fails
 * over.
 */
import { type Berth, target } from "../e2e/berth.ts";
import { example } from "../e2e/manifests.ts";
import { curl, heading, log, show, suggestCommands } from "./common.ts";
import { failover } from "./failover.ts";

export async function demoLayer2(berth: Berth): Promise<void> {
  log("applying examples/first-pool.yaml and examples/first-service.yaml, with the lab's subnets and image");
  await berth.apply(...example("first-pool"), ...example("first-service"));
  await berth.rollout("hello");
  const addresses = await berth.addresses("hello", 2);
  for (const address of addresses) await berth.holder(address);

  heading("A Service of type LoadBalancer gets its addresses");
  await show(berth, "get", "svc", "hello");
  await show(berth, "get", "ipp");
  await show(berth, "get", "vip");
  heading("A client outside the cluster connects to both addresses");
  for (const address of addresses) {
    await berth.waitUntilReachable("c1", target(address));
    await curl(berth.lab, "c1", address);
  }
  await failover(berth, addresses[0] ?? "");
  suggestCommands(berth.lab, [
    "kubectl get vip -w",
    "kubectl -n berth-system get pods -o wide",
    "kubectl describe ipp first",
    `npx node test/lab/cli.ts exec c1 -- arping -c 3 -i eth0 ${addresses[0]}`,
  ]);
}
