import type { Logger } from "../../../lib/runtime/log.ts";
import { renderDelete } from "../rules.ts";
import type { RunNft } from "./kernel.ts";

/**
 * Deletes the tables that an earlier speaker left behind. Until they expire, they would pass packets to nodes that may
 * have died. Call it only while holding the node's Lease, because the previous process uses them until then.
 */
export async function deleteUnusedTables(runNft: RunNft, log: Logger): Promise<void> {
  for (const family of [4, 6] as const) {
    const result = await runNft(renderDelete(family));
    if (result.ok) log.info({ family }, "Deleted an unused nftables table");
    // Usually there is no table.
    else log.debug({ family, error: result.reason.message }, "nft failed");
  }
}
