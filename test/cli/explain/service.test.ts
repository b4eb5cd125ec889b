/** Tests that `explain` names the step that fails and suggests a remedy. */

import { describe, expect, test } from "@jest/globals";
import { readCluster } from "../../../cli/cluster/read.ts";
import { explainAddress } from "../../../cli/explain/address.ts";
import type { Explanation } from "../../../cli/explain/explanation.ts";
import { ineligibilityMessage } from "../../../cli/explain/holder.ts";
import { explainService } from "../../../cli/explain/service.ts";
import { fields } from "../../../lib/model/decode.ts";
import { controller, node, pool, type ServiceParts, service, slice, speaker, vip } from "../../objects.ts";
import { fakeApiFor, HEALTHY_CLUSTER, type Lists, loadSubject } from "../fixtures.ts";
import { expectConsistent } from "../reports.ts";

async function explained(changes: Lists, text = "svc/web"): Promise<Explanation> {
  const { snapshot, subject } = await loadSubject({ ...HEALTHY_CLUSTER, ...changes }, text);
  return expectConsistent(
    "ip" in subject ? explainAddress(snapshot, subject.ip) : explainService(snapshot, subject.service),
  );
}

const broken = ({ links }: Explanation): readonly string[] =>
  links.filter(({ state }) => state === "broken").map(({ what }) => what);
const lines = ({ links }: Explanation, what: string): string =>
  links.find((one) => one.what === what)?.lines.join("\n") ?? "";

const EXCLUDED = { "node.kubernetes.io/exclude-from-external-load-balancers": "" };
const without = (reason: string, message: string): Lists => ({
  services: [service("web", { condition: [reason, message] })],
  virtualips: [],
});

