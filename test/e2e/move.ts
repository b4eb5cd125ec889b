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

/** Waits until exactly one node replies for the address, and returns its name. This needs no API server. */
export function announcingNode(berth: Berth, address: string): Promise<string> {
  const { lab } = berth;
  const probe = async () => {
    const macs = await berth.replyingMacs(address, "c2", 1);
    return macs.length === 1 ? lab.nodes.find(({ mac }) => mac === macs[0])?.name : undefined;
  };
  return lab.waitFor(`one node to announce ${address}`, probe, { timeoutMs: 90_000 });
}

/** A node that has just returned may not see the hand-over in time, and the previous holder then takes the address back. */
export async function moveAndConfirm(berth: Berth, address: string, node: string): Promise<void> {
  const isAnnounced = async () => {
    await moveAddress(berth, address, node);
    return (await announcingNode(berth, address)) === node;
  };
  await berth.lab.waitUntil(`${node} to announce ${address}`, isAnnounced, { timeoutMs: 120_000 });
}
