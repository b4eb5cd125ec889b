/** An address that two Services share, with pods on different nodes. */
import { expect, test } from "@jest/globals";
import { findCondition } from "../../../lib/model/conditions.ts";
import type { ExternalTrafficPolicy } from "../../../lib/model/virtual-ip.ts";
import { must } from "../../objects.ts";
import { ADDRESS, settledCluster } from "../fixtures.ts";
import type { Cluster } from "../world/cluster.ts";
import { endpointsOn, SERVICE } from "../world/objects.ts";

/** Adds the Local Service "mail" with a pod on n2. The pod of "web" is on n3. */
function sharedAddress(webPolicy: ExternalTrafficPolicy): Cluster {
  const { cluster } = settledCluster();
  const vip = must(cluster.api.vips.get(ADDRESS));
  const web = { ...must(vip.services[0]), externalTrafficPolicy: webPolicy };
  cluster.api.putEndpoints(SERVICE, endpointsOn(["n3"]));
  cluster.api.putEndpoints("default/mail", endpointsOn(["n2"]));
  cluster.api.putVip({
    ...vip,
    services: [web, { ...web, name: "mail", uid: "mail", externalTrafficPolicy: "Local" }],
  });
  cluster.run(15_000);
  return cluster;
}

test("the holder keeps announcing while a Local Service's last pod terminates, and afterwards", () => {
  const cluster = sharedAddress("Cluster");
  for (const serving of [["n2"], []]) {
    cluster.api.putEndpoints("default/mail", endpointsOn([], serving));
    for (let step = 0; step < 50; step++) {
      cluster.run(100);
      expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual(["n2"]);
    }
  }
});

test("if no node has a pod of both Local Services, the condition names them and the remedy", () => {
  const cluster = sharedAddress("Local");
  const announced = findCondition(must(cluster.api.vips.get(ADDRESS)).conditions, "Announced");
  expect(announced).toMatchObject({ status: "False", reason: "NoLocalEndpoint" });
  expect(announced?.message).toMatch(/share the address.*\(default\/web, default\/mail\).*its own address/);
  expect(announced?.message).toContain("n3: it has no ready endpoint of default/mail");
  cluster.api.putEndpoints("default/mail", endpointsOn([]));
  cluster.run(2_000);
  expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual(["n3"]);
});
