/** What the controller reports when Services that share an address change to externalTrafficPolicy Local. */
import { expect, test } from "@jest/globals";
import type { BgpReports } from "../../../../controller/bgp/reports.ts";
import { planVipStatus } from "../../../../controller/bgp/vip-status.ts";
import { parseBGPPeer } from "../../../../lib/model/bgp/peer.ts";
import { NO_LAYER2 } from "../../../../lib/model/bgp/rules.ts";
import { l2RulesJson } from "../../../../lib/model/selector.ts";
import { parseVirtualIP } from "../../../../lib/model/virtual-ip.ts";
import { must, vip, withSpec } from "../../../objects.ts";
import { TestCluster } from "../test-cluster.ts";

test("SharingConflict warns both Services that the address can become unreachable", async () => {
  const cluster = new TestCluster();
  const annotations = { "berth.dev/sharing-key": "edge" };
  cluster.pool("first", ["10.0.0.1-10.0.0.3"]);
  cluster.service("web", { annotations });
  cluster.service("mail", { annotations, ports: [25] });
  await cluster.settle();
  cluster.edit("mail", { spec: { externalTrafficPolicy: "Local" } });
  await cluster.settle();
  expect(cluster.serviceCondition("web")).toMatch(/^SharingConflict: .*default\/mail.*unreachable unless/);
  expect(cluster.serviceCondition("mail")).toMatch(/^SharingConflict: .*default\/web.*unreachable unless/);
});

test.each([
  [["Local", "Local"], "(default/s0, default/s1)"],
  [["Cluster", "Local"], "(default/s1)"],
  [["Cluster", "Cluster"], undefined],
  [["Local"], undefined],
])("NoRoute for the policies %j names %s", (policies, names) => {
  const services = policies.map((externalTrafficPolicy, index) => {
    return { namespace: "default", name: `s${index}`, uid: `${index}`, externalTrafficPolicy, ports: [] };
  });
  const object = withSpec(vip("10.0.0.1", "web"), { services, bgp: {}, l2: l2RulesJson(NO_LAYER2) });
  const reports = {
    summary: () => ({ areAllConfirmed: true, haveAllReported: true, connectedPeers: ["router"] }),
    nodesAnnouncing: () => [].values(),
  } as unknown as BgpReports;
  const peer = must(parseBGPPeer({ metadata: { name: "router" }, spec: { asn: 1 } }));
  const status = JSON.stringify(planVipStatus(must(parseVirtualIP(object)), [peer], reports, 0));
  expect(status).toContain("NoRoute");
  expect(/share the address[^(]*(\(.*?\))/.exec(status)?.[1]).toBe(names);
});
