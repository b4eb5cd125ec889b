/** What `explain` and `doctor` report about addresses that stay assigned although something is wrong with them. */

import { expect, test } from "@jest/globals";
import { readCluster } from "../../cli/cluster/read.ts";
import { runChecks } from "../../cli/doctor/checks.ts";
import { explainAddress } from "../../cli/explain/address.ts";
import { explainService } from "../../cli/explain/service.ts";
import { node, pool, service, vip, withSpec } from "../objects.ts";
import { fakeApiFor, HEALTHY_CLUSTER, type Lists, loadSubject } from "./fixtures.ts";

async function conclusion(changes: Lists, text = "svc/web"): Promise<string> {
  const { snapshot, subject } = await loadSubject({ ...HEALTHY_CLUSTER, ...changes }, text);
  return ("service" in subject ? explainService(snapshot, subject.service) : explainAddress(snapshot, subject.ip))
    .conclusion;
}

async function doctor(changes: Lists) {
  const environment = { version: "v1.36.0", proxy: undefined, daemonSets: [], isInstalled: true };
  return runChecks(await readCluster(fakeApiFor({ ...HEALTHY_CLUSTER, ...changes })), environment);
}

const NO_INTERFACE = { type: "Announced", status: "False", reason: "NoInterface", message: "set l2.interfaces" };

test.each([
  ["still announced", { holder: "n1" }],
  ["on no node's network", { conditions: [NO_INTERFACE] }],
])("an address that left its pool and is %s is reported first, with the command", async (_name, parts) => {
  const changes = { ippools: [pool("lan", ["10.0.0.80"])], virtualips: [vip("10.0.0.10", "web", parts)] };
  const message =
    '10.0.0.10 is no longer in IPPool "lan": to get a new address, run `kubectl berth renumber lan` or, without a local plugin, `kubectl annotate --overwrite -n NAMESPACE svc/NAME berth.dev/renumber=only-IPv4:$(date +%s)`';
  expect([await conclusion(changes), await conclusion(changes, "10.0.0.10")]).toEqual([message, message]);
  const faults = (await doctor(changes)).filter(({ isGood }) => !isGood);
  expect(faults.map((one) => one.message)).toEqual([
    `10.0.0.10 (default/web): ${message.replace("10.0.0.10", "The address")}`,
  ]);
});

test.each([
  ["berth.dev/ips", {}],
  ["metallb.io/loadBalancerIPs", { "metallb.io/loadBalancerIPs": "10.0.0.10" }],
])("explain reports a sharing key on two addresses, and names %s", async (name, request) => {
  const annotations = { "berth.dev/sharing-key": "dns", ...request };
  const services = [
    service("web", { annotations, ip: "10.0.0.10", condition: ["Assigned", ""] }),
    service("dns", { annotations, spec: { ports: [{ port: 53 }] } }),
  ];
  const virtualips = [vip("10.0.0.10", "web", { holder: "n1" }), vip("10.0.0.11", "dns")].map((one) =>
    withSpec(one, { sharingKey: "dns" }),
  );
  expect(await conclusion({ services, virtualips })).toMatch(
    new RegExp(`^Sharing key "dns" is split across .* with the ${name} annotation$`),
  );
});

test("doctor warns of an overlap with a pod CIDR without failing", async () => {
  const nodes = [withSpec(node("n1"), { podCIDRs: ["10.0.0.0/24"] })];
  const message = expect.stringContaining("IPPool lan: warning: spec.addresses overlaps the pod CIDR 10.0.0.0/24");
  expect(await doctor({ nodes })).toContainEqual({ isGood: true, isWarning: true, message });
});

test("explain names the Service CIDR, for an assigned address and for a free one", async () => {
  const servicecidrs = [{ metadata: { name: "kubernetes" }, spec: { cidrs: ["10.0.0.0/24"] } }];
  expect(await conclusion({ servicecidrs })).toMatch(/^10.0.0.10 is in the Service CIDR .*berth.dev\/renumber$/);
  expect(await conclusion({ servicecidrs }, "10.0.0.11")).toMatch(/Service CIDR .*cannot be assigned to a Service$/);
});
