/** What a planned move does to open connections. */
import { EXCLUDE_LABEL } from "../../../lib/model/node.ts";
import { target } from "../../e2e/berth.ts";
import { announcingNode } from "../../e2e/move.ts";
import { HeldConnections } from "../../lab/network/held-connections.ts";
import { CONNECTIONS } from "../connections/fixture.ts";
import type { VersusFixture } from "./fixture.ts";
import type { Figures } from "./table.ts";

const ports = [
  { name: "http", port: 80, targetPort: 8080 },
  { name: "lines", port: 9000 },
];

/** Both products move an address off a node that gets the exclude label. The node's pod keeps running. */
export async function measurePlannedMove(fixture: VersusFixture): Promise<Figures> {
  const { berth, lab, product } = fixture;
  await product.keepConnections?.(berth);
  return fixture.withService({ policy: "Local", spec: { ports } }, async (address) => {
    const node = await announcingNode(fixture.berth, address);
    const held = await HeldConnections.open(lab, "c1", [target(address, 9000)], CONNECTIONS);
    await berth.kubectl("label", "node", node, `${EXCLUDE_LABEL}=`);
    const hasMoved = async () => (await announcingNode(fixture.berth, address)) !== node;
    await lab.waitUntil(`${address} to leave ${node}`, hasMoved);
    const { ok = 0 } = await held.finish();
    await berth.kubectl("label", "node", node, `${EXCLUDE_LABEL}-`);
    return { "planned-move": { samples: [ok] } };
  });
}
