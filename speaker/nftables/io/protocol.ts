/** Connects the nftables features to the real kernel and to this node's Lease. */
import { NFTABLES_FEATURES } from "../../../lib/model/nftables-report.ts";
import { checkCrds, VIRTUAL_IP_CRD_FOR_NFTABLES } from "../../../lib/preflight/crds.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import type { Protocol, ProtocolContext } from "../../protocol.ts";
import { deleteConntrackEntries } from "../../sockets/conntrack.ts";
import type { Link } from "../../sockets/link.ts";
import type { Layer2View } from "../rings.ts";
import { TABLE_NAME } from "../rules.ts";
import { NftablesKeeper } from "./keeper.ts";
import { deleteTable, hasNetAdmin, readTcpLoose, runNft } from "./kernel.ts";
import { Steering, type SteeringView } from "./steering.ts";

/** What nftables observes of layer 2. */
interface Layer2Source {
  readonly state: Layer2View & SteeringView;
  readonly links: readonly Link[];
  onStep(listener: () => void): void;
  setAvoidsDeadNodes(setting: boolean | "all"): void;
}

/** If all features are turned off, the protocol only deletes leftover tables. */
export function createNftablesProtocol(context: ProtocolContext, layer2: Layer2Source): Protocol {
  const { flags, api, log, heartbeat, proxy } = context;
  const features = NFTABLES_FEATURES.filter((feature) => flags[feature]);
  if (features.length === 0) {
    return {
      onHeartbeatEvent: (event) => {
        if (event.type === "acting" && hasNetAdmin()) void deleteUnusedTables(log);
      },
    };
  }
  const keeper = new NftablesKeeper({
    ...context,
    features,
    podName: flags.podName,
    runNft,
    checkCrd: () => checkCrds(api, [VIRTUAL_IP_CRD_FOR_NFTABLES]),
    readLayer2: () => layer2.state,
    readHost: () => ({ links: layer2.links, proxy: proxy.presence(), isTcpLoose: readTcpLoose() }),
    onReport: (report) => heartbeat.setReport("nftables", report),
  });
  layer2.onStep(() => keeper.onLayer2Step());
  return keeper;
}

/** Rules that an earlier speaker left expire by themselves, so there is nothing to do while the setting is off. */
export function createSteeringProtocol(context: ProtocolContext, layer2: Layer2Source): Protocol {
  const { flags, heartbeat, proxy } = context;
  if (!flags.avoidDeadNodes) return {};
  const steering = new Steering({
    ...context,
    podName: flags.podName,
    runNft,
    isAll: flags.avoidDeadNodes === "all",
    deleteTable,
    deleteConntrackEntries,
    hasNetAdmin: hasNetAdmin(),
    readLayer2: () => layer2.state,
    readHost: () => ({ links: layer2.links, proxy: proxy.presence() }),
    hasProxyStopped: () => proxy.hasStopped(),
    setWorking: (isWorking) => layer2.setAvoidsDeadNodes(isWorking && flags.avoidDeadNodes),
    onReport: (report) => heartbeat.setReport("steering", report),
  });
  layer2.onStep(() => steering.onLayer2Step());
  return steering;
}

/**
 * Deletes the tables that an earlier speaker left behind. Until they expire, they would pass packets to nodes that may
 * have died. Call it only while holding the node's Lease, because the previous process uses them until then.
 */
async function deleteUnusedTables(log: Logger): Promise<void> {
  for (const family of [4, 6] as const) {
    const result = await deleteTable(family, TABLE_NAME);
    if (result.ok) log.info({ family }, "Deleted an unused nftables table");
    // Usually there is no table.
    else log.debug({ family, error: result.reason.message }, "nft failed");
  }
}