describe("explain for a Service", () => {
  test("shows the holder, the next candidate and a test command when healthy", async () => {
    const chain = await explained({});
    expect(broken(chain)).toEqual([]);
    expect(lines(chain, "10.0.0.10")).toContain("announced by n1 on eth0");
    expect(lines(chain, "10.0.0.10")).toContain("standby nodes: n2");
    expect(chain.conclusion).toContain("curl http://10.0.0.10:80");
  });

  const NO_POOL = "No IPPool found. Create one with free addresses from your network";
  const FULL = "No free IPv4 addresses in any IPPool (lan). Add addresses or delete a Service";
  const OUTSIDE = "10.9.9.9 is not in any IPPool. Add it to one, or request a different address";
  const announced = (reason: string, message: string) => [{ type: "Announced", status: "False", reason, message }];
  test("does not claim that the holder announces when no node is eligible, and ends with a remedy", async () => {
    const conditions = announced("NoSpeaker", "No node can announce 10.0.0.10");
    const chain = await explained({
      leases: [controller()],
      virtualips: [vip("10.0.0.10", "web", { holder: "n1", conditions })],
    });
    expect(lines(chain, "10.0.0.10")).toContain("not announced by any node");
    expect(chain.conclusion).toContain("10.0.0.10; check the speaker pods: kubectl");
  });

  const BY_HOST = "02:aa:00:00:00:01, a host outside the cluster, replies for 10.0.0.10. Change that host's address";
  test.each<readonly [string, Lists, readonly string[], string]>([
    ["reports that there is no pool", { ...without("NoPool", NO_POOL), ippools: [] }, ["Address"], NO_POOL],
    ["reports that all addresses are in use", without("PoolExhausted", FULL), ["Address"], FULL],
    ["reports a request outside every pool", without("AddressNotInPool", OUTSIDE), ["Address"], OUTSIDE],
    [
      "reports that there is no endpoint",
      { endpointslices: [slice("web", "n2", false)] },
      ["Endpoints"],
      "No pod is ready. Check the pods: kubectl -n default get pods -l app=web",
    ],
    [
      "reports a selector that matches no pod",
      { endpointslices: [], pods: [] },
      ["Endpoints"],
      "No pod matches the selector app=web. Start one, or compare spec.selector with the pods' labels: kubectl -n default get pods --show-labels",
    ],
    ["reports a pod that has no IP yet as not ready", { endpointslices: [] }, ["Endpoints"], "No pod is ready"],
    [
      "reports that every node has the exclude label when the speakers honour it",
      {
        nodes: [node("n1", EXCLUDED), node("n2", EXCLUDED)],
        leases: [
          speaker("n1", 0, { "berth.dev/answers-excluded": "false" }),
          speaker("n2", 0, { "berth.dev/answers-excluded": "false" }),
          controller(),
        ],
        virtualips: [
          vip("10.0.0.10", "web", { conditions: announced("NodesExcluded", "No node can announce 10.0.0.10") }),
        ],
      },
      ["10.0.0.10"],
      "No node can announce 10.0.0.10",
    ],
    [
      "reports a foreign host that uses the address",
      {
        virtualips: [
          vip("10.0.0.10", "web", {
            holder: "n1",
            conditions: [{ type: "Conflict", status: "True", reason: "ForeignHost", message: BY_HOST }],
          }),
        ],
      },
      ["10.0.0.10"],
      BY_HOST,
    ],
    [
      "reports that there is no controller",
      { leases: [speaker("n1"), speaker("n2"), controller(300_000)] },
      ["Controller"],
      "No controller is active",
    ],
    [
      "reports that the holder's speaker is dead",
      { leases: [speaker("n1", 300_000), speaker("n2"), controller()] },
      ["10.0.0.10"],
      "The speaker on n1 is not renewing its Lease",
    ],
    [
      "names kube-proxy's rules if that speaker's Node is Ready",
      { leases: [speaker("n1", 300_000), speaker("n2"), controller()] },
      ["10.0.0.10"],
      "kube-proxy's rules are probably missing",
    ],
    [
      "still names them once the controller has set Announced to Unknown",
      {
        leases: [speaker("n1", 300_000), speaker("n2"), controller()],
        virtualips: [
          vip("10.0.0.10", "web", {
            holder: "n1",
            conditions: [{ type: "Announced", status: "Unknown", reason: "HolderLeaseExpired", message: "expired" }],
          }),
        ],
      },
      ["10.0.0.10"],
      "kube-proxy's rules are probably missing",
    ],
    [
      "does not if that Node is not Ready",
      {
        leases: [speaker("n1", 300_000), speaker("n2"), controller()],
        nodes: [{ metadata: { name: "n1" } }, node("n2")],
      },
      ["10.0.0.10"],
      "is not renewing its Lease. Check its pod",
    ],
    [
      "reports a Service of another type",
      { services: [service("web", { spec: { type: "NodePort" } })] },
      ["Service"],
      "Only Services of type LoadBalancer",
    ],
    [
      "reports a Service of another class",
      { services: [service("web", { spec: { loadBalancerClass: "x.io/y" } })] },
      ["Service"],
      "Recreate the Service with class berth.dev/l2",
    ],
  ])("%s", async (_, changes, links, conclusion) => {
    const chain = await explained(changes);
    expect(broken(chain)).toEqual(links);
    expect(chain.conclusion).toContain(conclusion);
  });

  const web = (parts: ServiceParts): Lists => ({
    services: [service("web", { ip: "10.0.0.10", condition: ["Assigned", ""], ...parts })],
  });
  const UNREADY = { "berth.dev/proxy-ready": "false" };
  test.each<readonly [string, Lists, string]>([
    ["an unmet request", web({ condition: ["RequestNotMet", OUTSIDE] }), OUTSIDE],
    ["a misspelt annotation", web({ annotations: { "berth.dev/pol": "lan" } }), "berth.dev/pol"],
    [
      "a failure before a warning",
      { ...web({ annotations: { "berth.dev/pol": "lan" } }), endpointslices: [] },
      "No pod is ready",
    ],
    ["candidates without a holder", { virtualips: [vip("10.0.0.10", "web")] }, "the speaker logs on n"],
    ["a status that k3s has written", web({ ip: "10.0.0.1", writer: "k3s" }), "--disable=servicelb"],
    ["no problem for a status taken over from MetalLB", web({ writer: "controller" }), "No problems found"],
    [
      "a kube-proxy problem on the holder",
      { leases: [speaker("n1", 0, UNREADY), speaker("n2"), controller()] },
      "Node n1: kube-proxy is not ready",
    ],
    [
      "no problem while the holder's speaker waits to see whether kube-proxy runs",
      { leases: [speaker("n1", 0, { ...UNREADY, "berth.dev/proxy-unseen-by": "n1/1" }), speaker("n2"), controller()] },
      "No problems found",
    ],
    [
      "a stopped Cilium agent on the holder",
      {
        nodes: [
          {
            ...fields(node("n1")),
            spec: { taints: [{ key: "node.cilium.io/agent-not-ready", effect: "NoSchedule" }] },
          },
          node("n2"),
        ],
      },
      "Cilium's agent is not ready on n1",
    ],
    [
      "no problem when kube-proxy fails on another node",
      { leases: [speaker("n1"), speaker("n2", 0, UNREADY), controller()] },
      "No problems found",
    ],
  ])("for a Service with an address, reports %s", async (_, changes, conclusion) => {
    expect((await explained(changes)).conclusion).toContain(conclusion);
  });

  test("says that another program cleared the addresses", async () => {
    const services = [service("web", { writer: "cilium-operator-lb-ipam", condition: ["Assigned", ""] })];
    expect(lines(await explained({ services }), "Status")).toBe('"cilium-operator-lb-ipam" cleared the addresses');
  });

  test.each([
    ["pubilc", '. Did you mean "public"?'],
    ["public-pool", '. Did you mean "public"?'],
    ["LAN", '. Did you mean "lan"?'],
    ["storage", ""],
  ])("suggests a name similar to the missing pool %s, and lists the others once", async (name, suggestion) => {
    const annotations = { "metallb.io/address-pool": name };
    const chain = await explained({
      ippools: [pool("lan", ["10.0.0.0/28"]), pool("public", ["10.0.1.0/28"]), pool("x", ["10.0.3.0/99"])],
      services: [service("web", { annotations, condition: ["PoolNotFound", "not found"] })],
      virtualips: [],
    });
    expect(lines(chain, "Address").split("\n").slice(1)).toEqual([
      `${name}: IPPool not found${suggestion}`,
      "not requested by metallb.io/address-pool: lan, public, x",
    ]);
  });

  test("explains why each pool cannot be used when the Service has no address", async () => {
    const ippools = [
      pool("lan", ["10.0.0.10-10.0.0.11"], { priority: 1 }),
      pool("other-team", ["10.0.1.0/24"], { priority: 2, namespaces: ["shop"] }),
      pool("reserved", ["10.0.2.0/24"], { priority: 3, autoAssign: false }),
      pool("six", ["fd00::/120"], { priority: 4 }),
      pool("typo", ["10.0.3.0/99"]),
    ];
    const others = ["10.0.0.10", "10.0.0.11"].map((address) => vip(address, `of-${address}`));
    const text = lines(
      await explained({ ...without("PoolExhausted", "full"), ippools, virtualips: others }),
      "Address",
    );
    expect(text.split("\n").slice(1)).toEqual([
      "lan: no free IPv4 addresses",
      'other-team: IPPool "other-team" does not allow namespace "default" (see its spec.namespaces and spec.namespaceSelector)',
      "reserved: must be requested by name (autoAssign: false)",
      "six: no IPv4 addresses",
      expect.stringMatching(/^typo: cannot be used: .*10\.0\.3\.0\/99/),
    ]);
  });
});

