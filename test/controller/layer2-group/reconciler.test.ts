import { setImmediate } from "node:timers/promises";
import { expect, test } from "@jest/globals";
import { type Pools, setPool } from "../../../controller/ipam/pools/pools.ts";
import { Layer2Reconciler } from "../../../controller/layer2-group/reconciler.ts";
import { type LeaseSummary, parseLeaseSummary } from "../../../controller/leases/summary.ts";
import { LeaseTracker } from "../../../controller/leases/tracker.ts";
import type { JsonObject } from "../../../lib/model/decode.ts";
import { parseIPPool } from "../../../lib/model/ip-pool.ts";
import { LAYER2_KEY } from "../../../lib/model/layer2-group.ts";
import { parseNodeAddresses } from "../../../lib/model/node.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { systemRandom } from "../../../lib/runtime/random.ts";
import { clientOf } from "../../lib/kube/memory-api.ts";
import { must } from "../../objects.ts";

const LAYER2 = { addresses: ["10.0.0.0/28"] };
const INVALID_BGP = { addresses: ["fd99::9-fd99::1"], bgp: {} };

/** Plans once, and returns the nodes whose Leases the controller then annotates. */
async function annotatedNodes(
  pools: Pools,
  leases: readonly LeaseSummary[],
  renewals = new LeaseTracker(),
  nowMs = 0,
): Promise<readonly string[]> {
  const nodes: string[] = [];
  const reconciler = new Layer2Reconciler({
    api: clientOf(async (_verb, path) => {
      nodes.push(must(path.split("-").at(-1)));
      return {};
    }),
    clock: { monotonicMs: () => nowMs, wallMs: () => 0 },
    random: systemRandom,
    log: silentLogger,
    namespace: "berth-system",
    leases: { get: (key) => leases.find(({ node }) => key.endsWith(node)), list: () => leases },
    renewals,
    nodes: { get: (name) => parseNodeAddresses({ metadata: { name, labels: { name } } }), list: () => [] },
    pools: () => pools,
    isActive: () => true,
  });
  reconciler.onWatchEvent({ resource: "ippools", key: "lan" });
  await setImmediate();
  return nodes;
}

/** The pools after the controller has seen these versions of the only one. */
function poolsAfter(versions: readonly JsonObject[]): Pools {
  return versions.reduce<Pools>((all, version, index) => {
    const metadata = { name: "lan", uid: "u1", generation: index + 1 };
    return setPool(all, "lan", must(parseIPPool({ metadata, ...version })));
  }, new Map());
}

function leaseOf(node: string, spec: JsonObject = {}): LeaseSummary {
  const metadata = { name: `berth-speaker-${node}`, namespace: "berth-system", labels: { [LAYER2_KEY]: "true" } };
  return must(parseLeaseSummary({ metadata, spec }));
}

test.each([
  ["a valid switch to BGP", [{ spec: LAYER2 }, { spec: { ...LAYER2, bgp: {} } }], ["n1"]],
  ["an invalid switch to BGP", [{ spec: LAYER2 }, { spec: INVALID_BGP }], []],
  ["an invalid switch before this process started", [{ spec: INVALID_BGP, status: { lastValidSpec: LAYER2 } }], []],
])("the layer 2 group follows the spec in effect after %s", async (_, versions, expected) => {
  expect(await annotatedNodes(poolsAfter(versions), [leaseOf("n1")])).toEqual(expected);
});

test.each([
  { lease: "was renewed just under 10 s ago", holders: ["a", "a"], nowMs: 9_999, leaving: ["n2"] },
  { lease: "was renewed 10 s ago", holders: ["a", "a"], nowMs: 10_000, leaving: [] },
  { lease: "has been seen only once", holders: ["a"], nowMs: 0, leaving: [] },
  { lease: "was released", holders: ["a", ""], nowMs: 0, leaving: [] },
])("lets $leaving leave if the only selected speaker's Lease $lease", async ({ holders, nowMs, leaving }) => {
  const pools = poolsAfter([{ spec: { ...LAYER2, l2: { nodeSelector: { matchLabels: { name: "n1" } } } } }]);
  const versions = holders.map((holderIdentity, index) => leaseOf("n1", { holderIdentity, renewTime: `${index}` }));
  const renewals = new LeaseTracker();
  for (const version of versions) renewals.observe("n1", version, 0);
  expect(await annotatedNodes(pools, [must(versions.at(-1)), leaseOf("n2")], renewals, nowMs)).toEqual(leaving);
});
