/** Tests what `explain` says about source ranges, ports and endpoints, and what it says with few permissions. */

import { describe, expect, test } from "@jest/globals";
import { findBerthNamespace } from "../../../cli/cluster/read.ts";
import { joinSubjectArguments } from "../../../cli/cluster/subject.ts";
import type { Session } from "../../../cli/connect/session.ts";
import { explainSubject } from "../../../cli/explain/read.ts";
import { renderExplanation } from "../../../cli/explain/render.ts";
import { errorFromStatus } from "../../../lib/kube/errors.ts";
import { fields, type Json, type JsonObject } from "../../../lib/model/decode.ts";
import { controller, node, pod, service, slice, speaker, vip } from "../../objects.ts";
import { fakeApiFor, HEALTHY_CLUSTER, type Lists } from "../fixtures.ts";
import { expectConsistent } from "../reports.ts";

/** A fake API that refuses the paths that match `forbidden`, and serves `objects` by name. */
function apiFor(changes: Lists, forbidden = /^$/, objects: JsonObject = {}): Session["api"] {
  const api = fakeApiFor({ ...HEALTHY_CLUSTER, events: [], ...changes });
  const get = async (path: string): Promise<Json> => {
    if (forbidden.test(path)) throw errorFromStatus(403, { message: `${path} is forbidden` });
    return objects[path.slice(path.lastIndexOf("/") + 1)] ?? api.get(path);
  };
  return { ...api, get };
}

async function explain(api: Session["api"], subject = "web"): Promise<string> {
  const chain = await explainSubject({ api, namespace: "default" } as Session, subject);
  return renderExplanation(expectConsistent(chain), (_, text) => text).replaceAll(/ +/g, " ");
}

const web = (spec: object, annotations = {}): Lists => ({
  services: [service("web", { ip: "10.0.0.10", condition: ["Assigned", "10.0.0.10"], spec, annotations })],
});
const target = (targetPort: number | string) => web({ ports: [{ port: 80, targetPort, nodePort: 30080 }] });
const sliceWith = (changes: JsonObject): Json => ({ ...fields(slice("web", "n2")), ...changes });
const endpoint = (one: JsonObject): Lists => ({ endpointslices: [sliceWith({ endpoints: [one] })] });
const LEGACY_RANGES = { "service.beta.kubernetes.io/load-balancer-source-ranges": "192.0.2.0/24" };

test.each<readonly [string, Lists, RegExp]>([
  [
    "source ranges, and still gives a test",
    web({ loadBalancerSourceRanges: ["192.0.2.0/24"], ports: [{ port: 80, nodePort: 30080 }] }),
    /→ .* allows only 192.0.2.0\/24.*curl.*NodePort works, check the source ranges/s,
  ],
  [
    "source ranges that allow everything",
    web({ loadBalancerSourceRanges: ["0.0.0.0/0"] }),
    /✓ Source ranges .* 0.0.0.0\/0/,
  ],
  ["the legacy source ranges annotation", web({}, LEGACY_RANGES), /ranges: 192.0.2.0\/24.*→ kube-proxy ignores/s],
  [
    "the number behind a named targetPort",
    target("http"),
    /✓ Port 80\/TCP → targetPort "http" → endpoint port 80 \(NodePort 30080\)/,
  ],
  [
    "a named targetPort that no pod has",
    { ...target("web"), endpointslices: [sliceWith({ ports: null })] },
    /✗ Port.*→ No pod has a TCP port named "web"/s,
  ],
  [
    "a named targetPort that only some pods have",
    { ...target("web"), endpointslices: [slice("web", "n1"), sliceWith({ ports: null })] },
    /• Port.*→ Not every pod has/s,
  ],
  [
    "a targetPort other than the declared ones as a hint",
    { pods: [pod({ containerPort: 8080, name: "http" })] },
    /• Port.*→ targetPort 80 may be wrong: .* 8080\/TCP \(http\)/s,
  ],
  ["pods without declared ports as no problem", { pods: [pod()] }, /the pods declare no ports.*→ No problems found/s],
  [
    "a hand-written EndpointSlice with another port name",
    { ...web({ selector: {} }), endpointslices: [sliceWith({ ports: [{ name: "x", port: 80 }] })] },
    /→ An EndpointSlice of the Service has no port named ""/,
  ],
  ["endpoints without a node", endpoint({}), /✓ Endpoints IPv4: ready, without a node name/],
  [
    "endpoints without a node as unusable with the policy Local",
    { ...web({ selector: {}, externalTrafficPolicy: "Local" }), ...endpoint({}) },
    /✗ Endpoints IPv4: ready, without a node name.*→ .*Set nodeName .* or use the policy Cluster$/s,
  ],
  [
    "an IP family without endpoints, for a Service without a selector",
    web({ selector: {}, ipFamilies: ["IPv4", "IPv6"] }),
    /IPv4: ready on n2.*→ The Service has no selector and lacks ready IPv6 endpoints/s,
  ],
  [
    "terminating endpoints",
    endpoint({ nodeName: "n2", conditions: { ready: false, serving: true, terminating: true } }),
    /• Endpoints IPv4: only terminating pods, on n2/,
  ],
  ["an IP family without endpoints", web({ ipFamilies: ["IPv4", "IPv6"] }), /→ One IP family has no ready pod/],
  [
    "the controller's warning about externalIPs",
    web({ externalIPs: ["10.0.0.11"] }),
    /→ Addresses in spec.externalIPs .* berth.dev\/ips: 10.0.0.11/,
  ],
  ["the age of the announcement", {}, /announced by n1 on eth0 \(MAC \S+\) for \d\w+ \(first-holder\)/],
  ["the return route as skipped if the speaker does not report routes", {}, /\? Return route not checked/],
  ["a holder whose speaker is gone", { leases: [speaker("n2"), controller()] }, /→ The speaker on n1 is not renewing/],
])("shows %s", async (_, changes, pattern) => {
  expect(await explain(apiFor(changes))).toMatch(pattern);
});

