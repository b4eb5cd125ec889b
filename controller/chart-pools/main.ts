/**
 * The entry point of the Helm chart's hook Job, which applies the `pools` and `bgp.peers` values. BERTH_POOLS and
 * BERTH_BGP_PEERS hold them as JSON, unless they are unset.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { createKubeApi } from "../../lib/kube/client.ts";
import { loadKubeConfig } from "../../lib/kube/kubeconfig.ts";
import type { Json } from "../../lib/model/decode.ts";
import { systemClock } from "../../lib/runtime/clock.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { withRetries } from "./retry.ts";
import { syncChartValues } from "./sync.ts";

function readValue(variable: string): Json | undefined {
  const text = process.env[variable];
  return text === undefined ? undefined : (JSON.parse(text) as Json);
}

async function main(): Promise<void> {
  const api = createKubeApi({ config: loadKubeConfig(undefined), userAgent: "berth-chart" });
  const values = { pools: readValue("BERTH_POOLS"), "bgp.peers": readValue("BERTH_BGP_PEERS") };
  await syncChartValues(withRetries(api, { clock: systemClock, sleep, printLine: console.error }), values, console.log);
}

main().catch((thrown: unknown) => {
  console.error(`error: ${BerthError.from(thrown).message}`);
  process.exitCode = 1;
});
