/** What `explain` says about "web", whose pod is on n2, when it shares its address with "mail", whose pod is on n1. */
import { expect, test } from "@jest/globals";
import { explainService } from "../../../cli/explain/service.ts";
import { BGP_ANNOTATION } from "../../../lib/model/bgp/report.ts";
import { NO_LAYER2 } from "../../../lib/model/bgp/rules.ts";
import type { JsonObject } from "../../../lib/model/decode.ts";
import { l2RulesJson } from "../../../lib/model/selector.ts";
import { controller, service, slice, speaker, vip, withSpec } from "../../objects.ts";
import { HEALTHY_CLUSTER, type Lists, loadSubject } from "../fixtures.ts";

const ADDRESS = "10.0.0.10";
const ADVICE = /share the address.*\(default\/web, default\/mail\).*its own address/;

async function explain(webPolicy: string, spec: JsonObject = {}, holder?: string, more: Lists = {}) {
  const policies = Object.entries({ web: webPolicy, mail: "Local" });
  const services = policies.map(([name, externalTrafficPolicy]) => {
    return { namespace: "default", name, uid: name, externalTrafficPolicy, ports: [] };
  });
  const lists = {
    ...HEALTHY_CLUSTER,
    virtualips: [withSpec(vip(ADDRESS, "web", holder ? { holder } : {}), { services, ...spec })],
    services: policies.map(([name, externalTrafficPolicy]) =>
      service(name, { ip: ADDRESS, condition: ["Assigned", ""], spec: { externalTrafficPolicy } }),
    ),
    endpointslices: [slice("web", "n2"), slice("mail", "n1")],
    ...more,
  };
  const { snapshot, subject } = await loadSubject(lists, "svc/web");
  if (!("service" in subject)) throw new Error("the subject is not a Service");
  return explainService(snapshot, subject.service);
}

test("names the Service whose pod a node lacks", async () => {
  const lines = (await explain("Cluster", {}, "n1")).links.flatMap((link) => link.lines);
  expect(lines).toContain("IPv4: ready on n2");
  expect(lines).toContain("n2 not eligible: it has no ready endpoint of default/mail (externalTrafficPolicy Local)");
});

test("concludes with both Services and the remedy in layer 2", async () => {
  expect((await explain("Local")).conclusion).toMatch(ADVICE);
});

test("concludes with both Services and the remedy in BGP", async () => {
  const sessions = [{ peer: "router", address: "10.0.0.1", isEstablished: true }];
  const reporting = (node: string) =>
    speaker(node, 0, { [BGP_ANNOTATION]: JSON.stringify({ instance: `${node}/1`, rank: 0, sessions, announced: [] }) });
  const { conclusion } = await explain("Local", { bgp: {}, l2: l2RulesJson(NO_LAYER2) }, undefined, {
    leases: [reporting("n1"), reporting("n2"), controller()],
    bgppeers: [{ metadata: { name: "router" }, spec: { asn: 65_000 } }],
  });
  expect(conclusion).toMatch(ADVICE);
});
