/**
 * A node with a balance-alb bond sends ARP replies from another member's MAC. The test host may not support bonds, so
 * nftables rewrites the replies as the kernel would. Needs root.
 */

import { afterAll, beforeAll, expect, jest, test } from "@jest/globals";
import type { SegmentPlan } from "../../../speaker/layer2/detector/types.ts";
import { ensurePackages } from "../../lab/toolchain/packages.ts";
import type { AgentMessage } from "./agent.ts";
import { setUpNetwork, tearDownNetwork, VIP4, VIP4_B } from "./harness.ts";
import { CLIENT_NS, NamespaceProcess, NODE_MAC, NODE_NS, run, sleep } from "./namespaces.ts";

jest.setTimeout(60_000);

const MEMBER = "02:00:00:00:00:b1";
let peer: NamespaceProcess<AgentMessage>;

beforeAll(() => ensurePackages(console.log), 600_000);
beforeAll(async () => {
  await setUpNetwork();
  run(`ip netns exec ${NODE_NS} nft add table netdev bond`);
  run(`ip netns exec ${NODE_NS} nft add chain netdev bond out { type filter hook egress device eth0 priority 0; }`);
  peer = new NamespaceProcess(CLIENT_NS, "test/speaker/network/agent.ts", [], true);
  await peer.waitFor((message) => message.type === "links");
  peer.send(JSON.stringify({ type: "listen", interfaces: ["eth0"], addresses: [] }));
});

afterAll(async () => {
  await peer?.end();
  await tearDownNetwork();
});

/** The peer's verdicts within three seconds after the bond starts replying from the other MAC. */
async function verdicts(bondMacs: readonly string[]): Promise<readonly string[]> {
  const node = { node: "a", mac: NODE_MAC, bondMacs, address4: "192.0.2.1", linkLocal: "" };
  const plan = { ...node, vips: [VIP4, VIP4_B], monitored: true, isVoter: true, reportedUsGone: false };
  const segment: SegmentPlan = { interface: "eth0", address4: "192.0.2.9", linkLocal: "", targets: [plan] };
  peer.send(JSON.stringify({ type: "probe-plan", plan: { segments: [] } }));
  // If this plan arrived in the same loop iteration as the next, it would be skipped and the target would not be reset.
  await sleep(200);
  const before = peer.messages.length;
  peer.send(JSON.stringify({ type: "probe-plan", plan: { segments: [segment] } }));
  await peer.waitFor((message) => message.type === "peer-reached", before);
  await sleep(2_000);
  const from = peer.messages.length;
  const rewritten = `arp operation reply arp saddr ether set ${MEMBER} ether saddr set ${MEMBER}`;
  run(`ip netns exec ${NODE_NS} nft add rule netdev bond out ${rewritten}`);
  await sleep(3_000);
  run(`ip netns exec ${NODE_NS} nft flush chain netdev bond out`);
  return peer.messages.slice(from).flatMap((one) => (one.type === "verdict" ? [one.kind] : []));
}

test("a peer that knows the members' MACs accepts the replies, and one that does not declares the node gone", async () => {
  expect(await verdicts([MEMBER])).toEqual([]);
  expect((await verdicts([]))[0]).toBe("gone");
});