test.each([
  ["10.0.0.11", "Request it"],
  ["10.0.0.99", "Add it to an IPPool"],
])("says that %s is in a Service's externalIPs", async (address, remedy) => {
  const text = await explain(apiFor(web({ externalIPs: [address] })), address);
  expect(text).toContain(
    `→ ${address} is in spec.externalIPs of default/web, and Berth does not announce that field. ${remedy}`,
  );
});

test.each(["web", "10.0.0.10"])("without a finding for %s, lists the checks and the next tests", async (subject) => {
  const n1 = { ...fields(node("n1")), status: { addresses: [{ type: "InternalIP", address: "10.0.0.1" }] } };
  const text = await explain(apiFor({ ...target(80), nodes: [n1, node("n2")] }), subject);
  expect(text).toContain("? Connection not checked: firewalls, policy routing");
  expect(text).toMatch(/fails too, .* on n1 .*ip route get CLIENT_IP/);
  expect(text).toMatch(/→ No problems found in these checks: .*Endpoints.*curl http:\/\/10.0.0.10:80/);
  expect(text).toMatch(
    /refused.*targetPort 80\n.*curl http:\/\/10.0.0.1:30080.*\n.*arping.*\n.*firewall.*move 10.0.0.10 --to n2$/,
  );
});

test("does not advise adding a node's own address to a pool", async () => {
  const n1 = { ...fields(node("n1")), status: { addresses: [{ type: "InternalIP", address: "10.0.0.1" }] } };
  expect(await explain(apiFor({ nodes: [n1] }), "10.0.0.1")).toContain("→ 10.0.0.1 is an address of node n1");
});

test("suggests a capture instead of the NodePort if the node's IP is on another network", async () => {
  const n1 = { ...fields(node("n1")), status: { addresses: [{ type: "InternalIP", address: "100.64.0.1" }] } };
  const text = await explain(apiFor({ ...target(80), nodes: [n1, node("n2")] }));
  expect(text).toContain("If it times out, run on n1: tcpdump");
  expect(text).not.toContain("100.64.0.1");
});

test("suggests a capture, and no curl, for a UDP Service without a NodePort", async () => {
  const text = await explain(apiFor(web({ ports: [{ port: 53, protocol: "UDP" }] })));
  expect(text).toMatch(/connect to 10.0.0.10 UDP port 53.*run on n1: tcpdump/s);
  expect(text).not.toContain("curl");
});

describe("a Service with 501 ports", () => {
  const ports = Array.from({ length: 501 }, (_, index) => ({ name: `p${index}`, port: 10_000 + index }));
  const pods = [pod(...ports.map(({ port }) => ({ containerPort: port })))];
  const serving = (served: Json) => apiFor({ ...web({ ports }), pods, endpointslices: [sliceWith({ ports: served })] });

  test("fits on one screen", async () => {
    const text = await explain(serving(ports));
    expect(text).toMatch(/✓ 501 ports 10000\/TCP → .*\n likewise 10001\/TCP, .* and 492 more\n/);
    expect(text.length).toBeLessThan(2_000);
  });

  test("still shows the one port that is broken", async () => {
    expect(await explain(serving(ports.toSpliced(300, 1)))).toMatch(/✓ 500 ports .*✗ Port 10300\/TCP/s);
  });
});

