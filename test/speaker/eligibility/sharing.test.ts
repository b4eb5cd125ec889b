/** Which nodes may announce an address that several Services share. */
import { describe, expect, test } from "@jest/globals";
import { parseBGPPeer } from "../../../lib/model/bgp/peer.ts";
import { parseVirtualIP } from "../../../lib/model/virtual-ip.ts";
import { createAddressPlanner } from "../../../speaker/bgp/routes.ts";
import { addressEndpoints, endpointExclusion, type ServiceEndpoints } from "../../../speaker/eligibility/endpoints.ts";
import { must } from "../../objects.ts";
import { endpointsOn, nodeObject } from "../../sim/world/objects.ts";

const NODES = ["n1", "n2", "n3"];
const NONE = endpointsOn([]);
const OUTSIDE = { ...NONE[4], hasAny: true };
const PEERS = [must(parseBGPPeer({ metadata: { name: "router" }, spec: { asn: 1 } }))];

type Sharer = readonly [policy: string, endpoints: ServiceEndpoints | undefined];

describe.each([
  [4, "10.0.0.1"],
  [6, "fd00::1"],
] as const)("IPv%i", (family, address) => {
  function announcers(...sharers: readonly Sharer[]) {
    const services = sharers.map(([externalTrafficPolicy], index) => {
      return { namespace: "ns", name: `s${index}`, uid: `${index}`, externalTrafficPolicy, ports: [] };
    });
    const vip = must(parseVirtualIP({ metadata: { name: "vip" }, spec: { address, services, bgp: {} } }));
    const byService = new Map(sharers.flatMap(([, found], index) => (found ? [[`ns/s${index}`, found] as const] : [])));
    const endpoints = addressEndpoints(vip, family, byService);
    const hasRoute = (name: string) => {
      const node = { name, info: nodeObject(), strictExcludeLabel: false, wasProxyReady: true };
      return createAddressPlanner(node, PEERS, byService)(vip).routes.length > 0;
    };
    return {
      candidates: NODES.filter((node) => endpointExclusion(endpoints, node) === undefined),
      draining: NODES.filter((node) => endpointExclusion(endpoints, node) === "local-endpoint-terminating"),
      bgp: NODES.filter(hasRoute),
    };
  }

  const WITHOUT_PODS = [
    ["no EndpointSlice", undefined],
    ["no endpoints", NONE],
    ["pods only in the other family", { ...endpointsOn(["n1"]), [family]: NONE[4] }],
    ["only a terminating pod", endpointsOn([], ["n1"])],
  ] as const;

  describe.each(["Cluster", "Local"])("beside a %s Service with a pod on n2", (policy) => {
    const nodes = policy === "Local" ? ["n2"] : NODES;
    const expected = { candidates: nodes, draining: [], bgp: nodes };
    const working: Sharer = [policy, endpointsOn(["n2"])];

    test.each(WITHOUT_PODS)("a Service with %s changes nothing", (_, endpoints) => {
      for (const other of ["Cluster", "Local"]) {
        expect(announcers(working, [other, endpoints])).toEqual(expected);
        expect(announcers([other, endpoints], working)).toEqual(expected);
      }
    });

    test("a Local Service whose endpoints are on no node changes nothing", () => {
      expect(announcers(working, ["Local", { 4: OUTSIDE, 6: OUTSIDE }])).toEqual(expected);
    });

    test.each(WITHOUT_PODS)("a Local Service with %s does not cut that pod's termination short", (_, endpoints) => {
      const { candidates, draining, bgp } = announcers([policy, endpointsOn([], ["n2"])], ["Local", endpoints]);
      expect([...candidates, ...draining]).toEqual(expect.arrayContaining(nodes));
      expect(bgp).toEqual(expect.arrayContaining(nodes));
    });
  });

  test("a node needs a pod of every Local Service that has a ready one", () => {
    const both = announcers(
      ["Local", endpointsOn(["n1", "n2"])],
      ["Local", endpointsOn(["n2", "n3"])],
      ["Local", NONE],
    );
    expect(both).toEqual({ candidates: ["n2"], draining: [], bgp: ["n2"] });
    expect(announcers(["Local", endpointsOn(["n1"])], ["Cluster", endpointsOn(["n2"])]).bgp).toEqual(["n1"]);
    expect(announcers(["Local", endpointsOn(["n1"])], ["Local", endpointsOn(["n2"])]).bgp).toEqual([]);
  });

  test("a Cluster Service without pods does not widen a Local Service's termination to other nodes", () => {
    const expected = { candidates: [], draining: ["n2"], bgp: ["n2"] };
    expect(announcers(["Local", endpointsOn([], ["n2"])], ["Cluster", NONE])).toEqual(expected);
  });

  test("no node announces if no Service has pods", () => {
    expect(announcers(["Local", NONE], ["Cluster", NONE])).toEqual({ candidates: [], draining: [], bgp: [] });
  });
});
