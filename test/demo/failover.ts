import { type Berth, target } from "../e2e/berth.ts";
import { curl, heading, log, show } from "./common.ts";
import { runPodsOnOtherNodes } from "./pods.ts";

/** Disconnects the holder of an address of the "hello" pods, and prints the outage that a client sees. */
export async function failover(berth: Berth, address: string): Promise<void> {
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
