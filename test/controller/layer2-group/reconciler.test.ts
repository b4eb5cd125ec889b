import { setImmediate } from "node:timers/promises";
import { expect, test } from "@jest/globals";
import { type Pools, setPool } from "../../../controller/ipam/pools/pools.ts";
import { Layer2Reconciler } from "../../../controller/layer2-group/reconciler.ts";
import { parseLeaseSummary } from "../../../controller/leases/summary.ts";
import { LeaseTracker } from "../../../controller/leases/tracker.ts";
import type { JsonObject } from "../../../lib/model/decode.ts";
import { parseIPPool } from "../../../lib/model/ip-pool.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { systemRandom } from "../../../lib/runtime/random.ts";
import { clientOf } from "../../lib/kube/memory-api.ts";
import { must, noCache } from "../../objects.ts";

const LAYER2 = { addresses: ["10.0.0.0/28"] };
const INVALID_BGP = { addresses: ["fd99::9-fd99::1"], bgp: {} };

/** Whether the only speaker is allowed to leave after the controller has seen these versions of the only pool. */
async function mayLeave(versions: readonly JsonObject[]): Promise<boolean> {
  const pools = versions.reduce<Pools>((all, version, index) => {
    const metadata = { name: "lan", uid: "u1", generation: index + 1 };
    return setPool(all, "lan", must(parseIPPool({ metadata, ...version })));
  }, new Map());
  const lease = must(parseLeaseSummary({ metadata: { name: "berth-speaker-n1", namespace: "berth-system" } }));
  const patches: unknown[] = [];
  const reconciler = new Layer2Reconciler({
    api: clientOf(async (_verb, _path, body) => {
      patches.push(body);
      return {};
    }),
    clock: { monotonicMs: () => 0, wallMs: () => 0 },
    random: systemRandom,
    log: silentLogger,
    namespace: "berth-system",
    leases: { get: () => lease, list: () => [lease] },
    renewals: new LeaseTracker(),
    nodes: noCache,
    pools: () => pools,
    isActive: () => true,
  });
  reconciler.onWatchEvent({ resource: "ippools", key: "lan" });
  await setImmediate();
  return patches.length > 0;
}

test.each([
  ["a valid switch to BGP", [{ spec: LAYER2 }, { spec: { ...LAYER2, bgp: {} } }], true],
  ["an invalid switch to BGP", [{ spec: LAYER2 }, { spec: INVALID_BGP }], false],
  ["an invalid switch before this process started", [{ spec: INVALID_BGP, status: { lastValidSpec: LAYER2 } }], false],
])("the layer 2 group follows the spec in effect after %s", async (_, versions, expected) => {
  expect(await mayLeave(versions)).toBe(expected);
});