test("marks a drained node, whether it is the holder or the next candidate", async () => {
  const drained = (name: string) => node(name, {}, { "berth.dev/drained": "" });
  const text = lines(await explained({ nodes: [drained("n1"), drained("n2")] }), "10.0.0.10");
  expect(text).toContain("announced by n1 (drained) on eth0");
  expect(text).toContain("standby nodes: n2 (drained)");
});

test("explains why a Service may not have an address before it checks the speakers", async () => {
  const nodes = [node("n1"), node("n2"), node("n3")];
  const { snapshot } = await loadSubject({ ...HEALTHY_CLUSTER, nodes }, "web");
  const [first] = snapshot.vips;
  if (first === undefined) throw new Error("no VirtualIP");
  expect(ineligibilityMessage(snapshot, first, "n2")).toBeUndefined();
  expect(ineligibilityMessage(snapshot, first, "n3")).toBe(
    'cannot move 10.0.0.10 to node "n3": no speaker is running on the node',
  );
  expect(ineligibilityMessage(snapshot, first, "n4")).toBe('node "n4" not found. Available: n1, n2, n3');
});

describe("explain for an address", () => {
  test.each<readonly [string, Lists, string, string]>([
    ["describes an address that is in use", {}, "10.0.0.10", "curl http://10.0.0.10:80"],
    ["free", {}, "10.0.0.11", "A Service can request this address with the berth.dev/ips annotation"],
    ["reports an address that is in no pool", {}, "10.0.0.99", "10.0.0.99 is not in any IPPool"],
  ])("%s", async (_, changes, address, conclusion) => {
    expect((await explained(changes, address)).conclusion).toContain(conclusion);
  });
});

test.each([["Berth is not installed", { services: [], leases: [] }, "make install POOL=RANGE"]])(
  "%s",
  async (_, lists, message) => {
    await expect(readCluster(fakeApiFor(lists))).rejects.toThrow(message);
  },
);