test("marks the pods' ports as skipped in the controller's pod", async () => {
  expect(await explain(apiFor({}, /pods$/))).toMatch(/✓ Controller.*\? Pod ports not checked/s);
});

describe("with access to one namespace", () => {
  const OUTSIDE_NAMESPACE = /^(?!.*\/namespaces\/default\/)/;

  test.each(["svc/web", "default/web", "10.0.0.10"])("explains %s and marks the rest as skipped", async (subject) => {
    const text = await explain(apiFor({}, OUTSIDE_NAMESPACE), subject);
    expect(text).toMatch(
      /✓ Address 10.0.0.10 from IPPool lan.*✓ Endpoints.*\? Berth not checked: the announcement, pools/s,
    );
  });

  test("concludes with the Service's condition", async () => {
    const services = [service("web", { condition: ["PoolExhausted", "No free addresses"] })];
    expect(await explain(apiFor({ services }, OUTSIDE_NAMESPACE))).toMatch(/→ No free addresses$/);
  });

  test("shows the latest event of each reason", async () => {
    const event = (message: string, day: number) => ({
      type: "Warning",
      reason: "Conflict",
      message,
      eventTime: `2026-01-0${day}T00:00:00Z`,
    });
    const text = await explain(apiFor({ events: [event("newer", 2), event("older", 1)] }, OUTSIDE_NAMESPACE));
    expect(text).toMatch(/ago, Warning Conflict: newer.*may still apply: newer/s);
    expect(text).not.toContain("older");
  });

  test("uses the VirtualIP if it is readable", async () => {
    const conditions = [{ type: "Announced", status: "False", reason: "NoCarrier", message: "The link is down" }];
    const api = apiFor({}, /nodes|leases/, { "10.0.0.10": vip("10.0.0.10", "web", { conditions }) });
    expect(await explain(api)).toMatch(/→ The link is down$/);
  });

  test("warns if the VirtualIP does not know whether the address is announced", async () => {
    const conditions = [{ type: "Announced", status: "Unknown", reason: "Expired", message: "The Lease has expired" }];
    const api = apiFor({}, /nodes|leases/, { "10.0.0.10": vip("10.0.0.10", "web", { holder: "n1", conditions }) });
    expect(await explain(api)).toContain("→ The Lease has expired");
  });

  test.each([
    ["10.0.0.11", "ClusterRole berth-diagnose"],
    ["shop/web", "/namespaces/shop/services is forbidden"],
    ["wab", 'Service "default/wab" not found'],
  ])("fails for %s", async (subject, message) => {
    await expect(explain(apiFor({}, OUTSIDE_NAMESPACE), subject)).rejects.toThrow(message);
  });
});

describe("finds Berth's namespace", () => {
  const objects = { "berth-controller": { subjects: [{ namespace: "network" }] } };

  test("from the ClusterRoleBinding when no pod has started, and names it in remedies", async () => {
    const text = await explain(apiFor({ leases: [], virtualips: [vip("10.0.0.10", "web")] }, /^$/, objects));
    expect(text).toContain("kubectl -n network get pods");
    expect(text).not.toContain("berth-system");
  });

  test("from the newest Lease if the binding is not readable", async () => {
    const lease = (namespace: string, year: number) => ({
      metadata: { name: "a", namespace },
      spec: { renewTime: `${year}-01-01T00:00:00Z` },
    });
    const leases = [lease("old", 2025), lease("new", 2026), lease("older", 2024)];
    expect(await findBerthNamespace(apiFor({ leases }, /clusterrolebindings/, objects))).toBe("new");
  });
});

test("accepts a resource type and a name as two arguments", () => {
  for (const type of ["svc", "service", "Services", "services.v1."])
    expect(joinSubjectArguments([type, "web"])).toEqual({ ok: true, value: `${type}/web` });
  for (const first of ["pod", "svc/db", "10.0.0.10"])
    expect(joinSubjectArguments([first, "web"])).toMatchObject({
      reason: expect.stringContaining("too many arguments"),
    });
});

test("a Service without a selector has endpoints, which need not be pods or name a node", async () => {
  const text = await explain(apiFor({ ...web({ selector: {} }), ...endpoint({ conditions: { ready: true } }) }));
  expect(text).toContain("IPv4: ready, without a node name");
  expect(text).toContain("whether the endpoints listen");
  expect(text).toContain("check that the endpoints listen on targetPort");
});
