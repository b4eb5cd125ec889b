/**
 * The entry point of the Helm chart's hook Job, which applies the `pools` and `bgp.peers` values. BERTH_POOLS and
 * BERTH_BGP_PEERS hold them as JSON, unless they are unset.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { createKubeApi } from "../../lib/kube/client.ts";
import { loadKubeConfig } from "../../lib/kube/kubeconfig.ts";
import type { Json } from "../../lib/model/decode.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { syncChartValues } from "./sync.ts";

/** The CRD was created a moment ago, so the API server may not serve it yet. */
const MAX_ATTEMPTS = 10;
const RETRY_DELAY_MS = 3_000;

function readValue(variable: string): Json | undefined {
  const text = process.env[variable];
  return text === undefined ? undefined : (JSON.parse(text) as Json);
}

async function main(): Promise<void> {
  const api = createKubeApi({ config: loadKubeConfig(undefined), userAgent: "berth-chart" });
  const values = { pools: readValue("BERTH_POOLS"), "bgp.peers": readValue("BERTH_BGP_PEERS") };
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await syncChartValues(api, values, console.log);
    } catch (thrown) {
      const { code, message } = BerthError.from(thrown);
      if (code === "bad-config" || attempt === MAX_ATTEMPTS) throw thrown;
      console.error(`Failed to apply the chart's values, retrying: ${message}`);
      await sleep(RETRY_DELAY_MS);
    }
  }
}

main().catch((thrown: unknown) => {
  console.error(`error: ${BerthError.from(thrown).message}`);
  process.exitCode = 1;
});
