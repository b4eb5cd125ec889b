import { describe, expect, test } from "@jest/globals";
import { parseServiceDetails, parseSliceDetails } from "../../../cli/cluster/service-details.ts";
import { trafficLinks } from "../../../cli/explain/traffic.ts";
import type { Json } from "../../../lib/model/decode.ts";
import type { ExternalTrafficPolicy, VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { addressEndpoints, endpointExclusion, mergeServiceSlices } from "../../../speaker/eligibility/endpoints.ts";

function slice(endpoint: Json, port: Json) {
  const metadata = { name: "gateway", namespace: "default", labels: { "kubernetes.io/service-name": "gateway" } };
  return parseSliceDetails({ metadata, addressType: "IPv4", endpoints: [endpoint], ports: [port] }) ?? [];
}

const placeholder = slice({ addresses: ["192.192.192.192"], conditions: { ready: true } }, { port: 9999 });
const podOnN2 = slice({ addresses: ["10.245.2.7"], nodeName: "n2" }, { name: "dns", port: 53 });
const outside = slice({ addresses: ["192.0.2.7"] }, { port: 9999 });

function eligibleNodes(slices: readonly (typeof placeholder)[], family: 4 | 6, policy: ExternalTrafficPolicy) {
  const services = [{ namespace: "default", name: "gateway", externalTrafficPolicy: policy }];
  const byService = new Map([["default/gateway", mergeServiceSlices(slices.flat())]]);
  const endpoints = addressEndpoints({ services } as unknown as VirtualIP, family, byService);
  return ["n1", "n2"].filter((node) => endpointExclusion(endpoints, node) === undefined);
}

describe("the Service of a Cilium Gateway or Ingress", () => {
  test.each([
    [4, "Cluster"],
    [4, "Local"],
    [6, "Cluster"],
    [6, "Local"],
  ] as const)("can be announced by every node, in IPv%i with policy %s", (family, policy) => {
    expect(eligibleNodes([placeholder], family, policy)).toEqual(["n1", "n2"]);
  });

  test("with real endpoints too and policy Local, is announced only by their nodes", () => {
    expect(eligibleNodes([placeholder, podOnN2], 4, "Local")).toEqual(["n2"]);
  });

  test("differs from a Service with an endpoint outside the cluster", () => {
    expect(eligibleNodes([outside], 4, "Cluster")).toEqual(["n1", "n2"]);
    expect(eligibleNodes([outside], 4, "Local")).toEqual([]);
    expect(eligibleNodes([outside], 6, "Cluster")).toEqual([]);
  });

  test("has no broken port in explain, although the placeholder's port has no name", () => {
    const spec = { type: "LoadBalancer", ipFamilies: ["IPv4", "IPv6"], ports: [{ name: "http", port: 80 }] };
    const service = parseServiceDetails({ metadata: { name: "gateway", namespace: "default" }, spec });
    const links = service && trafficLinks({ slices: [placeholder].flat(), containerPorts: new Map() }, service);
    expect(links).toMatchObject([
      { state: "ok" },
      { isSkipped: true, lines: [expect.stringContaining("Cilium serves")] },
    ]);
  });
});
