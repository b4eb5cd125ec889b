import { setTimeout as sleep } from "node:timers/promises";
import { Clients, REQUESTS_PER_SECOND } from "../bench/dead-node/clients.ts";
import { pullAndTime, SHORT_OUTAGE_MS } from "../bench/dead-node/outage.ts";
import { countFailures } from "../bench/dead-node/requests.ts";
import { untilRulesAreGone } from "../e2e/avoid-dead-nodes.ts";
import { type Berth, target } from "../e2e/berth.ts";
import { announcingNode } from "../e2e/move.ts";
import type { ConnectClient } from "../lab/network/spawned.ts";
import { curl, heading, log, show } from "./common.ts";

/**
 * Disconnects the holder of an address of the "hello" pods, and prints how many requests failed. The holder may be the
 * only server, so nothing uses the API meanwhile.
 */
export async function failover(berth: Berth, address: string): Promise<void> {
  const { lab } = berth;
  const holder = await berth.holder(address);
  const isOnlyServer = lab.servers.length === 1 && lab.servers[0]?.name === holder;
  heading(
    `Node failure: ${holder} announces ${address} and runs one of the pods${isOnlyServer ? ". It is the only server" : ""}`,
  );
  await show(berth, "get", "pods", "-l", "app=hello", "-o", "wide");
  log(`c1 opens ${REQUESTS_PER_SECOND} connections a second, and waits up to 10 s for each`);
  const clients = new Clients(lab);
  const client = clients.connect("c1", target(address));
  await client.untilOk(100);
  const { beforeMs, afterMs } = await pullAndTime(lab, holder);
  try {
    log(
      `disconnected ${holder} for ${SHORT_OUTAGE_MS / 1_000} s${isOnlyServer ? "; the cluster has no API server now" : ""}`,
    );
    await sleep(1_000);
    log(`${await announcingNode(berth, address)} has taken over ${address}, and avoids the pod on ${holder}`);
    await curl(lab, "c1", address);
    await sleep(Math.max(0, afterMs + SHORT_OUTAGE_MS - Date.now()));
  } finally {
    await lab.plugCable(holder);
  }
  log(`reconnected ${holder}`);
  await untilRulesAreGone(lab);
  await berth.untilLeasesRenewed(Date.now());
  await clients.stop();
  await show(berth, "get", "vip");
  reportRequests(client, beforeMs, afterMs);
}

/** Counts the client's requests since the cable was pulled, which happened between these Unix times. */
export function reportRequests(client: ConnectClient, beforeMs: number, afterMs: number): void {
  const times = { beforeMs, afterMs, returnMs: Number.POSITIVE_INFINITY };
  const { sent, failed, failedInFlight, slow, slowestMs } = countFailures(client.results, times);
  const inFlight = failedInFlight > 0 ? ` (${failedInFlight} in flight when the cable was pulled)` : "";
  console.log(
    `\nSince the cable was pulled, c1 sent ${sent} requests, and ${failed} failed${inFlight}. ` +
      `${slow} took over half a second, and the slowest ${(slowestMs / 1_000).toFixed(1)} s.`,
  );
}
