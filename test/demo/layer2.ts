/**
 * A Service gets an address, an outside client uses it, the announcing node is disconnected, and the address fails
 * over.
 */
import { type Berth, target } from "../e2e/berth.ts";
import { example } from "../e2e/manifests.ts";
import { curl, heading, log, show, suggestCommands } from "./common.ts";
import { runPodsOnOtherNodes } from "./pods.ts";

async function failover(berth: Berth, address: string): Promise<void> {
  const holder = await berth.holder(address);
  await runPodsOnOtherNodes(berth, holder);
  heading(`Failover: ${holder} announces ${address}. Disconnecting it while c1 opens a connection every 10 ms`);
  const client = berth.lab.connect("c1", target(address));
  await client.untilOk(100);
  await curl(berth.lab, "c1", address);
  await berth.lab.pullCable(holder);
  log(`disconnected ${holder} from the network`);
  const next = await berth.holder(address, (node) => node !== holder, 60_000);
  log(`${next} took over ${address}`);
  await client.untilOk(100, 60_000);
  const summary = await client.finish();
  await curl(berth.lab, "c1", address);
  await show(berth, "get", "vip");
  console.log(
    `\nThe longest outage that the client saw was ${Math.round(summary.longestGapMs)} ms. ` +
      `${summary.failed} of ${summary.attempts} new connections failed during the failover.`,
  );
  await berth.lab.plugCable(holder);
  await berth.kubectl("uncordon", holder);
  log(`reconnected ${holder}; the address stays on ${next}`);
}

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
