import { MOVE_TO_ANNOTATION } from "../../lib/model/virtual-ip.ts";
import type { Berth } from "./berth.ts";

/** Requests a planned move to the node, again if necessary, until the record names it. */
export async function moveAddress(berth: Berth, address: string, node: string): Promise<void> {
  const request = async () => {
    const { metadata, status } = await berth.vip(address);
    if (status?.holder?.node === node) return true;
    const annotation = `${MOVE_TO_ANNOTATION}=${node}/${status?.holder?.epoch}`;
    await berth.kubectl("annotate", "--overwrite", "virtualip", metadata.name, annotation);
    return undefined;
  };
  await berth.lab.waitFor(`${address} to move to ${node}`, request, { timeoutMs: 90_000, everyMs: 200 });
}
