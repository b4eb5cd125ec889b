/** Tests that `explain` and `doctor` claim only what they have seen. */

import { expect, test } from "@jest/globals";
import { renderExplanation } from "../../cli/explain/render.ts";
import { fields } from "../../lib/model/decode.ts";
import { controller, service, slice, speaker, vip, withSpec } from "../objects.ts";
import { LEASE_END, LEASED_CLUSTER } from "./dhcp-cluster.ts";
import { HEALTHY_CLUSTER, type Lists } from "./fixtures.ts";
import { doctor, explain } from "./reports.ts";

test("if no Lease is renewed, the advice begins with the logs and names credentials", async () => {
  const leases = [speaker("n1", 60_000), speaker("n2", 60_000), controller(60_000)];
  expect(await doctor({ ...HEALTHY_CLUSTER, leases })).toEqual(
    expect.arrayContaining([
      expect.stringMatching(/^No controller is active\. .* logs .*Unauthorized.*credentials.*delete the pod/),
      expect.stringMatching(/^The speakers on n1, n2 .* logs .*Unauthorized.*credentials.*restart kube-proxy/),
    ]),
  );
});

const ADDRESS = "10.0.0.10";
const HELD = vip(ADDRESS, "web", { holder: "n1" });
const user = (name: string, externalTrafficPolicy = "Cluster") => ({
  namespace: "default",
  name,
  uid: name,
  externalTrafficPolicy,
});

test.each<readonly [string, Lists, RegExp]>([
  ["offer an address that a Service's status lists", { virtualips: [] }, /→ The address is not available/],
  ["tick the users of an unused address", { virtualips: [withSpec(HELD, { services: [] })] }, /• Used by <none>/],
  [
    "tick a holder that is not eligible",
    { virtualips: [withSpec(HELD, { services: [user("web", "Local")] })] },
    /• 10.0.0.10 announced by n1.*→ n1 holds 10.0.0.10, but is no longer eligible/s,
  ],
  [
    "say that a silent speaker announces",
    { leases: [speaker("n1", 60_000), speaker("n2"), controller()] },
    /last report: announced by n1/,
  ],
  [
    "tick a DHCP lease that has ended",
    {
      ...LEASED_CLUSTER,
      virtualips: JSON.parse(JSON.stringify(LEASED_CLUSTER["virtualips"]).replace(LEASE_END, "2020-01-01T00:00:00Z")),
    },
    /• DHCP lease.*→ No renewal of the DHCP lease/s,
  ],
  [
    "list a check as passed that was skipped for another Service",
    {
      virtualips: [withSpec(HELD, { services: [user("web"), user("gateway")] })],
      services: ["web", "gateway"].map((name) => service(name, { ip: ADDRESS, condition: ["Assigned", ADDRESS] })),
      endpointslices: [
        slice("web", "n2"),
        { ...fields(slice("gateway", "")), endpoints: [{ addresses: ["192.192.192.192"] }], ports: [{ port: 9999 }] },
      ],
    },
    /\? Endpoints not checked: Cilium.*→ (?!No problems found[^\n]*Endpoints)/s,
  ],
])("explain does not %s", async (_, changes, pattern) => {
  const explanation = await explain({ ...HEALTHY_CLUSTER, ...changes }, ADDRESS);
  expect(renderExplanation(explanation, (_, text) => text).replaceAll(/ +/g, " ")).toMatch(pattern);
});

test("explain and doctor say that Berth clears the status of a Service without an address", async () => {
  const services = [service("web", { ip: "10.9.9.9", writer: "kube-vip", condition: ["NoPool", "No IPPool found"] })];
  const lists = { ...HEALTHY_CLUSTER, services, virtualips: [] };
  const advice = expect.stringMatching(/Berth clears them.*loadBalancerClass/);
  expect(await doctor(lists)).toContainEqual(advice);
  expect((await explain(lists, "web")).links).toContainEqual(expect.objectContaining({ wayOut: advice }));
});
